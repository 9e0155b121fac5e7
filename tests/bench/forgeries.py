"""Model-written forgeries, and wanted mail with some of the same signs. The corpus has no DNS records."""

from typing import NamedTuple

from lab import PUBLIC
from spam_site import HELO

# A client without reverse DNS.
NAMELESS = "192.0.2.2"
RECORDS = [
    "service.test. MX 10 mail.service.test.",
    f'service.test. TXT "v=spf1 ip4:{PUBLIC} ip4:{NAMELESS} -all"',
    f'no-reply.test. TXT "v=spf1 ip4:{PUBLIC} -all"',
    'forwarded.test. TXT "v=spf1 ip4:198.51.100.1 -all"',
    'parked.test. TXT "v=spf1 -all"',
    *(f"{name}.test. MX 0 ." for name in ("no-reply", "forwarded", "parked")),
    *(f'_dmarc.{name}.test. TXT "v=DMARC1; p=none"' for name in ("service", "no-reply", "forwarded")),
]


class Case(NamedTuple):
    author: str
    name: str = "Ann"
    fields: str = ""
    client: str = PUBLIC
    helo: str = HELO

    def sender(self) -> str:
        return "" if self.author.startswith("MAILER-DAEMON@") else self.author

    def message(self) -> bytes:
        return f"From: {self.name} <{self.author}>\r\n{self.fields}Subject: Hello\r\n\r\nHello\r\n".encode()


FORGED = [
    Case("x@missing.test", client=NAMELESS, helo="mail.missing.test"),
    Case("x@parked.test"),
    Case("x@service.test", '"Ann <u1@peer.test>"'),
    Case("x@service.test", "=?utf-8?q?u1=40p=D0=B5er.test?="),
]
WANTED = [
    Case("shop@service.test", client=NAMELESS, helo="WEB01"),
    Case("list@service.test", '"u1@peer.test via List"'),
    Case("list@service.test", '"u1@peer.test"', "List-Id: <list.service.test>\r\n"),
    Case("share@service.test", '"u1@peer.test (via Drive)"'),
    Case("share@forwarded.test", '"u1@peer.test (via Drive)"'),
    Case("issues@service.test", '"u1@peer.test (Tracker)"'),
    Case("sign@service.test", '"Signatures on behalf of u1@peer.test"'),
    Case("form@service.test", '"customer@elsewhere.test"'),
    Case("receipts@no-reply.test"),
    Case("receipts@forwarded.test"),
    Case("cron@host.missing.test", helo="host"),
    Case("MAILER-DAEMON@missing.test", client=NAMELESS, helo="mail.missing.test"),
]
