"""The network around both servers: clients, next hops, and a name server for them."""

import asyncio
import contextlib
import logging
import threading
import time
from collections import defaultdict
from dataclasses import dataclass

from lab import PUBLIC, Lab, run
from worlds_dns import NameServer
from worlds_model import Host, Site
from worlds_smtp import Receiver

HOSTNAME = "mail.example.org"
LOOPBACK = Host("localhost", "127.0.0.1", 0)
OFFICE = Host("printer.office.test", "10.0.8.5", 0)
OUTSIDE = Host("out.sender.test", "203.0.113.5", 0)
# It has no records in DNS.
NAMELESS = Host("nameless.sender.test", "203.0.113.6", 0)
# The LMTP server behind Postfix.
MAILBOXES, LMTP_PORT = Host("mailbox", "127.0.0.1", 0), 2424
# The file name of the certificate that both servers trust.
TRUSTED = "far.test"
# The domains of each next hop, and its certificate. Its name is mx. and the first domain.
HOPS = [
    (["far.test", "routed.test", "sender.test", "sub.example.org"], "trusted"),
    (["selfsigned.test"], "untrusted"),
    (["plain.test"], None),
    (["relayed.test", "sub.relayed.test"], "trusted"),
    (["provider.test"], "trusted"),
    (["selfsigned-provider.test"], "untrusted"),
    (["plain-provider.test"], None),
]


@dataclass(frozen=True, order=True)
class Delivery:
    """`place` is a next hop's name or that of MAILBOXES. A mailbox's recipient is the user's name."""

    place: str
    recipient: str
    is_encrypted: bool = False

    def __str__(self) -> str:
        return f"{self.recipient} at {self.place}{' over TLS' * self.is_encrypted}"


def site(domains: list[str], host: Host, *extensions: str) -> Site:
    return Site("plain", domains, [host], ["8BITMIME", *extensions], 0)


class Internet:
    """Every next hop accepts all mail, on ports 25 and 587, and on 465 if it has a certificate."""

    def __init__(self, lab: Lab) -> None:
        lab.make_network()
        # These addresses belong to no interface, so neither server takes a next hop for itself.
        for network in ("10.0.8.0/24", "198.51.100.0/24", "203.0.113.0/24"):
            run("ip", "route", "add", "local", network, "dev", "lo")
        self.receivers: list[Receiver] = []
        # It warns when a client closes its connection during STARTTLS.
        logging.getLogger("asyncio").setLevel(logging.ERROR)
        loop = asyncio.new_event_loop()
        loop.run_until_complete(self.listen(lab))
        threading.Thread(target=loop.run_forever, daemon=True).start()

    async def listen(self, lab: Lab) -> None:
        # The sockets stay open until the process ends.
        self.stack, names = contextlib.ExitStack(), NameServer()
        await names.listen(self.stack)
        certified = [name for domains, _ in HOPS for name in (*domains, f"mx.{domains[0]}")]
        contexts = {"trusted": lab.server_tls(*certified), "untrusted": lab.server_tls("untrusted.test")}

        async def serve(hop: Site, port: int, certificate: str | None) -> None:
            self.receivers.append(Receiver(hop, time.monotonic, contexts[certificate or "untrusted"]))
            await self.receivers[-1].listen(self.stack, port, implicit_tls=port == 465)

        for n, (domains, certificate) in enumerate(HOPS, 1):
            host = Host(f"mx.{domains[0]}", f"198.51.100.{n}", 10)
            names.publish(site(domains, host), time.monotonic)
            for port in (25, 587):
                await serve(site(domains, host, *["STARTTLS"] * bool(certificate)), port, certificate)
            if certificate:
                await serve(site(domains, host), 465, certificate)
        await serve(site([], MAILBOXES), LMTP_PORT, None)
        names.publish(site(["example.org", "example.com", "example.net"], Host(HOSTNAME, PUBLIC, 10)), time.monotonic)
        for client in (OFFICE, OUTSIDE):
            names.publish(site([], client), time.monotonic)
            names.publish_reverse(client)

    def take_deliveries(self) -> defaultdict[str, list[Delivery]]:
        """The deliveries since the last call, by the local part of the Message-ID."""
        deliveries = defaultdict(list)
        for receiver in self.receivers:
            events, receiver.events = receiver.events, []
            for event in events:
                for recipient in event.envelope.recipients:
                    deliveries[event.envelope.message].append(Delivery(event.host.name, recipient, event.is_encrypted))
        return deliveries
