from os import environ

from keyraft import Follower

ISSUER, AUDIENCE = environ["KEYRAFT_ISSUER"], environ["KEYRAFT_AUDIENCE"]
follower = Follower(
    environ["KEYRAFT_NODES"].split(","), environ["KEYRAFT_CREDENTIAL_FILE"],
    instance=environ["KEYRAFT_INSTANCE"], bound=int(environ["KEYRAFT_BOUND_MS"]) / 1000,
)
