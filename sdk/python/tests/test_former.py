import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs

import pytest
from fastapi import FastAPI, Security
from fastapi.testclient import TestClient
from jwt.utils import base64url_encode
from keyraft import Follower, TokenRefusedError
from keyraft.fastapi import FollowerMiddleware, require_token

VECTORS = json.loads((Path(__file__).parents[2] / "testdata/former-tokens.json").read_bytes())
EXPECTED = {"issuer": VECTORS["issuer"], "audience": VECTORS["audience"]}


def token_of(case: dict[str, Any]) -> str:
    parts = [json.dumps({"alg": "RS256", "kid": "old"} | case["header"]), json.dumps(case["claims"]), "signature"]
    return ".".join(base64url_encode(part.encode()).decode() for part in parts)


class Node(ThreadingHTTPServer):
    """Gives the answers of the vectors."""

    status = 200
    follower: Follower
    stopping: threading.Event


class Request(BaseHTTPRequestHandler):
    server: Node

    def do_GET(self) -> None:
        if "cursor=" in self.path:
            self.server.stopping.wait()
        else:
            self.reply(200, VECTORS["response"])

    def do_POST(self) -> None:
        [token] = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())["token"]
        self.reply(self.server.status, next(case["answer"] for case in VECTORS["cases"] if token_of(case) == token))

    def do_DELETE(self) -> None:
        self.reply(200, {})

    def reply(self, status: int, body: object) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    (tmp_path / "credential").write_text("secret")
    with Node(("127.0.0.1", 0), Request) as node:
        node.stopping = threading.Event()
        threading.Thread(target=node.serve_forever, args=[0.01]).start()
        node.follower = Follower([f"http://127.0.0.1:{node.server_port}"], tmp_path / "credential")
        node.follower.start()
        yield node
        node.follower.close()
        node.stopping.set()
        node.shutdown()


@pytest.mark.parametrize("case", VECTORS["cases"], ids=lambda case: case["name"])
def test_former_vectors(node: Node, case: dict[str, Any]) -> None:
    if case["verdict"] == "ok":
        assert node.follower.verify(token_of(case), **EXPECTED).claims == case["answer"]["claims"]
        return
    with pytest.raises(TokenRefusedError) as refusal:
        node.follower.verify(token_of(case), **EXPECTED)
    assert refusal.value.reason == case["verdict"]


def test_route_answers_503_until_a_node_has_judged_a_former_token(node: Node) -> None:
    app = FastAPI()
    app.add_middleware(FollowerMiddleware, node.follower, **EXPECTED)

    @app.get("/")
    def read(claims: dict[str, Any] = Security(require_token, scopes=["read"])) -> Any:  # noqa: B008
        return claims["tier"]

    client = TestClient(app, headers={"Authorization": f"Bearer {token_of(VECTORS['cases'][0])}"})
    node.status = 503
    assert client.get("/").status_code == 503
    node.status = 200
    assert client.get("/").json() == "gold"
