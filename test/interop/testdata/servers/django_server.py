"""django-oauth-toolkit with OpenID Connect on SQLite in the working folder. Registration is open unless REGISTRATION is off."""
import os

import django
from django.conf import settings
from django.core.management import call_command
from django.urls import include, path
from jwcrypto.jwk import JWK

settings.configure(
    SECRET_KEY=os.environ["SECRET"], ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__, USE_TZ=True,
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions", "oauth2_provider"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware"],
    LOGIN_URL="/login", TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "OPTIONS": {"loaders": [
        ("django.template.loaders.locmem.Loader", {"registration/login.html": '<form method="post">{% csrf_token %}{{ form }}</form>'}),
        "django.template.loaders.app_directories.Loader"]}}], STATIC_URL="/static/",
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],  # the default takes a second for each secret
    OAUTH2_PROVIDER={
        "SCOPES": {"openid": "", "read": "", "write": ""},
        "OIDC_ENABLED": True,
        "OIDC_RSA_PRIVATE_KEY": JWK.generate(kty="RSA", size=2048).export_to_pem(True, None).decode(),
        "DCR_ENABLED": os.environ.get("REGISTRATION") != "off",
        "DCR_REGISTRATION_PERMISSION_CLASSES": ["oauth2_provider.dcr.AllowAllDCRPermission"],
    },
)
django.setup()
from django.contrib.auth import get_user_model, views

urlpatterns = [path("o/", include("oauth2_provider.urls")), path("login", views.LoginView.as_view())]
call_command("migrate", verbosity=0)
get_user_model().objects.create_user("ann", password=os.environ["SECRET"])
for name, grant in ("keyraft", "client-credentials"), ("machine", "client-credentials"), ("web", "authorization-code"):
    django.apps.apps.get_model("oauth2_provider", "Application").objects.create(
        client_id=name, client_secret=os.environ["SECRET"], client_type="confidential", authorization_grant_type=grant,
        redirect_uris="https://app.example/cb", algorithm="RS256")
call_command("runserver", os.environ["PORT"], "--noreload")
