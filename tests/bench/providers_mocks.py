"""Mock receiving servers. The replies are the providers' own; their limits and SMTP stages were chosen here."""

import asyncio
import contextlib
import socket
import threading
import time
from dataclasses import dataclass
from enum import Enum, auto

from lab import PUBLIC, Lab


class Stage(Enum):
    GREETING = auto()
    MAIL = auto()
    DOT = auto()


@dataclass(frozen=True)
class Limit:
    value: int
    stage: Stage
    reply: str


@dataclass(frozen=True)
class Policy:
    """A rate is per second, with a burst of one second. `delay` is the time until the reply to the final dot."""

    delay: float = 0
    rate: Limit | None = None
    connections: Limit | None = None
    messages_per_connection: Limit | None = None
    greets: bool = True

    def allows(self, seconds: float) -> float:
        """The most messages that a sender can deliver in this time."""
        if self.rate:
            return self.rate.value * (seconds + 1)
        return self.connections.value * seconds / self.delay if self.connections else float("inf")


GMAIL_RATE = (
    f"421-4.7.28 [{PUBLIC}] Our system has detected an unusual rate of\r\n"
    "421-4.7.28 unsolicited mail originating from your IP address. To protect our\r\n"
    "421-4.7.28 users from spam, mail sent from your IP address has been temporarily\r\n"
    "421 4.7.28 rate limited. - gsmtp"
)
MICROSOFT_CONNECTIONS = f"451 4.7.652 The mail server [{PUBLIC}] has exceeded the maximum number of connections."
YAHOO_RATE = (
    f"421 4.7.0 [TSS04] Messages from {PUBLIC} temporarily deferred due to unexpected volume or user complaints"
    " - 4.16.55.1; see https://postmaster.yahooinc.com/error-codes"
)
YAHOO_SESSION = "421 Max message per connection reached, closing transmission channel"
# The sites whose limits the sender is not told.
LIMITED = {
    "gmail": Policy(0.3, rate=Limit(5, Stage.DOT, GMAIL_RATE)),
    "microsoft": Policy(0.5, connections=Limit(3, Stage.MAIL, MICROSOFT_CONNECTIONS)),
    "yahoo": Policy(
        0.3, rate=Limit(5, Stage.MAIL, YAHOO_RATE), messages_per_connection=Limit(20, Stage.MAIL, YAHOO_SESSION)
    ),
    "generic": Policy(0.5, connections=Limit(3, Stage.GREETING, "421 4.7.0 Too many connections")),
}


@dataclass(frozen=True)
class Arrival:
    """The times of MAIL and of the final dot."""

    recipient: str
    started: float
    ended: float


class Mock:
    """One site. Its lists only grow, so other threads may read them. Times are those of time.monotonic."""

    def __init__(self, domain: str, host: str, policy: Policy) -> None:
        self.domain, self.policy = domain, policy
        self.listener = socket.create_server((host, 0), backlog=500)
        self.host, self.port = self.listener.getsockname()
        self.connects: list[float] = []
        self.starts: list[float] = []
        self.refusals: list[float] = []
        self.arrivals: list[Arrival] = []
        self.by_recipient: dict[str, Arrival] = {}
        self.admitted: set[asyncio.StreamWriter] = set()
        self.tokens, self.refilled = 0.0, float("-inf")

    def refusal(self, stage: Stage, client: asyncio.StreamWriter, messages: int) -> str | None:
        """The reply, if a limit is exceeded by a client that has sent this many messages on its connection."""
        now, policy = time.monotonic(), self.policy
        exceeded = None
        if (limit := policy.messages_per_connection) and limit.stage == stage and messages >= limit.value:
            exceeded = limit
        elif (limit := policy.connections) and limit.stage == stage and client not in self.admitted:
            if len(self.admitted) < limit.value:
                self.admitted.add(client)
            else:
                exceeded = limit
        elif (limit := policy.rate) and limit.stage == stage:
            self.tokens, self.refilled = min(limit.value, self.tokens + (now - self.refilled) * limit.value), now
            if self.tokens >= 1:
                self.tokens -= 1
            else:
                exceeded = limit
        if not exceeded:
            return None
        self.refusals.append(now)
        return exceeded.reply

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connects.append(time.monotonic())
        try:
            with contextlib.suppress(OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
                await (self.converse(reader, writer) if self.policy.greets else reader.read())
        finally:
            self.admitted.discard(writer)
            writer.close()

    async def converse(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        messages, started = 0, None
        recipients: list[str] = []
        reply = self.refusal(Stage.GREETING, writer, messages) or f"220 mx.{self.domain} ESMTP mock"
        while True:
            writer.write(f"{reply}\r\n".encode())
            if reply.startswith(("221", "421")):
                return
            line = (await reader.readuntil(b"\n")).decode()
            reply = "250 2.0.0 OK"
            match line[:4].upper():
                case "EHLO":
                    reply = f"250-mx.{self.domain}\r\n250-PIPELINING\r\n250-8BITMIME\r\n250 ENHANCEDSTATUSCODES"
                case "MAIL":
                    started, recipients = time.monotonic(), []
                    self.starts.append(started)
                    if refusal := self.refusal(Stage.MAIL, writer, messages):
                        reply, started = refusal, None
                case "RCPT" if started:
                    recipients.append(line.partition("<")[2].partition(">")[0])
                case "DATA" if started and recipients:
                    writer.write(b"354 Go ahead\r\n")
                    await reader.readuntil(b"\r\n.\r\n")
                    if refusal := self.refusal(Stage.DOT, writer, messages):
                        reply = refusal
                    else:
                        # Like a real server, it keeps the message even if the client does not wait for the reply.
                        for recipient in recipients:
                            self.arrivals.append(Arrival(recipient, started, time.monotonic()))
                            self.by_recipient[recipient] = self.arrivals[-1]
                        messages += 1
                        await asyncio.sleep(self.policy.delay)
                    started = None
                case "RSET":
                    started = None
                case "QUIT":
                    reply = "221 2.0.0 Bye"
                case "NOOP":
                    pass
                case _:
                    reply = "503 5.5.1 Bad sequence of commands"


def start(lab: Lab, policies: dict[str, Policy]) -> dict[str, Mock]:
    """Serves NAME.test for each name, at a loopback address of its own, in one thread until the lab ends."""
    mocks = {name: Mock(f"{name}.test", f"127.0.1.{n}", policy) for n, (name, policy) in enumerate(policies.items(), 1)}
    ended = threading.Event()

    async def serve() -> None:
        listeners = [await asyncio.start_server(mock.serve, sock=mock.listener, backlog=500) for mock in mocks.values()]
        await asyncio.to_thread(ended.wait)
        for listener in listeners:
            listener.close()

    thread = threading.Thread(target=lambda: asyncio.run(serve()))
    thread.start()
    lab.callback(thread.join)
    lab.callback(ended.set)
    return mocks
