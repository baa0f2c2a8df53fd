"""What a follower knows, with the rules of docs/reference/revocation-feed.md."""

import re
from collections.abc import Mapping
from time import monotonic, time
from typing import Any, NamedTuple

from ._keys import Key, read_key

KINDS = "apikey,application,client,grant,key,keymanager,root,session,subject,token"
_CLAIMS = (
    ("token", "jti"), ("token", "root"), ("root", "root"), ("grant", "gid"),
    ("client", "client_id"), ("client", "root_client"), ("subject", "sub"), ("application", "app"),
)
_EV = re.compile(r"[0-9]+\.([0-9]{1,20})")


class Revocation(NamedTuple):
    tenant: str
    kind: str
    seq: int
    expires_at: int
    issued_before: int

    def covers(self, event: int, issued_at: float) -> bool:
        if self.seq <= event and self.kind != "key":
            return False
        return not self.issued_before or issued_at <= self.issued_before


class Issuer(NamedTuple):
    tenant: str
    key_ids: list[str]
    keys: dict[str, Key]
    former_until: int

    @classmethod
    def parse(cls, issuer: Mapping[str, Any]) -> Issuer:
        jwks = issuer.get("jwks", {}).get("keys", ())
        keys = {jwk["kid"]: key for jwk in jwks if (key := read_key(jwk))}
        return cls(issuer["tenant"], list(issuer["keys"]), keys, int(issuer.get("former_until", 0)))


class State:
    """One thread writes, and any thread may read without a lock, because values are only ever replaced whole."""

    def __init__(self) -> None:
        self.issuers: dict[str, Issuer] = {}
        self.issuers_version = 0  # rises after each change of the issuers or their keys
        self.revision = object()  # replaced after each page, before the next request confirms it
        self.closed = False
        # By two clocks, since the monotonic one stops while the machine sleeps and the other can be set back.
        self.fresh_until = (0.0, 0.0)
        self._min_exp = 0
        self._drop_below = 0  # 0 within a snapshot, whose last page may lower _min_exp
        self._revocations: dict[str, dict[str, tuple[Revocation, ...]]] = {kind: {} for kind in KINDS.split(",")}
        self._by_claim = [(claim, self._revocations[kind]) for kind, claim in _CLAIMS]

    def is_fresh(self) -> bool:
        by_monotonic, by_wall = self.fresh_until
        return monotonic() < by_monotonic and time() < by_wall and not self.closed

    def apply(self, page: Mapping[str, Any], sent: tuple[float, float]) -> None:
        if not isinstance(page.get("cursor"), str) or not isinstance(page.get("revocations"), list):
            raise ValueError("the answer is not a page of the revocation feed")
        for item in page["revocations"]:
            limits = (int(item.get(name, 0)) for name in ("expires_at", "issued_before"))
            revocation = Revocation(item["tenant"], item["kind"], int(item["seq"]), *limits)
            targets = self._revocations.get(revocation.kind, {})
            known = targets.get(item["target"], ())
            if revocation not in known:
                targets[item["target"]] = (*known, revocation)
        if "issuers" in page:
            self.issuers = {name: Issuer.parse(issuer) for name, issuer in page["issuers"].items()}
            self.issuers_version += 1
        self._min_exp = int(page.get("min_exp", self._min_exp))
        self._drop_below = int(page.get("min_exp", 0))
        self.revision = object()
        if "fresh_ms" in page:
            self.fresh_until = (sent[0] + page["fresh_ms"] / 1000, sent[1] + page["fresh_ms"] / 1000)

    def prune(self) -> None:
        for targets in self._revocations.values():
            for target in list(targets):
                targets[target] = tuple(r for r in targets[target] if not 0 < r.expires_at < self._drop_below)
                if not targets[target]:
                    del targets[target]

    def judge(self, header: Mapping[str, Any], claims: Mapping[str, Any]) -> str:
        if not self.is_fresh():
            return "stale"
        try:
            issuer, kid, typ = self.issuers.get(claims.get("iss", "")), header.get("kid", ""), header.get("typ")
            if issuer is None or kid not in issuer.key_ids:
                return "untrusted"
            is_access_token = typ == "at+jwt" or (typ == "JWT" and claims.get("token_use") == "access")
            if not is_access_token or not (ev := _EV.fullmatch(claims["ev"])):
                return "malformed"
            found = self._revocations["key"].get(kid, ()) + self._revocations["keymanager"].get("resident", ())
            for claim, targets in self._by_claim:
                if claim in claims:
                    found += targets.get(claims[claim], ())
            for source in claims.get("derived_from", ()):
                kind, _, target = source.partition(":")
                found += self._revocations.get(kind, {}).get(target, ())
            if claims["exp"] < self._min_exp:  # after the look-ups, during which a revocation may have been pruned
                return "expired"
            for revocation in found:
                if revocation.tenant == issuer.tenant and revocation.covers(int(ev[1]), claims.get("iat", 0)):
                    return "revoked"
        except (AttributeError, KeyError, TypeError):  # a claim is missing or has the wrong type
            return "malformed"
        return "ok"
