import atexit
import json
import logging
import math
import os
import random
import re
import secrets
import socket
import ssl
import threading
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from time import monotonic, sleep, time
from typing import Any, NamedTuple
from urllib.parse import SplitResult, urlencode, urlsplit

import jwt

from ._former import FormerTokens, may_be_former
from ._state import KINDS, Issuer, State
from ._verified import VerifiedTokens, digest_of

log = logging.getLogger("keyraft")

_PATIENCE_SECONDS = 5
_LEEWAY_SECONDS = 5
_PRUNE_EVERY_SECONDS = 60
_MAX_PAGE_BYTES = 64 << 20
_MESSAGES = {
    "stale": "this service has no recent revocations from Keyraft; try again later",
    "untrusted": "the issuer or signing key of the token is not trusted; get a new token",
    "malformed": "this is not an access token; send the access_token of the token response",
    "expired": "the token has expired; get a new one",
    "revoked": "the token is revoked; get a new one",
    "inactive": "the token is not active; get a new one",
    "bound": "the token is bound to a key, and this service takes only bearer tokens",
    "sandbox": "the token is from a sandbox key, and this service is no sandbox; use a production key",
    "invalid": "the token is not a valid JWT for this service; check its issuer and audience",
}


class TokenRefusedError(jwt.InvalidTokenError):
    """Says why a token must not be accepted. Its status, headers and message make the HTTP response (RFC 6750 §3)."""

    def __init__(self, reason: str) -> None:
        super().__init__(_MESSAGES[reason])
        self.reason = reason
        self.status = 503 if reason == "stale" else 401
        challenge = f'Bearer error="invalid_token", error_description="{self}"'
        self.headers = {"Retry-After": "1"} if reason == "stale" else {"WWW-Authenticate": challenge}


class Token(NamedTuple):
    """A JWT whose signature is verified."""

    header: dict[str, Any]
    claims: dict[str, Any]


class Follower:
    """Keeps Keyraft's revocations and public keys in memory. Threads may share it.

    Each process follows the feed by itself from its first use on, so a follower may be created before a fork.

    Args:
        nodes: URLs of the nodes. When one fails, the next is asked.
        credential_file: From `keyraft gateway register --revocations-only`. It may be replaced at any time.
        instance: The name on receipts. Defaults to the host's name and the process ID.
        bound: How many seconds old the data may become before all tokens are refused.
        linger: For how many seconds your own connections outlive their last check, or math.inf. Receipts wait that long.
        sandbox: This service is a sandbox, or tells test calls from real ones by the claim `key_type`. Otherwise a sandbox
            key's token is refused.
        ssl_context: TLS settings for the nodes, such as a private CA.

    Raises:
        ValueError, OSError: An argument is wrong, or the credential cannot be read.
    """

    def __init__(
        self, nodes: Sequence[str], credential_file: str | os.PathLike[str], *,
        instance: str | None = None, bound: float = 30, linger: float = 0, sandbox: bool = False,
        ssl_context: ssl.SSLContext | None = None,
    ) -> None:
        if not nodes or not all(re.fullmatch(r"https?://[^@?#\s]+", node) for node in nodes):
            raise ValueError('nodes must be a list of URLs, such as ["https://sts.example.com"]')
        if instance and not re.fullmatch(r"[A-Za-z0-9_.-]{1,64}", instance):
            raise ValueError('instance must be 1 to 64 letters, digits, "-", "_" and "."')
        if not 1 <= bound <= 86400 or linger < 0:
            raise ValueError("bound must be from 1 to 86400 seconds, and linger must not be negative")
        if not isinstance(sandbox, bool):  # such as the text "false" from the environment
            raise ValueError("sandbox must be True or False")
        self._is_sandbox = sandbox
        path = Path(credential_file).absolute()
        _read_credential(path)
        query = {"instance": instance or "", "kinds": KINDS, "bound_ms": str(math.ceil(bound * 1000))}
        if linger:
            query["linger_ms"] = "unbounded" if linger == math.inf else str(math.ceil(linger * 1000))
        self._new_feed = partial(_Feed, nodes, path, query, min(_PATIENCE_SECONDS, bound / 2), ssl_context)
        self._feeds: dict[int, _Feed] = {}  # by process ID, which also notices a fork that runs no Python hooks
        atexit.register(self.close)

    @property
    def fresh(self) -> bool:
        """Whether tokens can be accepted now, for a readiness probe. It never blocks."""
        return self._get_feed().state.is_fresh()

    @property
    def revision(self) -> object | None:
        """While this is the same object, check() says the same about a token as it did after you read this. None if stale."""
        state = self._get_feed().state
        return state.revision if state.is_fresh() else None

    def start(self) -> None:
        """Follows the feed now, also after close(), and waits up to five seconds for the first data."""
        if self._get_feed().state.closed:
            self._feeds.pop(os.getpid(), None)
        self._get_feed().await_start()

    def verify(self, token: str, *, issuer: str, audience: str | Sequence[str]) -> Token:
        """Verifies a bearer token with PyJWT and the feed's keys, and then does what check() does.

        The signatures of the last 50,000 to 100,000 tokens are not verified again.
        A former server's token is verified by a node, which puts its claims into Keyraft's form. See may_block().
        """
        feed = self._get_feed()
        if not feed.state.is_fresh():
            feed.await_start()
            if not feed.state.is_fresh():
                raise TokenRefusedError("stale")
        if (known := feed.state.issuers.get(issuer)) and may_be_former(token, issuer, known):
            former = feed.verify_former(token, known, [audience] if isinstance(audience, str) else audience)
            self.check(*former)
            return former

        digest = digest_of(token, feed.state.issuers_version, issuer, audience)
        verified = Token(*(feed.verified.recall(digest, token) or feed.verify_signed(token, issuer, audience)))
        self.check(*verified)
        feed.verified.remember(digest)
        return verified

    def may_block(self, token: str, *, issuer: str) -> bool:
        """Whether verify() may wait for a node, so that asynchronous code should call it in a thread."""
        state = self._get_feed().state
        return not state.is_fresh() or may_be_former(token, issuer, state.issuers.get(issuer))

    def check(self, header: Mapping[str, Any], claims: Mapping[str, Any], *, possession_proven: bool = False) -> None:
        """Raises TokenRefusedError unless a verified JWT is a live access token.

        One with `cnf` (RFC 7800) needs possession_proven. The first use in a process waits as start() does.
        """
        feed = self._get_feed()
        verdict = feed.state.judge(header, claims)
        if verdict == "stale":
            feed.await_start()
            verdict = feed.state.judge(header, claims)
        if verdict != "ok":
            raise TokenRefusedError(verdict)
        if "cnf" in claims and not possession_proven:
            raise TokenRefusedError("bound")
        if claims.get("key_type") == "SANDBOX" and not self._is_sandbox:
            raise TokenRefusedError("sandbox")

    def close(self) -> None:
        """Refuses all tokens in this process, and tells receipts not to wait for it. It also runs at a normal exit."""
        feed = self._feeds.get(os.getpid())
        if feed and not feed.state.closed:
            feed.sign_off()

    def _get_feed(self) -> _Feed:
        feed = self._feeds.get(os.getpid())
        if feed is None:
            new = self._new_feed()
            feed = self._feeds.setdefault(os.getpid(), new)  # no lock, which a fork could copy while it is held
            if feed is new:
                threading.Thread(target=feed.follow, name="keyraft-feed", daemon=True).start()
        return feed


class _Feed:
    """One process's copy of the data, and the requests that keep it fresh."""

    def __init__(self, nodes: Sequence[str], credential: Path, query: dict[str, str], timeout: float, tls: ssl.SSLContext | None) -> None:
        host = re.sub(r"[^A-Za-z0-9_.-]", "-", socket.gethostname())[:50]
        self.state = State()
        self.verified = VerifiedTokens()
        self._former = FormerTokens(self._ask_about)
        self._pid = os.getpid()
        self._nodes = deque(urlsplit(node.rstrip("/")) for node in nodes)
        self._query = {**query, "instance": query["instance"] or f"{host}-{os.getpid()}", "process": secrets.token_hex(16)}
        self._credential, self._timeout, self._tls = credential, timeout, tls
        self._started = threading.Event()
        self._created = self._pruned = monotonic()

    def await_start(self) -> None:
        self._started.wait(self._created + _PATIENCE_SECONDS - monotonic())

    def follow(self) -> None:
        problems: dict[SplitResult, str] = {}
        failures = 0
        while self._is_wanted():
            node = self._nodes[0]
            try:
                with closing(self._connect(node)) as connection:
                    while self._is_wanted():
                        self._poll(connection, node)
                        problems.pop(node, None)
                        failures = 0
            except Exception as error:  # whatever a node sends, this thread must go on
                if problems.get(node) != str(error) and self._is_wanted():
                    log.warning("cannot follow Keyraft at %s: %s", node.geturl(), error)
                problems[node] = str(error)
                self._nodes.rotate(-1)
                failures += 1
                if failures % len(self._nodes) == 0:
                    sleep(random.random())

    def sign_off(self) -> None:
        self.state.closed = True
        for node in self._nodes.copy():
            try:
                with closing(self._connect(node)) as connection:
                    self._request(connection, "DELETE", node)
                return
            except Exception as error:
                log.warning("cannot sign off from Keyraft at %s: %s", node.geturl(), error)

    def verify_signed(self, token: str, issuer: str, audience: str | Sequence[str]) -> Token:
        try:
            header = jwt.get_unverified_header(token)
            key = self.state.issuers[issuer].keys[header["kid"]]
            return Token(header, jwt.decode(token, key.public, [key.alg], issuer=issuer, audience=audience, leeway=_LEEWAY_SECONDS))
        except KeyError:
            raise TokenRefusedError("untrusted") from None
        except (jwt.PyJWTError, RecursionError, TypeError, ValueError) as error:
            raise TokenRefusedError("expired" if isinstance(error, jwt.ExpiredSignatureError) else "invalid") from error

    def verify_former(self, token: str, issuer: Issuer, audiences: Sequence[str]) -> Token:
        found = self._former.find(token, issuer)
        if found is None:
            raise TokenRefusedError("inactive")
        header, claims = found
        if claims["exp"] <= time():
            raise TokenRefusedError("expired")
        if set(audiences).isdisjoint([claims["aud"]] if isinstance(claims["aud"], str) else claims["aud"]):
            raise TokenRefusedError("invalid")
        return Token(header, claims)

    def _ask_about(self, token: str) -> bytes:
        for node in self._nodes.copy():
            # The next node may answer. The poll logs what is wrong with this one.
            with suppress(HTTPException, OSError, ValueError), closing(self._connect(node)) as connection:
                return self._request(connection, "POST", node, urlencode({"token": token}))
        raise TokenRefusedError("stale")

    def _is_wanted(self) -> bool:
        # Under gevent, the thread is a greenlet and survives a fork. It must not confirm revocations for the parent.
        return not self.state.closed and os.getpid() == self._pid

    def _poll(self, connection: HTTPConnection, node: SplitResult) -> None:
        sent = (monotonic(), time())
        page = json.loads(self._request(connection, "GET", node))
        self.state.apply(page, sent)
        self._query = {**self._query, "cursor": page["cursor"]}
        if self.state.is_fresh():
            self._started.set()
        if monotonic() - self._pruned > _PRUNE_EVERY_SECONDS:
            self._pruned = monotonic()
            self.state.prune()

    def _connect(self, node: SplitResult) -> HTTPConnection:
        if node.scheme == "https":
            return HTTPSConnection(node.netloc, timeout=self._timeout, context=self._tls)
        return HTTPConnection(node.netloc, timeout=self._timeout)

    def _request(self, connection: HTTPConnection, method: str, node: SplitResult, form: str | None = None) -> bytes:
        headers = {"Authorization": f"Bearer {_read_credential(self._credential)}"}
        if form:
            headers["Content-Type"] = "application/x-www-form-urlencoded"
        rest = "/former" if form else f"?{urlencode(self._query)}"
        connection.request(method, f"{node.path}/gateway/v1/feed{rest}", form, headers)
        with connection.getresponse() as response:
            if response.status == 401:
                self.state.fresh_until = (0, 0)
            body = response.read(_MAX_PAGE_BYTES)
        if response.status in (200, 204):
            return body
        is_problem = "json" in response.getheader("Content-Type", "")
        raise OSError(f"status {response.status}: {json.loads(body).get('detail') if is_problem else 'check the URL of the node'}")


def _read_credential(path: Path) -> str:
    credential = path.read_bytes().strip()
    if not re.fullmatch(rb"[!-~]+", credential):
        raise ValueError(f"{path} must hold the credential on one line")
    return credential.decode()
