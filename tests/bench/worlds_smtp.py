"""The SMTP servers of a site. Each side has its own copy, on its own port."""

import asyncio
import contextlib
import re
import socket
import ssl
import struct
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

from worlds_model import CLOSE, RESET, SILENCE, Envelope, Fault, Host, Kind, Site, Stage, State, ends_session

OK = "250 2.0.0 OK"
# The seconds of a rate that a sender can use at once.
BURST = 3


@dataclass(frozen=True)
class Event:
    """A refusal by `fault`, or else a delivery."""

    time: float
    host: Host
    session: int
    envelope: Envelope
    reply: str
    fault: Fault | None = None
    is_encrypted: bool = False

    def __str__(self) -> str:
        stage = self.fault.stage if self.fault else Stage.DOT
        where = f"{self.host.name} session {self.session} {stage.name}"
        return f"{self.time:6.2f} s {where}: {self.reply.splitlines()[0][:90]}"


class Receiver:
    """The hosts of a site share their limits and their greylist."""

    def __init__(self, site: Site, clock: Callable[[], float], tls: ssl.SSLContext) -> None:
        self.site, self.clock, self.tls = site, clock, tls
        self.events: list[Event] = []
        self.sessions = 0
        self.admitted: dict[Fault, set[Session]] = defaultdict(set)
        self.first_seen: dict[tuple[str, str], float] = {}
        self.used_until: dict[tuple[Fault, str], float] = defaultdict(float)

    async def listen(self, stack: contextlib.ExitStack, port: int, *, implicit_tls: bool = False) -> None:
        tls = self.tls if implicit_tls else None
        for host in self.site.hosts:
            if host.state == State.UP:
                server = await asyncio.start_server(partial(self.serve, host), host.address, port, ssl=tls)
                stack.callback(server.close)
            elif host.state == State.DROPS:
                # Linux drops a SYN while the accept queue is full.
                stack.enter_context(socket.create_server((host.address, port), backlog=0))
                stack.enter_context(socket.create_connection((host.address, port)))

    async def serve(self, host: Host, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.sessions += 1
        session = Session(self, host, reader, writer)
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError, asyncio.CancelledError):
            await session.answer(Stage.GREETING, f"220 {host.name} ESMTP mock")
            while True:
                await session.command((await reader.readuntil(b"\n")).decode())
        for sessions in self.admitted.values():
            sessions.discard(session)

    def refuses(self, fault: Fault, member: str, session: "Session", envelope: Envelope) -> bool:
        now = self.clock()
        match fault.kind:
            case Kind.REFUSAL:
                return now in fault.period
            case Kind.GREYLISTING:
                if fault.stage == Stage.RCPT and ends_session(fault.reply) and session.envelope.recipients:
                    # Otherwise each recipient would cost the message a retry, and a world has time for few.
                    return False
                seen = max(self.first_seen.setdefault((envelope.sender, it), now) for it in envelope.recipients)
                return now < seen + fault.value
            case Kind.RATE:
                used_until = max(now, self.used_until[fault, member]) + 1 / fault.value
                if used_until > now + BURST:
                    return True
                self.used_until[fault, member] = used_until
                return False
            case Kind.CONNECTIONS:
                if len(self.admitted[fault]) < fault.value:
                    self.admitted[fault].add(session)
                return session not in self.admitted[fault]
            case Kind.SESSION:
                return session.messages >= fault.value
            case Kind.RECIPIENTS:
                return len(session.envelope.recipients) >= fault.value
            case Kind.ERRORS:
                return session.errors >= fault.value


class Session:
    """Its methods raise EOFError when the session ends."""

    def __init__(
        self, receiver: Receiver, host: Host, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self.receiver, self.host, self.reader, self.writer = receiver, host, reader, writer
        self.number, self.extensions = receiver.sessions, list(receiver.site.extensions)
        self.envelope = Envelope()
        self.messages = self.errors = 0

    def note(self, envelope: Envelope, reply: str, fault: Fault | None = None) -> None:
        is_encrypted = self.writer.get_extra_info("ssl_object") is not None
        event = Event(self.receiver.clock(), self.host, self.number, envelope, reply, fault, is_encrypted)
        self.receiver.events.append(event)

    async def send(self, reply: str) -> None:
        if self.writer.is_closing():
            raise EOFError
        if reply == SILENCE:
            await self.reader.read()
        elif reply == RESET:
            linger = struct.pack("ii", 1, 0)
            self.writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
            self.writer.transport.abort()
        elif reply != CLOSE:
            self.writer.write(f"{reply}\r\n".encode())
        if ends_session(reply):
            raise EOFError

    async def passes(self, stage: Stage, envelope: Envelope) -> bool:
        """Sends the refusal of the first fault that applies, if there is one."""
        for fault in self.receiver.site.faults:
            member = fault.stage == stage and fault.member(self.host, envelope)
            if member and self.receiver.refuses(fault, member, self, envelope):
                reply = fault.reply.format(member=member)
                self.errors += 1
                if stage == Stage.RCPT and ends_session(reply):
                    envelope = replace(envelope, recipients=self.envelope.recipients + envelope.recipients)
                self.note(envelope, reply, fault)
                await self.send(reply)
                return False
        return True

    async def answer(self, stage: Stage, reply: str, envelope: Envelope | None = None) -> bool:
        if passes := await self.passes(stage, envelope or self.envelope):
            await self.send(reply)
        return passes

    async def command(self, line: str) -> None:
        address = line.partition("<")[2].partition(">")[0] or "<>"
        match line[:4].upper():
            # LMTP works with one recipient for each message.
            case "EHLO" | "LHLO":
                lines = "".join(f"250-{text}\r\n" for text in [self.host.name, *self.extensions])
                await self.answer(Stage.EHLO, f"{lines}250 SIZE")
            case "HELO":
                await self.answer(Stage.EHLO, f"250 {self.host.name}")
            case "STAR" if "STARTTLS" in self.extensions:
                if await self.answer(Stage.STARTTLS, "220 2.0.0 Ready"):
                    self.extensions.remove("STARTTLS")
                    await self.writer.start_tls(self.receiver.tls)
            case "MAIL" if not self.envelope.sender:
                if await self.answer(Stage.MAIL, OK, Envelope(address)):
                    self.envelope = Envelope(address)
            case "RCPT" if self.envelope.sender:
                if await self.answer(Stage.RCPT, OK, Envelope(self.envelope.sender, (address,))):
                    self.envelope = Envelope(self.envelope.sender, (*self.envelope.recipients, address))
            case "DATA" if self.envelope.recipients:
                if await self.answer(Stage.DATA, "354 Go ahead"):
                    await self.content()
            case "RSET":
                if await self.answer(Stage.RSET, OK, Envelope()):
                    self.envelope = Envelope()
            case "QUIT":
                await self.answer(Stage.QUIT, "221 2.0.0 Bye", Envelope())
            case "NOOP":
                await self.send(OK)
            case _:
                await self.send("503 5.5.1 Bad sequence of commands")

    async def content(self) -> None:
        """Keeps only a message that it answers with 250, so no fault justifies a second copy."""
        text = (await self.reader.readuntil(b"\r\n.\r\n")).decode()
        envelope = replace(self.envelope, message=re.findall(r"(?i)\nMessage-ID:\s+<([^@]+)@", text)[0])
        self.envelope = Envelope()
        if await self.passes(Stage.DOT, envelope):
            self.messages += 1
            self.note(envelope, OK)
            await asyncio.sleep(self.receiver.site.delay)
            await self.send(OK)
            await self.passes(Stage.IDLE, self.envelope)
