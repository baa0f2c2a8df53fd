#!/bin/sh
# django-allauth 65.24.0: a client cannot use the secret that it was registered with in a standard Basic header.
#
# Expected: a token for the form-encoded secret, since a client must encode it that way (RFC 6749 §2.3.1).
# Seen:     401 invalid_client for the encoded secret, and 200 for the bare one. allauth makes its secrets with symbols such as
#           % and &, so a client that follows the RFC nearly always meets this.
#
# Needs Python 3 with venv. Exits 1 if the behaviour has changed.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
python3 -m venv env
env/bin/pip install -q --no-compile --disable-pip-version-check 'django-allauth[idp-oidc]==65.24.0' Django==5.2.20 oauthlib==4.0.1
cat > main.py <<'PY'
import base64, logging, urllib.parse

import django
from django.conf import settings
from django.core.management import call_command
from django.urls import include, path

settings.configure(
    SECRET_KEY="any", ALLOWED_HOSTS=["testserver"], ROOT_URLCONF=__name__, USE_TZ=True,
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "allauth", "allauth.account", "allauth.idp.oidc"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware",
                "allauth.account.middleware.AccountMiddleware"],
    SESSION_ENGINE="django.contrib.sessions.backends.signed_cookies",
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    IDP_OIDC_DCR_ENABLED=True, IDP_OIDC_DCR_REQUIRES_INITIAL_ACCESS_TOKEN=False,
)
django.setup()
logging.disable()
from django.test import Client

urlpatterns = [path("", include("allauth.idp.urls"))]
call_command("migrate", verbosity=0)
web = Client()
client = web.post("/identity/o/api/clients", {
    "client_name": "shop", "grant_types": ["client_credentials"], "redirect_uris": ["https://shop.example/cb"],
    "token_endpoint_auth_method": "client_secret_basic"}, "application/json").json()
for name, secret in ("encoded", urllib.parse.quote_plus(client["client_secret"])), ("bare", client["client_secret"]):
    login = base64.b64encode(f"{client['client_id']}:{secret}".encode()).decode()
    answer = web.post("/identity/o/api/token", "grant_type=client_credentials", "application/x-www-form-urlencoded",
                      headers={"Authorization": "Basic " + login})
    print(name, answer.status_code, end="; ")
PY
got=$(env/bin/python main.py)
echo "$got"
[ "$got" = "encoded 401; bare 200; " ] || exit 1
