import time
import tracemalloc
from unittest import mock

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from fastapi import FastAPI, Security
from fastapi.testclient import TestClient
from keyraft import TokenRefusedError
from keyraft._verified import VerifiedTokens, digest_of
from keyraft.fastapi import FollowerMiddleware, require_token
from test_follower import CLAIMS, JWK, PAGE, REVOKED, nodes, sign  # noqa: F401 (nodes is a fixture)

TOKEN = sign(roles=["clerk"], scope="read")
OTHER_JWK = JWK | jwt.algorithms.ECAlgorithm.to_jwk(ec.generate_private_key(ec.SECP256R1()).public_key(), as_dict=True)


@pytest.fixture
def known(nodes):  # noqa: F811
    nodes.follower.verify(TOKEN, issuer="sts", audience="orders")
    return nodes


def judge(known, token=TOKEN, issuer="sts", audience="orders"):
    try:
        known.follower.verify(token, issuer=issuer, audience=audience)
    except TokenRefusedError as refusal:
        return refusal.reason
    return "ok"


def test_a_known_token_is_not_verified_again_and_keeps_its_claims(known):
    with mock.patch("jwt.decode", wraps=jwt.decode) as decode:
        known.follower.verify(TOKEN, issuer="sts", audience="orders").claims["roles"].append("boss")
        assert known.follower.verify(TOKEN, issuer="sts", audience="orders").claims == CLAIMS | {"roles": ["clerk"], "scope": "read"}
    decode.assert_not_called()


@pytest.mark.parametrize(("page", "reason"), [
    (REVOKED, "revoked"),
    (PAGE | {"issuers": {"sts": {"tenant": "default", "keys": []}}}, "untrusted"),
    (PAGE | {"issuers": {"sts": {"tenant": "default", "keys": ["k"], "jwks": {"keys": [OTHER_JWK]}}}}, "invalid"),
    (PAGE | {"fresh_ms": 0}, "stale"),
])
def test_a_known_token_is_refused_at_once(known, page, reason):
    known.answer(page)
    assert judge(known) == reason


def test_a_known_token_is_refused_when_it_expires(known):
    token = sign(exp=int(time.time()) - 60)
    with mock.patch("keyraft._follower._LEEWAY_SECONDS", 3600):
        assert judge(known, token) == "ok"
    assert judge(known, token) == "expired"


def test_a_known_token_counts_for_nothing_under_other_terms(known):
    assert judge(known, audience="ledger") == "invalid"
    assert judge(known, audience=["ledger"]) == "invalid"
    assert judge(known, issuer="other") == "untrusted"
    forged = TOKEN.rpartition(".")[0] + "." + sign().rpartition(".")[2]
    assert [judge(known, forged), judge(known, forged), judge(known, "\ud800")] == ["invalid"] * 3


def test_a_known_token_needs_the_scope_of_each_route(known):
    app = FastAPI()
    app.add_middleware(FollowerMiddleware, known.follower, issuer="sts", audience="orders")
    for scope in ("read", "write"):
        app.get(f"/{scope}", dependencies=[Security(require_token, scopes=[scope])])(lambda: None)

    client = TestClient(app, headers={"Authorization": f"Bearer {TOKEN}"})
    assert [client.get(path).status_code for path in ("/read", "/write", "/read")] == [200, 403, 200]


def test_a_flood_of_tokens_stays_within_the_bound():
    tokens, idle, busy = VerifiedTokens(), digest_of("idle"), digest_of("busy")
    tokens.remember(idle)
    tracemalloc.start()
    for i in range(200_000):
        tokens.remember(digest_of(str(i)) if i % 10_000 else busy)
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()

    assert peak < 20 << 20
    assert tokens.recall(busy, TOKEN)
    assert tokens.recall(idle, TOKEN) is None
