"""The JWTs of the server that had an issuer before. Only a node can tell whom such a token stands for."""

import json
from collections.abc import Callable
from time import monotonic, time
from typing import Any, NamedTuple

import jwt

from ._state import Issuer

_KEEP_SECONDS = 10
_MAX_KEPT = 10_000
_MAX_TOKEN_BYTES = 16 << 10


class _Kept(NamedTuple):
    key_ids: list[str]
    until: float
    answer: bytes


class FormerTokens:
    """What nodes have lately said about active tokens. Threads may share it."""

    def __init__(self, ask: Callable[[str], bytes]) -> None:
        self._ask = ask
        self._kept: dict[str, _Kept] = {}

    def find(self, token: str, issuer: Issuer) -> tuple[dict[str, Any], dict[str, Any]] | None:
        """Returns the token's header and claims in Keyraft's form, or None if it is not active. It raises if no node answers."""
        kept = self._kept.get(token)
        if kept is None or kept.key_ids != issuer.key_ids or monotonic() >= kept.until:
            self._kept.pop(token, None)
            kept = _Kept(issuer.key_ids, monotonic() + _KEEP_SECONDS, self._ask(token))
        answer = json.loads(kept.answer)
        if "claims" not in answer:
            return None
        if len(self._kept) >= _MAX_KEPT:
            self._kept = {}
        self._kept[token] = kept
        return answer["header"], answer["claims"]


def may_be_former(token: str, name: str, issuer: Issuer | None) -> bool:
    """Reports whether an unverified token may be from the former server of the issuer with this name."""
    if issuer is None or time() >= issuer.former_until or len(token) > _MAX_TOKEN_BYTES:
        return False
    try:
        if jwt.get_unverified_header(token).get("kid") in issuer.key_ids:
            return False
        return bool(jwt.decode(token, options={"verify_signature": False}).get("iss") == name)
    except (jwt.PyJWTError, RecursionError, TypeError, ValueError):
        return False
