"""A FastAPI application whose streams never end by themselves."""

import asyncio

from fastapi import FastAPI, Security, WebSocket
from fastapi.responses import StreamingResponse
from keyraft.fastapi import FollowerMiddleware, require_token
from settings import AUDIENCE, ISSUER, follower

app = FastAPI()
app.add_middleware(FollowerMiddleware, follower, issuer=ISSUER, audience=AUDIENCE)


@app.get("/")
@app.get("/admin", dependencies=[Security(require_token, scopes=["admin"])])
def whoami(claims=Security(require_token)):
    return f"caller {claims['client_id']}"


@app.get("/events", dependencies=[Security(require_token)])
def stream_events():
    async def events():
        yield "data: open\n\n"
        await asyncio.Future()

    return StreamingResponse(events(), media_type="text/event-stream")


@app.websocket("/socket", dependencies=[Security(require_token)])
async def listen(socket: WebSocket):
    await socket.accept()
    await socket.receive()
