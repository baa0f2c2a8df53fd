# An aiosmtpd server for tests. It prints its ports, and then one JSON line for each mail.
import asyncio
import json
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

certificate, key, username, password = sys.argv[1:]
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(certificate, key)


def report(value):
    print("report " + json.dumps(value), flush=True)


class Handler:
    delayed = set()

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("unknown"):
            return "550 5.1.1 no such mailbox"
        if address.startswith("later") and address not in self.delayed:
            self.delayed.add(address)
            return "451 4.7.1 try again later"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        report({
            "hello": session.host_name,
            "from": envelope.mail_from,
            "to": envelope.rcpt_tos,
            "raw": envelope.content.decode(),
            "authenticated": bool(session.authenticated),
            "encrypted": server.transport.get_extra_info("ssl_object") is not None,
        })
        return "250 OK"


def authenticate(server, session, envelope, mechanism, given):
    return AuthResult(success=(given.login.decode(), given.password.decode()) == (username, password), handled=False)


async def listen(implicit_tls=None, **options):
    loop = asyncio.get_running_loop()
    server = await loop.create_server(lambda: SMTP(Handler(), hostname="mail.test", **options), "127.0.0.1", 0, ssl=implicit_tls)
    return "127.0.0.1:%d" % server.sockets[0].getsockname()[1]


async def main():
    report({
        "plain": await listen(),
        "starttls": await listen(tls_context=tls, require_starttls=True, authenticator=authenticate, auth_required=True),
        "tls": await listen(tls, authenticator=authenticate, auth_require_tls=False, auth_exclude_mechanism=["PLAIN"]),
    })
    await asyncio.Event().wait()


asyncio.run(main())
