"""Authlib's classes for RFC 6749, 7009, 7591, 7592, 7662 and 9068 over a dictionary.

Like Authlib's defaults, it gives a new client no registration access token.
"""
import os

from authlib.integrations.flask_oauth2 import AuthorizationServer
from authlib.oauth2 import rfc6749, rfc7009, rfc7591, rfc7592, rfc7662, rfc9068
from flask import Flask
from joserfc.jwk import KeySet, RSAKey

ISSUER, SECRET = os.environ["ISSUER"], os.environ["SECRET"]
KEYS = KeySet([RSAKey.generate_key(2048, auto_kid=True)])
METADATA = {
    "issuer": ISSUER, "token_endpoint": ISSUER + "/token", "jwks_uri": ISSUER + "/jwks",
    "registration_endpoint": ISSUER + "/client_registration", "introspection_endpoint": ISSUER + "/introspection",
    "revocation_endpoint": ISSUER + "/revocation", "scopes_supported": ["read", "write"],
    "grant_types_supported": ["client_credentials", "authorization_code"], "response_types_supported": ["code"],
}
clients = {}


class Client(rfc6749.ClientMixin):
    def __init__(self, info, metadata):
        self.client_info, self.client_metadata = info, metadata
        clients[info["client_id"]] = self

    def get_client_id(self):
        return self.client_info["client_id"]

    def get_allowed_scope(self, scope):
        return " ".join(s for s in (scope or "").split() if s in self.client_metadata.get("scope", "").split())

    def check_client_secret(self, secret):
        return secret == self.client_info["client_secret"]

    def check_endpoint_auth_method(self, method, endpoint):
        return method == self.client_metadata.get("token_endpoint_auth_method", "client_secret_basic")

    def check_grant_type(self, grant):
        return grant in self.client_metadata["grant_types"]


class Server(AuthorizationServer):
    def resolve_jwks(self):
        return KEYS


class Registration(rfc7591.ClientRegistrationEndpoint):
    def get_server_metadata(self):
        return METADATA

    def authenticate_token(self, request):
        return request.headers.get("Authorization") == "Bearer " + SECRET

    def save_client(self, info, metadata, request):
        return Client(info, metadata)


class Configuration(rfc7592.ClientConfigurationEndpoint):
    def authenticate_token(self, request):
        return None


class Introspection(rfc7662.IntrospectionEndpoint):
    def query_token(self, token, hint):
        return None

    def check_permission(self, token, client, request):
        return True


class Revocation(rfc7009.RevocationEndpoint):
    def query_token(self, token, hint):
        return None


app = Flask(__name__)
server = Server(app, query_client=clients.get, save_token=lambda token, request: None)
server.register_grant(rfc6749.ClientCredentialsGrant)
server.register_token_generator("default", rfc9068.JWTBearerTokenGenerator(ISSUER, server=server))
for endpoint in Introspection(), Revocation():
    endpoint.register_token_format(rfc9068.JWTAccessTokens(ISSUER))
    server.register_endpoint(endpoint)
server.register_endpoint(Registration)
server.register_endpoint(Configuration)
for name, grant in ("keyraft", "client_credentials"), ("web", "authorization_code"):
    Client({"client_id": name, "client_secret": SECRET}, {"grant_types": [grant]})

app.add_url_rule("/.well-known/oauth-authorization-server", "metadata", lambda: METADATA)
app.add_url_rule("/jwks", "jwks", lambda: KEYS.as_dict(private=False))
app.add_url_rule("/token", "token", lambda: server.create_token_response(), methods=["POST"])
app.add_url_rule("/<name>", "endpoint", lambda name: server.create_endpoint_response(name), methods=["POST"])
app.add_url_rule("/client_registration/<client>", "client", lambda client: server.create_endpoint_response("client_configuration"),
                 methods=["GET", "PUT", "DELETE"])
app.run(port=int(os.environ["PORT"]))
