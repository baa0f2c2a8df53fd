from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.urls import path

import proxy_settings

# The middleware redirects http to https, and /items to /items/.
settings.configure(
    SECRET_KEY="for the test",
    ROOT_URLCONF=__name__,
    SECURE_SSL_REDIRECT=True,
    MIDDLEWARE=["django.middleware.security.SecurityMiddleware", "django.middleware.common.CommonMiddleware"],
    REST_FRAMEWORK={
        "DEFAULT_AUTHENTICATION_CLASSES": [],
        "DEFAULT_RENDERER_CLASSES": ["rest_framework.renderers.JSONRenderer"],
        "UNAUTHENTICATED_USER": None,
        "PAGE_SIZE": 1,
    },
    **{name: value for name, value in vars(proxy_settings).items() if name.isupper()},
)
application = get_wsgi_application()

# The REST framework reads the settings when it is imported.
from rest_framework.decorators import api_view
from rest_framework.pagination import PageNumberPagination


@api_view()
def items(request):
    pages = PageNumberPagination()
    return pages.get_paginated_response(pages.paginate_queryset([1, 2, 3], request))


urlpatterns = [path("items/", items)]
