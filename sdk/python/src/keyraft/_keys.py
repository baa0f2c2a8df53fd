"""Reads the feed's public keys, and teaches PyJWT ML-DSA (RFC 9964)."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, NamedTuple, NoReturn

import jwt
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA44PublicKey, MLDSA65PublicKey, MLDSA87PublicKey
from jwt.algorithms import Algorithm
from jwt.utils import base64url_decode

_CLASSIC = ("ES256", "EdDSA", "PS256", "RS256")
_MLDSA = {
    "ML-DSA-44": MLDSA44PublicKey.from_public_bytes,
    "ML-DSA-65": MLDSA65PublicKey.from_public_bytes,
    "ML-DSA-87": MLDSA87PublicKey.from_public_bytes,
}


class Key(NamedTuple):
    public: jwt.PyJWK | jwt.Key
    alg: str


class _MLDSAVerifier(Algorithm):
    is_asymmetric = True

    def prepare_key(self, key: Any) -> Any:
        return key

    def verify(self, msg: bytes, key: Any, sig: bytes) -> bool:
        try:
            key.verify(sig, msg)
        except InvalidSignature:
            return False
        return True

    @staticmethod
    def _refuse(*_: Any, **__: Any) -> NoReturn:
        raise NotImplementedError("this algorithm only verifies")

    sign = to_jwk = from_jwk = _refuse


def read_key(jwk: Mapping[str, Any]) -> Key | None:
    """Returns None for a key that cannot be used here, so that the issuer's other keys still work."""
    alg = jwk.get("alg", "")
    if alg in _CLASSIC:
        return Key(jwt.PyJWK(dict(jwk)), alg)
    if alg not in _MLDSA:
        return None
    try:
        public: Any = _MLDSA[alg](base64url_decode(jwk["pub"]))
    except UnsupportedAlgorithm:  # cryptography was built with an OpenSSL that lacks it
        return None
    with suppress(ValueError):  # PyJWT knows it already
        jwt.register_algorithm(alg, _MLDSAVerifier())
    return Key(jwt.Key.load(public, alg), alg)
