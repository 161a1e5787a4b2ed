# A mail server for tests: aiosmtpd, which speaks SMTP with STARTTLS, TLS and AUTH. It delivers nowhere: every
# mail that it takes is a line of JSON on standard output. Its first line there is the port.
#
#   smtpd.py MODE CERT KEY ADDRESS     MODE: starttls, implicit, none
#
# With TLS it wants the user "solevip" with the password "s3cret". The recipient's name says what it answers:
# refused@ 550, later@ 451, slow@ nothing for a minute.
import asyncio
import json
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

mode, cert, key, address = sys.argv[1:5]


class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        name = address.split("@")[0]
        if name == "refused":
            return "550 5.1.1 no such user here"
        if name == "later":
            return "451 4.7.1 greylisted, come again"
        if name == "slow":
            await asyncio.sleep(3600)
        envelope.rcpt_tos.append(address)
        return "250 2.1.5 ok"

    async def handle_DATA(self, server, session, envelope):
        print(json.dumps({
            "from": envelope.mail_from, "to": envelope.rcpt_tos, "helo": session.host_name,
            "tls": session.ssl is not None or mode == "implicit", "user": (session.auth_data or b"").decode() if isinstance(session.auth_data, bytes) else session.auth_data or "",
            "data": envelope.content.decode("utf-8", "replace").replace("\r\n", "\n"),
        }), flush=True)
        return "250 2.0.0 taken"


def check(server, session, envelope, mechanism, data):
    if (data.login, data.password) != (b"solevip", b"s3cret"):
        return AuthResult(success=False, handled=False)
    return AuthResult(success=True, auth_data="solevip")


async def main():
    secure = None
    if mode != "none":
        secure = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        secure.load_cert_chain(cert, key)
    options = {"hostname": "mx.test"}
    if mode == "starttls":
        options |= {"tls_context": secure, "require_starttls": True, "auth_required": True, "authenticator": check}
    if mode == "implicit":
        options |= {"auth_require_tls": False, "auth_required": True, "authenticator": check}
    server = await asyncio.get_running_loop().create_server(
        lambda: SMTP(Handler(), **options), address, 0, ssl=secure if mode == "implicit" else None)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())
