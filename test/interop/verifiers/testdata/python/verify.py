"""Reads lines of a key set's URL and a token, and prints for each library which tokens it accepts."""

import json
import sys
from urllib.request import urlopen

import authlib.jose
import jose.jwt
import joserfc.jwk
import joserfc.jwt
import jwcrypto.jwk
import jwcrypto.jwt
import jwskate
import jwt
import tink.jwt

ALGS = ["ES256", "EdDSA", "PS256", "RS256", "ML-DSA-44"]
ANY_AUDIENCE = {"verify_aud": False, "verify_at_hash": False}
tink.jwt.register_jwt_signature()


def fetch(url):
    return urlopen(url).read().decode()


def with_pyjwt(url, token):
    jwt.decode(token, jwt.PyJWKClient(url).get_signing_key_from_jwt(token), ALGS, options={"verify_aud": False})


def with_python_jose(url, token):
    jose.jwt.decode(token, json.loads(fetch(url)), ALGS, options=ANY_AUDIENCE)


def with_joserfc(url, token):
    joserfc.jwt.decode(token, joserfc.jwk.KeySet.import_key_set(json.loads(fetch(url))), ALGS)


def with_jwcrypto(url, token):
    jwcrypto.jwt.JWT(jwt=token, key=jwcrypto.jwk.JWKSet.from_json(fetch(url)), algs=ALGS)


def with_authlib(url, token):
    authlib.jose.jwt.decode(token, authlib.jose.JsonWebKey.import_key_set(json.loads(fetch(url)))).validate()


def with_jwskate(url, token):
    signed = jwskate.SignedJwt(token)
    if not signed.verify_signature(jwskate.JwkSet(json.loads(fetch(url))).get_jwk_by_kid(signed.kid)):
        raise ValueError("wrong signature")


def with_tink(url, token):
    verifier = tink.jwt.jwk_set_to_public_keyset_handle(fetch(url)).primitive(tink.jwt.JwtPublicKeyVerify)
    verifier.verify_and_decode(token, tink.jwt.new_validator(ignore_type_header=True, ignore_issuer=True, ignore_audiences=True))


def accepts(name, verify, url, token):
    try:
        verify(url, token)
    except Exception as error:
        print(f"{name}: {url}: {error!r}", file=sys.stderr)
        return "0"
    return "1"


cases = [line.split() for line in sys.stdin]
for name, verify in {
    "PyJWT 2.16.0": with_pyjwt, "python-jose 3.5.0": with_python_jose, "joserfc 1.8.0": with_joserfc,
    "jwcrypto 1.6.4": with_jwcrypto, "authlib.jose 1.10.0": with_authlib, "jwskate 0.13.0": with_jwskate, "Tink 1.16.1": with_tink,
}.items():
    print(name, "".join(accepts(name, verify, *case) for case in cases), sep="\t")
