"""The third service in the guide on token exchange. It calls the next one for its caller."""

import json
from base64 import b64encode
from os import environ
from typing import Annotated
from urllib.parse import urlencode
from urllib.request import Request, urlopen

from fastapi import FastAPI, Security
from keyraft.fastapi import FollowerMiddleware, require_token_text
from settings import AUDIENCE, ISSUER, follower

SECRET, ARCHIVE = environ["CLIENT_SECRET"], environ["NEXT_SERVICE"]

app = FastAPI()
app.add_middleware(FollowerMiddleware, follower, issuer=ISSUER, audience=AUDIENCE)


@app.post("/entries")
def book(caller: Annotated[str, Security(require_token_text, scopes=["ledger:book"])]) -> str:
    form = {
        "grant_type": "urn:ietf:params:oauth:grant-type:token-exchange",
        "subject_token_type": "urn:ietf:params:oauth:token-type:access_token",
        "subject_token": caller,
        "scope": "archive:store",
    }
    basic = b64encode(f"ledger:{SECRET}".encode()).decode()
    with urlopen(Request(f"{ISSUER}/oauth2/token", urlencode(form).encode(), {"Authorization": f"Basic {basic}"})) as answer:
        token = json.load(answer)["access_token"]

    with urlopen(Request(f"{ARCHIVE}/receipts", b"", {"Authorization": f"Bearer {token}"})) as stored:
        return stored.read().decode()
