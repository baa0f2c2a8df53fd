"""Refuses revoked Keyraft tokens. The modules keyraft.fastapi and keyraft.fastmcp connect it to those frameworks."""

from ._follower import Follower, Token, TokenRefusedError

__all__ = ["Follower", "Token", "TokenRefusedError"]
