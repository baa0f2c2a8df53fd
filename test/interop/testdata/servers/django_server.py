"""django-oauth-toolkit with OpenID Connect and open registration, on SQLite in the working folder."""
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
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],  # the default takes a second for each secret
    OAUTH2_PROVIDER={
        "SCOPES": {"openid": "", "read": "", "write": ""},
        "OIDC_ENABLED": True,
        "OIDC_RSA_PRIVATE_KEY": JWK.generate(kty="RSA", size=2048).export_to_pem(True, None).decode(),
        "DCR_ENABLED": True,
        "DCR_REGISTRATION_PERMISSION_CLASSES": ["oauth2_provider.dcr.AllowAllDCRPermission"],
    },
)
django.setup()
urlpatterns = [path("o/", include("oauth2_provider.urls"))]
call_command("migrate", verbosity=0)
for name, grant in ("keyraft", "client-credentials"), ("web", "authorization-code"):
    django.apps.apps.get_model("oauth2_provider", "Application").objects.create(
        client_id=name, client_secret=os.environ["SECRET"], client_type="confidential", authorization_grant_type=grant,
        redirect_uris="https://app.example/cb")
call_command("runserver", os.environ["PORT"], "--noreload")
