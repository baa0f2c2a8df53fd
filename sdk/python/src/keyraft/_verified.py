"""Spares a token that comes again the check of its signature."""

import json
from base64 import urlsafe_b64decode
from functools import lru_cache
from hashlib import sha256
from time import time
from typing import Any

_GENERATION = 50_000


class VerifiedTokens:
    """Remembers which tokens have passed PyJWT, by their SHA-256 hashes. Threads may share it.

    When the newer of its two sets is full, the older one goes, and with it the tokens that nobody has used since.
    """

    def __init__(self) -> None:
        self._newer: set[bytes] = set()
        self._older: set[bytes] = set()

    def recall(self, digest: bytes, token: str) -> tuple[dict[str, Any], dict[str, Any]] | None:
        """Returns the header and claims of a remembered token that has not expired. The caller may change them."""
        if digest not in self._newer and digest not in self._older:
            return None
        header, payload, _ = token.split(".")
        claims = _read_part(payload)
        return (_read_header(header).copy(), claims) if time() < claims["exp"] else None

    def remember(self, digest: bytes) -> None:
        if len(self._newer) >= _GENERATION:
            self._newer, self._older = set(), self._newer
        self._newer.add(digest)


def digest_of(token: str, *terms: object) -> bytes:
    """Names a token together with all else that its verification depends on."""
    return sha256(f"{terms!r}{token}".encode(errors="surrogatepass")).digest()


def _read_part(part: str) -> dict[str, Any]:
    members: dict[str, Any] = json.loads(urlsafe_b64decode(part.rstrip("=")).decode())
    return members


_read_header = lru_cache(maxsize=32)(_read_part)  # all tokens of one key have the same
