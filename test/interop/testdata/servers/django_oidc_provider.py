"""django-oidc-provider, on SQLite in the working folder."""
import os

import django
from django.conf import settings
from django.core.management import call_command
from django.urls import include, path

settings.configure(
    SECRET_KEY=os.environ["SECRET"], ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__, USE_TZ=True,
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "oidc_provider"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
    OIDC_INTROSPECTION_RESPONSE_SCOPE_ENABLE=True,
    OIDC_INTROSPECTION_VALIDATE_AUDIENCE_SCOPE=False,  # otherwise Keyraft's client needs each other client's ID as a scope
)
django.setup()
urlpatterns = [path("openid/", include("oidc_provider.urls", namespace="oidc_provider"))]
call_command("migrate", verbosity=0)
call_command("creatersakey")
for name, scope in ("keyraft", "token_introspection"), ("machine", "read"), ("web", ""):
    django.apps.apps.get_model("oidc_provider", "Client").objects.create(client_id=name, client_secret=os.environ["SECRET"], _scope=scope)
call_command("runserver", os.environ["PORT"], "--noreload")
