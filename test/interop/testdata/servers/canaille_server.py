"""Canaille on SQLite in the working folder. Its audiences are clients, and only an audience may introspect a token."""
import datetime
import os

from canaille import create_app
from canaille.app import models
from canaille.backends import Backend

secret = os.environ["SECRET"]
app = create_app({
    "SECRET_KEY": secret, "SERVER_NAME": "127.0.0.1:" + os.environ["PORT"], "PREFERRED_URL_SCHEME": "http",
    "CANAILLE": {"DATABASE": "sql", "JAVASCRIPT": False, "HTMX": False, "CAPTCHA_ENABLED": False, "ACL": {"DEFAULT": {"PERMISSIONS": ["use_oidc"]}}},
    "CANAILLE_SQL": {"DATABASE_URI": "sqlite:///" + os.path.abspath("canaille.db")},
    "CANAILLE_OIDC": {"ENABLE_OIDC": True},
})
with app.app_context(), Backend.instance.session():
    save = Backend.instance.save
    save(models.User(user_name="ann", formatted_name="Ann Example", family_name="Example", password=secret))
    clients = {}
    for name, grants in {
        "keyraft": ["client_credentials"], "orders": [], "machine": ["client_credentials"], "web": ["authorization_code", "refresh_token"],
    }.items():
        clients[name] = models.Client(
            client_id=name, client_name=name, client_secret=secret, client_id_issued_at=datetime.datetime.now(datetime.timezone.utc),
            grant_types=grants, response_types=["code"], redirect_uris=["https://app.example/cb"],
            scope=["openid", "profile", "read", "write"], token_endpoint_auth_method="client_secret_basic")
        save(clients[name])
    for client in clients.values():
        client.audience = [clients[name] for name in dict.fromkeys([client.client_id, "keyraft", "orders"])]
        save(client)
app.run(port=int(os.environ["PORT"]), threaded=False)
