"""An API as FastAPI's users write one. Each operation answers with what FastAPI has made of the request."""

import hashlib
import socket
from datetime import date
from decimal import Decimal
from enum import StrEnum
from typing import Annotated, Any, Literal
from uuid import UUID

import uvicorn
from fastapi import Body, Depends, FastAPI, File, Form, Header, Query, Response, UploadFile
from fastapi.security import HTTPBearer
from pydantic import BaseModel, Field

app = FastAPI(title="Pets", dependencies=[Depends(HTTPBearer(auto_error=False))])  # the gateway checks the token


class Kind(StrEnum):
    CAT = "cat"
    DOG = "dog"


class Owner(BaseModel):
    name: str
    phone: str | None = None


class Pet(BaseModel):
    name: str = Field(examples=["Rex"])
    kind: Kind
    age: int | None = Field(default=None, ge=1, description="In years")
    born: date | None = None
    chip: UUID | None = Field(default=None, examples=["00000000-0000-4000-8000-000000000007"])
    price: Decimal | None = None
    tags: list[str] | None = None
    owner: Owner | None = None
    mother: Pet | None = None


class Card(BaseModel):
    by: Literal["card"]
    number: str


class Cash(BaseModel):
    by: Literal["cash"]


class Page(BaseModel):
    limit: int = Field(default=10, gt=0)
    order: Literal["name", "age"] = "name"
    tags: list[str] = []


class Visit(BaseModel):
    reason: str
    urgent: bool = False
    day: date | None = None


async def describe(file: UploadFile) -> list[str | None]:
    return [file.filename, file.content_type, hashlib.sha256(await file.read()).hexdigest()]


@app.get("/pets")
def list_pets(
    kind: Kind | None = None,
    tag: Annotated[list[str] | None, Query()] = None,
    born_after: date | None = None,
    x_trace: Annotated[str | None, Header()] = None,
) -> dict[str, Any]:
    return {"kind": kind, "tag": tag, "born_after": born_after, "trace": x_trace}


@app.get("/owners")
def list_owners(page: Annotated[Page, Query()]) -> Page:
    return page


@app.post("/pets")
def add_pet(pet: Pet) -> Pet:
    return pet


@app.patch("/pets/{pet_id}")
def change_owner(pet_id: int, owner: Owner | None = None) -> dict[str, Any]:
    return {"id": pet_id, "owner": owner}


@app.post("/payments")
def pay(payment: Annotated[Card | Cash, Body(discriminator="by")]) -> Card | Cash:
    return payment


@app.post("/visits")
def book_visit(visit: Annotated[Visit, Form()]) -> Visit:
    return visit


@app.post("/notes")
def add_note(text: Annotated[str, Form()], tags: Annotated[list[str] | None, Form()] = None) -> dict[str, Any]:
    return {"text": text, "tags": tags}


@app.post("/photo")
async def upload_photo(photo: UploadFile, caption: Annotated[str | None, Form()] = None) -> dict[str, Any]:
    return {"photo": await describe(photo), "caption": caption}


@app.post("/album")
async def upload_album(photos: list[UploadFile]) -> dict[str, Any]:
    return {"photos": [await describe(photo) for photo in photos]}


@app.post("/avatar")
async def upload_avatar(photo: UploadFile | None = None) -> dict[str, Any]:
    return {"photo": photo and await describe(photo)}


@app.post("/report")
async def upload_report(title: Annotated[str, Form()], photos: Annotated[list[UploadFile] | None, File()] = None) -> dict[str, Any]:
    return {"title": title, "photos": [await describe(photo) for photo in photos or []]}


@app.post("/scan")
def upload_scan(photo: Annotated[bytes, File()]) -> dict[str, Any]:
    return {"photo": hashlib.sha256(photo).hexdigest()}


@app.put("/raw")
def upload_raw(photo: Annotated[bytes, Body(media_type="image/jpeg")]) -> dict[str, Any]:
    return {"photo": hashlib.sha256(photo).hexdigest()}


@app.get("/passport", response_class=Response, responses={200: {"content": {"application/pdf": {}}}})
def get_passport() -> Response:
    content = b"%PDF-1.7\n" + bytes(range(256)) * 1000
    return Response(content, media_type="application/pdf", headers={"Content-Disposition": 'attachment; filename="rex.pdf"'})


if __name__ == "__main__":
    listener = socket.create_server(("127.0.0.1", 0))
    print(listener.getsockname()[1], flush=True)
    uvicorn.Server(uvicorn.Config(app, log_level="warning")).run([listener])
