"""The smallest API that the guide describes, for the benchmark of a whole call."""

import os
from typing import Annotated, Any

from fastapi import FastAPI, Security
from keyraft import Follower
from keyraft.fastapi import FollowerMiddleware, require_token

ISSUER = os.environ["KEYRAFT_ISSUER"]
follower = Follower([ISSUER], os.environ["KEYRAFT_CREDENTIAL_FILE"])

app = FastAPI()
app.add_middleware(FollowerMiddleware, follower, issuer=ISSUER, audience=os.environ["KEYRAFT_AUDIENCE"])


@app.get("/orders")
async def list_orders(claims: Annotated[dict[str, Any], Security(require_token, scopes=["read"])]) -> dict[str, str]:
    return {"customer": claims["sub"]}
