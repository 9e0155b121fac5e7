"""The heavy loads of the neighbours benchmark. Each runs in a process of its own, with a thread per client."""

import functools
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from multiprocessing.connection import Connection
from typing import Any

from neighbours_mail import LARGE, MB, file, with_attachment
from neighbours_wire import FAILURES, Imap, Jmap, Link, Refused, Site, address, retrieve, send, serve_smtp, spawn

# Bytes per second.
UPLINK, OFFICE_LINK, SLOW = 20e6 / 8, 50e6 / 8, 250e3
# The most seconds until all slow peers are in their transfers. Connection limits may keep some waiting.
SETTLING = 60
Job = Callable[[], object]


class Over(threading.Event):
    """The end of a row. A slow peer waits for it within its transfer, so `peers` has the threads that got there."""

    def __init__(self) -> None:
        super().__init__()
        self.peers: set[int] = set()

    def wait(self, timeout: float | None = None) -> bool:
        self.peers.add(threading.get_ident())
        return super().wait(timeout)


@dataclass
class Outcome:
    clients: int
    finished: int = 0
    jobs: int = 0
    # Failed attempts, by error. A client tries again after each.
    retries: Counter[str] = field(default_factory=Counter)


class Run:
    """What the clients of a load share. When `over` is set, slow peers go to full speed and no new job starts."""

    def __init__(self, load: "Load", site: Site, users: range, scale: float) -> None:
        self.load, self.site, self.users, self.scale = load, site, users, scale
        self.size, self.over = round(LARGE * scale), Over()
        self.shared = Link(load.rate, self.over)
        self.arrived = {remote_host(n): threading.Event() for n in range(len(users))}

    def link(self) -> Link:
        return self.shared if self.load.shares_link else Link(self.load.rate, self.over)


@dataclass(frozen=True)
class Load:
    clients: int
    # Prepares a client, and returns its job.
    prepare: Callable[[Run, int], Job]
    fixture: str = ""
    # Whether its peers are slow or stopped. The other loads fill the CPUs.
    is_slow: bool = False
    rate: float = 0
    shares_link: bool = False
    # The port of its remote servers, if its clients are such servers.
    port: int = 0
    # The least seconds between the starts of a client's jobs, and their greatest number.
    period: float = 0
    most: int | None = None
    runs_on_peers: bool = False


def remote_host(number: int) -> str:
    """Each remote server has its own address, so that it is a site of its own."""
    return f"127.2.{number // 250}.{number % 250 + 1}"


def remote_domain(port: int, number: int) -> str:
    return f"d{number}.p{port}.test"


def receiver(run: Run, user: int) -> Job:
    return run.arrived[remote_host(user - run.users.start)].wait


def relay(run: Run) -> None:
    """Starts the remote servers, and submits one message to all of them."""
    sender, subject = run.users.start, uuid.uuid4().hex

    def note(host: str, message: bytes) -> None:
        if subject.encode() in message:
            run.arrived[host].set()

    serve_smtp(run.load.port, note, run.link)
    to = [f"x@{remote_domain(run.load.port, n)}" for n in range(len(run.users))]
    send(run.site, sender, to, with_attachment(subject, run.size // 2, address(sender)))


def attachment(jmap: Jmap) -> str:
    return str(jmap.find("attachment", "attachments")["attachments"][0]["blobId"])


def download(run: Run, user: int, protocol: str, link: Link | None) -> Job:
    if protocol == "HTTP":
        jmap = Jmap(run.site, user)
        return functools.partial(jmap.download, attachment(jmap), link)
    with Imap(run.site, user) as imap:
        number = imap.find("attachment")[0]
    if protocol == "POP3" and link:
        return functools.partial(retrieve, run.site, user, number, link)

    def fetch() -> None:
        with Imap(run.site, user, link) as imap:
            imap.ok("SELECT INBOX")
            imap.ok(f"FETCH {number} BODY.PEEK[]")

    return fetch


def reader(run: Run, user: int) -> Job:
    return download(run, user, ("IMAP", "HTTP", "IMAP", "HTTP", "POP3")[user % 5], run.link())


def appender(run: Run, user: int, pause: threading.Event | None = None) -> Job:
    message = with_attachment("appended", run.size)

    def append() -> None:
        with Imap(run.site, user) as imap:
            imap.append("INBOX", message, pause)
            imap.expunge("appended")

    return append


def sender(run: Run, user: int, pause: threading.Event | None = None) -> Job:
    message = with_attachment("incoming", run.size)

    def deliver() -> None:
        with Imap(run.site, user) as imap:
            uid = imap.next_uid()
            send(run.site, None, [address(user)], message, pause)
            while imap.next_uid() == uid:
                time.sleep(0.5)
            imap.expunge("incoming")

    return deliver


def stalled_uploader(run: Run, user: int) -> Job:
    if user % 3:
        return (appender, sender)[user % 3 - 1](run, user, run.over)
    jmap, half = Jmap(run.site, user), file(run.size // 2)

    def abandon() -> None:
        with jmap.begin("POST", f"/jmap/upload/{jmap.account}", run.size) as http:
            http.upload(half)
            run.over.wait()

    return abandon


def uploader(run: Run, user: int) -> Job:
    jmap = Jmap(run.site, user)
    content = file(round(25 * MB * run.scale))

    def upload() -> None:
        with_prefix = uuid.uuid4().bytes + content
        jmap.request("POST", f"/jmap/upload/{jmap.account}", with_prefix)

    return upload


def drafter(run: Run, user: int) -> Job:
    jmap = Jmap(run.site, user)
    blob = attachment(jmap)
    (drafts,) = jmap.call("Mailbox/query", filter={"role": "drafts"})["ids"]

    def save() -> None:
        earlier = jmap.call("Email/query", filter={"inMailbox": drafts})["ids"]
        draft = {
            "mailboxIds": {drafts: True},
            "keywords": {"$draft": True},
            "subject": "Draft",
            "bodyValues": {"text": {"value": uuid.uuid4().hex}},
            "textBody": [{"partId": "text", "type": "text/plain"}],
            "attachments": [{"blobId": blob, "type": "application/octet-stream", "name": "file"}],
        }
        jmap.call("Email/set", create={"draft": draft}, destroy=earlier)

    return save


def parser(run: Run, user: int) -> Job:
    jmap = Jmap(run.site, user)
    values = {"blobIds": [jmap.find("attachment")["blobId"]], "fetchTextBodyValues": True}
    return functools.partial(jmap.batch, ("Email/parse", values))


def getter(run: Run, user: int, **values: Any) -> Job:
    jmap = Jmap(run.site, user)
    return functools.partial(jmap.batch, ("Email/get", {"ids": [jmap.find("logfile")["id"]], **values}))


def lister(run: Run, user: int) -> Job:
    jmap = Jmap(run.site, user)

    def result(call: int, name: str, path: str) -> dict[str, Any]:
        return {"#ids": {"resultOf": str(call), "name": name, "path": path}}

    return functools.partial(
        jmap.batch,
        ("Email/query", {"collapseThreads": True, "limit": 50}),
        ("Email/get", result(0, "Email/query", "/ids") | {"properties": ["threadId", "subject", "from"]}),
        ("Thread/get", result(1, "Email/get", "/list/*/threadId")),
    )


def searcher(run: Run, user: int) -> Job:
    return functools.partial(Jmap(run.site, user).call, "Email/query", filter={"text": "invoice"}, limit=50)


def piecewise_reader(run: Run, user: int) -> Job:
    def fetch() -> None:
        with Imap(run.site, user) as imap:
            number, piece = imap.find("attachment")[0], 256 << 10
            for offset in range(0, run.size, piece):
                if b"BINARY[2]" not in imap.ok(f"FETCH {number} BINARY.PEEK[2]<{offset}.{piece}>"):
                    raise Refused("FETCH returned no part")

    return fetch


LOADS = {
    "relay-link": Load(30, receiver, is_slow=True, rate=UPLINK, shares_link=True, port=2601, most=1),
    "relay-slow": Load(12, receiver, is_slow=True, rate=SLOW, port=2602, most=1),
    "relay-stop": Load(30, receiver, is_slow=True, port=2603, most=1),
    "read-link": Load(40, reader, "attachment", is_slow=True, rate=OFFICE_LINK, shares_link=True),
    "read-slow": Load(40, reader, "attachment", is_slow=True, rate=SLOW),
    "read-stop": Load(40, reader, "attachment", is_slow=True),
    "write-stop": Load(20, stalled_uploader, is_slow=True),
    "drafts": Load(20, drafter, "attachment", period=20),
    "parse": Load(20, parser, "attachment"),
    "reply": Load(20, functools.partial(getter, properties=["bodyValues"], fetchTextBodyValues=True), "logfile"),
    "html": Load(20, functools.partial(getter, properties=["safeHtml"]), "logfile"),
    "uploads": Load(8, uploader, most=6),
    "thread": Load(1, lister, "thread"),
    "search": Load(1, searcher, "folders"),
    "binary": Load(1, piecewise_reader, "attachment", runs_on_peers=True),
    "append": Load(20, appender, period=20, runs_on_peers=True),
    "smtp": Load(20, sender, period=20, runs_on_peers=True),
}


def work(parent: Connection, load: Load, site: Site, users: range, scale: float) -> None:
    """Reports that it is prepared, and starts at the parent's first message. The second has the seconds to finish.

    If the first message is true, it also reports when its slow peers are in their transfers."""
    run, outcome, lock = Run(load, site, users, scale), Outcome(len(users)), threading.Lock()

    def attempt(job: Job) -> None:
        while True:
            try:
                job()
                return
            except FAILURES as error:
                with lock:
                    outcome.retries[str(error)[:160]] += 1
                time.sleep(1)

    def client(job: Job) -> None:
        done = 0
        while True:
            start = time.monotonic()
            attempt(job)
            done += 1
            with lock:
                outcome.jobs += 1
            if done == load.most or run.over.wait(start + load.period - time.monotonic()):
                break
        with lock:
            outcome.finished += 1

    jobs = [load.prepare(run, user) for user in users]
    parent.send(None)
    reports_settling = parent.recv()
    if load.port:
        relay(run)
    threads = [spawn(client, job) for job in jobs]
    parent.send(None)
    if reports_settling:
        deadline = time.monotonic() + SETTLING
        while len(run.over.peers) < len(users) and time.monotonic() < deadline:
            time.sleep(0.05)
        parent.send(None)
    patience = parent.recv()
    deadline = time.monotonic() + patience
    run.over.set()
    for thread in threads:
        thread.join(max(0, deadline - time.monotonic()))
    with lock:
        parent.send(outcome)
