"""Reads the feed's public keys, and teaches PyJWT ML-DSA (RFC 9964) where the package cryptography has it."""

import importlib
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, NamedTuple, NoReturn

import jwt
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from jwt.algorithms import Algorithm
from jwt.utils import base64url_decode

_CLASSIC = ("ES256", "EdDSA", "PS256", "RS256")
_MLDSA = {f"ML-DSA-{size}": f"MLDSA{size}PublicKey" for size in (44, 65, 87)}


class Key(NamedTuple):
    public: Any
    alg: str


class _MLDSAVerifier(Algorithm):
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
        mldsa = importlib.import_module("cryptography.hazmat.primitives.asymmetric.mldsa")
        public = getattr(mldsa, _MLDSA[alg]).from_public_bytes(base64url_decode(jwk["pub"]))
    except (ImportError, AttributeError, UnsupportedAlgorithm):
        return None
    with suppress(ValueError):  # PyJWT knows it already
        jwt.register_algorithm(alg, _MLDSAVerifier())
    return Key(public, alg)
