import asyncio
from collections.abc import Sequence
from contextlib import suppress
from contextvars import Context, ContextVar, copy_context
from typing import Any
from weakref import WeakKeyDictionary

from starlette.datastructures import Headers
from starlette.responses import JSONResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from ._follower import Follower, Token, TokenRefusedError, log

_current: ContextVar[_Exchange] = ContextVar("keyraft")


class FollowerMiddleware:
    """Runs a follower as long as the application, and ends a response or WebSocket when its token is refused.

    It demands no token by itself: routes do that, with require_token. The token's `aud` must contain an audience exactly.
    """

    def __init__(self, app: ASGIApp, follower: Follower, *, issuer: str, audience: str | Sequence[str]) -> None:
        self.app, self.follower, self.issuer = app, follower, issuer
        self.audience = audience

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "lifespan":
            return await _Exchange(self, scope, receive, send).run()

        async def close_and_send(message: Message) -> None:
            if message["type"] != "lifespan.startup.complete":
                await asyncio.to_thread(self.follower.close)
            await send(message)

        await asyncio.to_thread(self.follower.start)
        await self.app(scope, receive, close_and_send)


async def authenticate(token: str, **expected: str) -> dict[str, Any]:
    """Returns the claims of the current request's token, and ties the rest of the request to it."""
    exchange = _current.get(None)
    if exchange is None:
        problem = "add keyraft's FollowerMiddleware to the application"
        log.error(problem)  # FastMCP's MultiAuth swallows the exception
        raise RuntimeError(problem)
    return await exchange.authenticate(token, **expected)


class _Unwatched:
    """The open requests of one event loop that have no watcher yet. Most end within a second, and then cost no task or timer."""

    def __init__(self) -> None:
        self._exchanges: dict[_Exchange, Context] = {}
        self._has_timer = False

    def add(self, exchange: _Exchange) -> None:
        self._exchanges[exchange] = copy_context()
        if not self._has_timer:
            self._has_timer = True
            asyncio.get_running_loop().call_later(1, self._start_watchers)

    def discard(self, exchange: _Exchange) -> None:
        self._exchanges.pop(exchange, None)

    def _start_watchers(self) -> None:
        exchanges, self._exchanges, self._has_timer = self._exchanges, {}, False
        for exchange, context in exchanges.items():
            context.run(exchange.start_watching)


_unwatched: WeakKeyDictionary[asyncio.AbstractEventLoop, _Unwatched] = WeakKeyDictionary()


class _Exchange:
    """Checks the token at every message of one request. To the application, a refusal looks as if the client had left."""

    def __init__(self, middleware: FollowerMiddleware, scope: Scope, receive: Receive, send: Send) -> None:
        self._middleware, self._scope, self._receive, self._send = middleware, scope, receive, send
        self._token: Token | None = None
        self._waits_in: _Unwatched | None = None
        self._watcher: asyncio.Task[None] | None = None
        self._checked_at: object = None  # the follower's revision
        self._headers: list[tuple[bytes, bytes]] | None = None  # of the HTTP response, once it has begun
        self._refused = self._finished = False

    async def run(self) -> None:
        previous = _current.set(self)
        try:
            await self._middleware.app(self._scope, self._receive_checked, self._send_checked)
        except TokenRefusedError as refusal:
            await self._refuse(refusal)
        except Exception:
            if not (self._refused and self._finished):
                raise
            log.debug("a request has ended with its token", exc_info=True)
        finally:
            _current.reset(previous)
            if self._waits_in:
                self._waits_in.discard(self)
            if self._watcher:
                self._watcher.cancel()

    async def authenticate(self, token: str, **expected: str) -> dict[str, Any]:
        follower = self._middleware.follower
        issuer, audience = expected.get("issuer", self._middleware.issuer), expected.get("audience", self._middleware.audience)
        revision = follower.revision
        if follower.may_block(token, issuer=issuer):
            verified = await asyncio.to_thread(follower.verify, token, issuer=issuer, audience=audience)
        else:
            verified = follower.verify(token, issuer=issuer, audience=audience)
        self._token, self._checked_at = verified, revision

        if not self._waits_in:
            loop = asyncio.get_running_loop()
            self._waits_in = _unwatched.get(loop) or _unwatched.setdefault(loop, _Unwatched())
            self._waits_in.add(self)
        return dict(self._token.claims)

    def start_watching(self) -> None:
        self._watcher = asyncio.create_task(self._close_when_refused())

    async def _close_when_refused(self) -> None:
        while await self._is_allowed():
            await asyncio.sleep(1)

    async def _receive_checked(self) -> Message:
        if not self._refused:
            message = await self._receive()
            # The token is not checked after the response, so no more data may arrive then. ASGI says the same.
            if await self._is_allowed() and (not self._finished or message["type"].endswith(".disconnect")):
                return message
        return {"type": f"{self._scope['type']}.disconnect", "code": 1008}

    async def _send_checked(self, message: Message) -> None:
        if not await self._is_allowed():
            raise ConnectionAbortedError("the token of this request is no longer accepted")
        if message["type"] == "http.response.start":
            self._headers = list(message.get("headers", ()))
        elif message["type"] in ("http.response.body", "websocket.http.response.body", "websocket.close"):
            self._finished = not message.get("more_body")
        await self._send(message)

    async def _is_allowed(self) -> bool:
        if self._token and not self._refused and not self._finished:
            revision = self._middleware.follower.revision
            if revision and revision is self._checked_at:
                return True
            self._checked_at = revision
            try:
                self._middleware.follower.check(*self._token)
            except TokenRefusedError as refusal:
                await self._refuse(refusal)
        return not self._refused

    async def _refuse(self, refusal: TokenRefusedError) -> None:
        self._refused = True
        # A download must not look complete. Its next write fails instead, and the server drops the connection.
        self._finished = self._headers is None or Headers(raw=self._headers).get("content-type", "").startswith("text/event-stream")
        with suppress(OSError, RuntimeError):  # the client may have left already
            if self._scope["type"] == "websocket":
                await self._send({"type": "websocket.close", "code": 1013 if refusal.status == 503 else 1008, "reason": str(refusal)})
            elif self._headers is None:
                await JSONResponse({"detail": str(refusal)}, refusal.status, refusal.headers)(self._scope, self._receive, self._send)
            elif self._finished:
                await self._send({"type": "http.response.body", "body": b""})
