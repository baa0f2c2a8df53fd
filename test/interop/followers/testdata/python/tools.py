"""A FastMCP server with a tool that never ends by itself."""

import asyncio

from fastmcp import Context, FastMCP
from fastmcp.server.dependencies import get_access_token
from keyraft.fastmcp import KeyraftAuth
from settings import AUDIENCE, ISSUER, follower

server = FastMCP("orders", auth=KeyraftAuth(follower, issuer=ISSUER, audience=AUDIENCE))


@server.tool
def whoami() -> str:
    return f"caller {get_access_token().client_id}"


@server.tool
async def wait(context: Context) -> None:
    await context.report_progress(1)
    await asyncio.Future()


app = server.http_app(stateless_http=True)
