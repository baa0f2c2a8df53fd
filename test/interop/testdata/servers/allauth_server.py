"""django-allauth as an OpenID provider, on SQLite in the working folder.

FORMAT is opaque or jwt. With INTROSPECTION=own, it keeps its default of showing a client only its own tokens. With REGISTRATION=open,
anybody can register a client.
"""
import os

import django
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from django.conf import settings
from django.core.management import call_command
from django.urls import include, path

secret = os.environ["SECRET"]
scopes = ["openid", "profile", "email", "read", "write"]
key = rsa.generate_private_key(65537, 2048).private_bytes(
    serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
settings.configure(
    SECRET_KEY=secret, ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__, USE_TZ=True, STATIC_URL="/static/",
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions",
                    "allauth", "allauth.account", "allauth.idp.oidc"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware",
                "django.middleware.csrf.CsrfViewMiddleware", "allauth.account.middleware.AccountMiddleware"],
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True,
                "OPTIONS": {"context_processors": ["django.template.context_processors.request"]}}],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],  # the default takes a second for each secret
    ACCOUNT_EMAIL_VERIFICATION="none", ACCOUNT_RATE_LIMITS=False,
    IDP_OIDC_RATE_LIMITS={"introspect_client": None, "introspect_ip": None, "client_registration": None},  # a test is faster than people
    IDP_OIDC_PRIVATE_KEY=key.decode(), IDP_OIDC_SCOPE_CHOICES=scopes,
    IDP_OIDC_ACCESS_TOKEN_FORMAT=os.environ.get("FORMAT", "opaque"),
    IDP_OIDC_INTROSPECTION_ENABLED=True, IDP_OIDC_INTROSPECTION_CROSS_CLIENT_ALLOWED=os.environ.get("INTROSPECTION") != "own",
    IDP_OIDC_DCR_ENABLED=os.environ.get("REGISTRATION") == "open", IDP_OIDC_DCR_REQUIRES_INITIAL_ACCESS_TOKEN=False,
)
django.setup()
from allauth.idp.oidc.models import Client
from django.contrib.auth import get_user_model

urlpatterns = [path("accounts/", include("allauth.urls")), path("", include("allauth.idp.urls"))]
call_command("migrate", verbosity=0)
get_user_model().objects.create_user("ann", password=secret)
for name, grants in ("keyraft", "client_credentials"), ("machine", "client_credentials"), ("web", "authorization_code\nrefresh_token"):
    client = Client(id=name, name=name, grant_types=grants, scopes="\n".join(scopes), redirect_uris="https://app.example/cb")
    client.set_secret(secret)
    client.save()
call_command("runserver", os.environ["PORT"], "--noreload")
