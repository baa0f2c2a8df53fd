"""Keyraft's tokens in FastAPI: add FollowerMiddleware to the application, and let routes depend on require_token."""

from typing import Any

from fastapi import HTTPException
from fastapi.openapi.models import HTTPBearer
from fastapi.requests import HTTPConnection
from fastapi.security import SecurityScopes
from fastapi.security.base import SecurityBase

from ._asgi import FollowerMiddleware, authenticate
from ._follower import TokenRefusedError

__all__ = ["FollowerMiddleware", "require_token", "require_token_text"]


class _Bearer(SecurityBase):
    model = HTTPBearer(bearerFormat="JWT")
    scheme_name = "Keyraft"

    async def admit(self, connection: HTTPConnection, required: SecurityScopes) -> tuple[str, dict[str, Any]]:
        scheme, _, token = connection.headers.get("Authorization", "").partition(" ")
        if scheme.lower() != "bearer":
            raise HTTPException(401, "send an access token in the header Authorization: Bearer", {"WWW-Authenticate": "Bearer"})
        token = token.strip()
        try:
            claims = await authenticate(token)
        except TokenRefusedError as refusal:
            raise HTTPException(refusal.status, str(refusal), refusal.headers) from refusal
        if not set(required.scopes).issubset(claims.get("scope", "").split()):
            challenge = f'Bearer error="insufficient_scope", scope="{required.scope_str}"'
            raise HTTPException(403, f"get a token with the scope {required.scope_str}", {"WWW-Authenticate": challenge})
        return token, claims


class _RequireToken(_Bearer):
    async def __call__(self, connection: HTTPConnection, required: SecurityScopes) -> dict[str, Any]:
        _, claims = await self.admit(connection, required)
        return claims


class _RequireTokenText(_Bearer):
    async def __call__(self, connection: HTTPConnection, required: SecurityScopes) -> str:
        token, _ = await self.admit(connection, required)
        return token


require_token = _RequireToken()
"""A dependency that returns the claims of the bearer token, or answers 401, 403 or 503 (RFC 6750 §3)."""

require_token_text = _RequireTokenText()
"""Like require_token, but returns the token itself, for a service that exchanges it."""
