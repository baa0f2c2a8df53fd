"""A wiki that signs users in with pysaml2. Usage: app.py PORT, in the folder of sp_conf.py."""

import secrets
import sys
import traceback
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl, urlsplit

from saml2 import BINDING_HTTP_REDIRECT
from saml2.client import Saml2Client

client = Saml2Client(config_file="sp_conf")
outstanding = {}  # the page to return to, by the ID of a login request
sessions = {}  # the SAML response, by cookie


class Wiki(BaseHTTPRequestHandler):
    def answer(self, status, text="", headers=()):
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    def send_message(self, message):
        """Send a SAML message that pysaml2 has prepared for a binding."""
        self.answer(message["status"], "".join(message["data"]), message["headers"])

    def do_GET(self):
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query))
        cookie = SimpleCookie(self.headers.get("Cookie", "")).get("wiki")
        session = sessions.get(cookie.value) if cookie else None
        if url.path == "/slo" and "SAMLRequest" in query:
            self.handle_logout_request(query)
        elif url.path == "/slo":
            client.handle_logout_response(client.parse_logout_request_response(query["SAMLResponse"], BINDING_HTTP_REDIRECT))
            self.answer(200, "Signed out")
        elif url.path == "/logout":
            del sessions[cookie.value]
            [(_, message)] = client.global_logout(session.name_id).values()
            self.send_message(message)
        elif session:
            self.answer(200, "Hello " + session.ava["uid"][0])
        else:
            request_id, message = client.prepare_for_authenticate()
            outstanding[request_id] = url.path
            self.send_message(message)

    def handle_logout_request(self, query):
        signature = {"relay_state": query.get("RelayState"), "sigalg": query["SigAlg"], "signature": query["Signature"]}
        request = client.parse_logout_request(query["SAMLRequest"], BINDING_HTTP_REDIRECT, **signature).message
        for cookie, session in list(sessions.items()):
            if session.session_info()["session_index"] == request.session_index[0].text:
                del sessions[cookie]
        self.send_message(client.handle_logout_request(query["SAMLRequest"], request.name_id, BINDING_HTTP_REDIRECT, **signature))

    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        try:
            response = client.parse_authn_request_response(form["SAMLResponse"], "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST", outstanding)
        except Exception:
            return self.answer(403, traceback.format_exc())
        cookie = secrets.token_hex()
        sessions[cookie] = response
        self.answer(303, headers=[("Set-Cookie", f"wiki={cookie}; Path=/; HttpOnly"), ("Location", outstanding.pop(response.in_response_to))])


HTTPServer(("127.0.0.1", int(sys.argv[1])), Wiki).serve_forever()
