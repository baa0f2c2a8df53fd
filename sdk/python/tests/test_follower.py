import json
import math
import os
import queue
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, mldsa
from fastapi import BackgroundTasks, FastAPI, Request, Security, WebSocket, WebSocketDisconnect
from fastapi.responses import StreamingResponse
from fastapi.testclient import TestClient
from fastmcp import FastMCP
from fastmcp.server.auth import MultiAuth
from jwt.utils import base64url_encode

from keyraft import Follower, TokenRefusedError
from keyraft._state import State
from keyraft.fastapi import FollowerMiddleware, require_token, require_token_text
from keyraft.fastmcp import KeyraftAuth

VECTORS = json.loads((Path(__file__).parents[2] / "testdata/revocation-feed.json").read_bytes())
KEY = ec.generate_private_key(ec.SECP256R1())
JWK = {**jwt.algorithms.ECAlgorithm.to_jwk(KEY.public_key(), as_dict=True), "kid": "k", "alg": "ES256"}
HEADER = {"typ": "at+jwt", "kid": "k"}
CLAIMS = {"iss": "sts", "aud": "orders", "sub": "ann", "exp": 4_000_000_000, "ev": "1.1"}
ISSUERS = {"sts": {"tenant": "default", "keys": ["k"], "jwks": {"keys": [JWK]}}}
PAGE = {"cursor": "first", "revocations": [], "issuers": ISSUERS, "fresh_ms": 600_000}
REVOKED = {"cursor": "second", "revocations": [{"seq": 2, "tenant": "default", "kind": "subject", "target": "ann"}]}


def sign(header=HEADER, **claims):
    return jwt.encode(CLAIMS | claims, KEY, "ES256", header)


class Poll(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answers = queue.Queue()
        self.server.polls.put(self)
        body, status = self.answers.get() if "cursor=" in self.path else (PAGE, 200)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_DELETE(self):
        self.send_response(204)
        self.end_headers()


class Nodes(ThreadingHTTPServer):
    """The nodes /a and /b with their follower. They send the first page by themselves, and then wait for the test."""

    def __init__(self, credential, **options):
        super().__init__(("127.0.0.1", 0), Poll)
        self.polls, self.credential = queue.Queue(), credential
        credential.write_text("old\n")
        threading.Thread(target=self.serve_forever, args=[0.01]).start()
        self.follower = Follower([f"http://127.0.0.1:{self.server_port}/{name}" for name in "ab"], credential, linger=math.inf, **options)
        self.follower.start()
        self.first, self.waiting = self.polls.get(timeout=60), self.polls.get(timeout=60)

    def answer(self, body, status=200):
        """Ends the waiting poll, unless status is None, and returns the next one."""
        if status:
            self.waiting.answers.put((body, status))
        self.waiting = self.polls.get(timeout=60)
        return self.waiting


@pytest.fixture
def nodes(tmp_path):
    with Nodes(tmp_path / "credential") as nodes:
        yield nodes
        nodes.follower.close()
        nodes.shutdown()


@pytest.fixture
def client(nodes):
    app = FastAPI(dependencies=[Security(require_token)])
    app.add_middleware(FollowerMiddleware, nodes.follower, issuer="sts", audience="orders")
    return TestClient(app, headers={"Authorization": f"Bearer {sign()}"})


def test_a_route_gets_the_token_itself_only_once_it_is_checked(nodes):
    app, token = FastAPI(), sign()
    app.add_middleware(FollowerMiddleware, nodes.follower, issuer="sts", audience="orders")

    @app.get("/")
    def echo(caller: str = Security(require_token_text)) -> str:
        return caller

    assert TestClient(app).get("/", headers={"Authorization": f"Bearer {token}"}).json() == token
    assert TestClient(app).get("/", headers={"Authorization": f"Bearer {sign(aud='other')}"}).status_code == 401


@pytest.mark.parametrize("case", VECTORS["cases"], ids=lambda case: case["name"])
def test_vectors(case):
    state = State()
    for step in case["steps"]:
        if "response" in step:
            state.apply(step["response"], (time.monotonic(), time.time()))
        state.prune()
        for check in step.get("checks", ()):
            assert state.judge(check["header"], check["claims"]) == check["verdict"], check["name"]


@pytest.mark.parametrize("reason, token", [
    ("malformed", sign({"typ": "JWT", "kid": "k"})),
    ("bound", sign(cnf={"jkt": "x"})),
    ("expired", sign(exp=1)),
    ("untrusted", sign({"typ": "at+jwt", "kid": "other"})),
    ("invalid", sign(aud="other")),
    ("invalid", sign(iss="st")),
    ("invalid", jwt.encode(CLAIMS, None, "none", HEADER)),
    ("invalid", jwt.encode(CLAIMS, json.dumps(JWK["x"]), "HS256", HEADER)),
    ("invalid", "\ud800"),
])
def test_verify_refuses(nodes, reason, token):
    with pytest.raises(TokenRefusedError) as refusal:
        nodes.follower.verify(token, issuer="sts", audience="orders")
    assert refusal.value.reason == reason


@pytest.mark.parametrize("body, status", [
    (None, None), (REVOKED, 307), (None, 200), ({"cursor": "bad"}, 200), ({"cursor": "bad", "revocations": [{"seq": 2}]}, 200),
])
def test_silence_or_a_bad_answer_leads_to_the_next_node_with_the_same_cursor(nodes, body, status):
    assert nodes.answer(body, status).path == nodes.first.path.replace("/a/", "/b/") + "&cursor=first"
    nodes.follower.check(HEADER, CLAIMS)


def test_a_401_closes_at_once_and_a_replaced_credential_opens_again(nodes):
    nodes.credential.write_text("new")
    assert nodes.answer({}, 401).headers["Authorization"] == "Bearer new"
    assert not nodes.follower.fresh
    nodes.answer(PAGE)
    assert nodes.follower.fresh


def test_data_goes_stale_while_the_machine_sleeps():
    state = State()
    state.apply(PAGE, (time.monotonic(), time.time() - 601))
    assert state.judge(HEADER, CLAIMS) == "stale"


def test_only_a_sandbox_takes_the_token_of_a_sandbox_key(nodes, tmp_path):
    expected = {"issuer": "sts", "audience": "orders"}
    with pytest.raises(TokenRefusedError) as refusal:
        nodes.follower.verify(sign(key_type="SANDBOX"), **expected)
    assert (refusal.value.reason, refusal.value.status) == ("sandbox", 401)
    assert nodes.follower.verify(sign(), **expected).claims == CLAIMS

    with Nodes(tmp_path / "other", sandbox=True) as sandbox:
        try:
            assert sandbox.follower.verify(sign(key_type="SANDBOX"), **expected).claims["key_type"] == "SANDBOX"
        finally:
            sandbox.follower.close()
            sandbox.shutdown()
    with pytest.raises(ValueError, match="sandbox must be"):
        Follower(["http://127.0.0.1"], nodes.credential, sandbox="false")


def test_lingering_connections_are_declared(nodes):
    assert "linger_ms=unbounded" in nodes.first.path


def test_a_closed_follower_refuses_until_it_is_started_again(nodes):
    nodes.follower.close()
    with pytest.raises(TokenRefusedError):
        nodes.follower.check(HEADER, CLAIMS)
    nodes.follower.start()
    nodes.follower.check(HEADER, CLAIMS)


def test_a_forked_child_follows_by_itself(nodes):
    child = os.fork()
    if child == 0:
        try:
            nodes.follower.check(HEADER, CLAIMS)
            os._exit(0)
        finally:
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0
    assert nodes.first.path.partition("process=")[2] not in nodes.polls.get(timeout=60).path


FORK_UNDER_GEVENT = """
from gevent import monkey
monkey.patch_all()
import os, sys, threading
from keyraft import Follower
from keyraft._follower import _Feed

parent, polling, ended = os.getpid(), threading.Event(), threading.Event()

def follow_and_tell(feed, follow=_Feed.follow):
    follow(feed)
    ended.set()

def watch_requests(event, arguments):
    if event == "http.client.send" and b"cursor=" in arguments[1]:
        polling.set()
    if event == "http.client.connect" and os.getpid() != parent:
        os._exit(1)

_Feed.follow = follow_and_tell
sys.addaudithook(watch_requests)
Follower([sys.argv[1]], sys.argv[2], bound=1).start()
polling.wait()  # a fork during the lookup of the address would leave the child's greenlet waiting forever
if child := os.fork():
    sys.exit(os.waitpid(child, 0)[1] != 0)
ended.wait()
"""


def test_a_greenlet_does_not_poll_for_the_parent_after_a_fork(nodes):
    url = f"http://127.0.0.1:{nodes.server_port}"
    subprocess.run([sys.executable, "-c", FORK_UNDER_GEVENT, url, nodes.credential], check=True, timeout=120)


def test_a_bad_credential_is_not_shown(tmp_path):
    (tmp_path / "credential").write_text("top\nsecret")
    with pytest.raises(ValueError) as error:
        Follower(["https://sts"], tmp_path / "credential")
    assert "secret" not in str(error.value)


def add_stream(client, nodes, media_type):
    def chunks():
        yield "before"
        nodes.answer(REVOKED)
        yield "after"

    client.app.get("/")(lambda: StreamingResponse(chunks(), media_type=media_type))


def test_no_event_follows_a_revocation(client, nodes):
    add_stream(client, nodes, "text/event-stream")
    assert client.get("/").text == "before"


def test_a_cut_download_does_not_look_complete(client, nodes):
    add_stream(client, nodes, "text/csv")
    with pytest.raises(ConnectionAbortedError):
        client.get("/")


def test_a_slow_answer_is_withheld(client, nodes):
    client.app.get("/")(lambda: nodes.answer(REVOKED).path)
    assert client.get("/").status_code == 401


def test_no_upload_outlasts_its_response(client, nodes):
    received = []

    @client.app.post("/")
    def accept(request: Request, tasks: BackgroundTasks):
        async def read():
            received.append((await request.receive())["type"])

        tasks.add_task(nodes.answer, REVOKED)
        tasks.add_task(read)

    assert client.post("/", content="after").status_code == 200
    assert received == ["http.disconnect"]


def test_a_websocket_takes_no_message_after_a_revocation(client, nodes):
    received = []

    @client.app.websocket("/")
    async def echo(socket: WebSocket):
        await socket.accept()
        async for text in socket.iter_text():
            received.append(text)
            await socket.send_text(text)

    with client.websocket_connect("/") as socket:
        socket.send_text("before")
        socket.receive_text()
        nodes.answer(REVOKED)
        socket.send_text("after")
        with pytest.raises(WebSocketDisconnect) as closed:
            socket.receive_text()
    assert closed.value.code == 1008
    assert received == ["before"]


def test_silent_websockets_close_after_a_revocation(client, nodes):
    @client.app.websocket("/")
    async def listen(socket: WebSocket):
        await socket.accept()
        await socket.receive()

    with client.websocket_connect("/") as first, client.websocket_connect("/") as second:
        nodes.answer(REVOKED)
        for socket in (first, second):
            with pytest.raises(WebSocketDisconnect) as closed:
                socket.receive_text()
            assert closed.value.code == 1008


@pytest.mark.parametrize("size", [44, 65, 87])
def test_a_token_with_mldsa_verifies(nodes, size):
    private = getattr(mldsa, f"MLDSA{size}PrivateKey").generate()
    header = HEADER | {"alg": f"ML-DSA-{size}"}
    jwk = {"kty": "AKP", "kid": "k", "alg": header["alg"], "pub": base64url_encode(private.public_key().public_bytes_raw()).decode()}
    nodes.answer(PAGE | {"issuers": {"sts": ISSUERS["sts"] | {"jwks": {"keys": [jwk]}}}})
    signed = b".".join(base64url_encode(json.dumps(part).encode()) for part in (header, CLAIMS))
    good, forged = (b".".join([signed, base64url_encode(private.sign(text))]).decode() for text in (signed, b"other"))
    assert nodes.follower.verify(good, issuer="sts", audience="orders").claims["sub"] == "ann"
    with pytest.raises(TokenRefusedError):
        nodes.follower.verify(forged, issuer="sts", audience="orders")


def test_fastmcp_does_not_serve_http_and_sse(nodes):
    server = FastMCP("orders", auth=KeyraftAuth(nodes.follower, issuer="https://sts.example", audience="https://orders.example/mcp"))
    headers = {"Authorization": "Bearer any"}
    assert TestClient(server.http_app()).post("/mcp", headers=headers).status_code == 401
    with pytest.raises(RuntimeError, match="use the transport"):
        TestClient(server.http_app(transport="sse")).get("/sse", headers=headers)


@pytest.mark.parametrize("transport, advice", [("sse", "use the transport"), ("http", "FollowerMiddleware")])
def test_a_wrong_setup_is_logged_within_multiauth(nodes, caplog, transport, advice):
    auth = KeyraftAuth(nodes.follower, issuer="https://sts.example", audience="https://orders.example/mcp")
    app = FastMCP("orders", auth=MultiAuth(verifiers=[auth])).http_app("/mcp", transport=transport)
    assert TestClient(app).get("/mcp", headers={"Authorization": "Bearer any"}).status_code == 401
    assert any(advice in record.message for record in caplog.records if (record.name, record.levelname) == ("keyraft", "ERROR"))
