#!/usr/bin/env python3
"""Imports each PST and MSG file of a directory into `postino dev`, twice, and checks the result.

A PST file is compared with the output of pffexport (Debian's pff-tools): folders, counts, subjects, arrival
times, read states, text bodies, the bytes of attachments, events' starts, and contacts' addresses and numbers.
pffexport reads no MSG files, so each of those must only give one item. No second import may add anything.
"""

import argparse
import email
import email.policy
import hashlib
import json
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

LISTENERS = "smtp submission submissions imap imaps pop3 pop3s managesieve account web http admin".split()
# pffexport makes a directory for each item, and names it after the item's class.
ITEM = re.compile(r"(Message|Meeting|Note|Appointment|Task|Contact|DistributionList)\d{5}")
EVENTS, CARDS = ("Appointment", "Task"), ("Contact", "DistributionList")


@dataclass
class Mail:
    """What both programs know of a message."""

    folder: str
    subject: str
    arrival: int | None
    is_read: bool
    body: str
    attachments: Counter[str] = field(default_factory=Counter)

    def covers(self, theirs: Mail) -> bool:
        """Whether this imported message has everything that pffexport found."""
        return (
            (self.folder, self.subject, self.is_read) == (theirs.folder, theirs.subject, theirs.is_read)
            and theirs.arrival in (None, self.arrival)
            and theirs.body in ("", self.body)
            and theirs.attachments <= self.attachments
        )


def words(text: str) -> str:
    """Makes all white space alike."""
    return " ".join(text.replace("\0", "").split())


def stated(item: Path, name: str) -> str:
    """Returns a field of one of pffexport's items."""
    for file in sorted(item.glob("*.txt")):
        is_fields = file.name not in ("Message.txt", "InternetHeaders.txt")
        if is_fields and (found := re.search(rf"^{name}:\t+(.*)", file.read_text(errors="replace"), re.M)):
            return words(found[1])
    return ""


def stated_time(item: Path, name: str) -> int | None:
    """Returns a time of one of pffexport's items, in Unix seconds."""
    text = stated(item, name).split(".")[0]
    return int(datetime.strptime(text, "%b %d, %Y %H:%M:%S").replace(tzinfo=UTC).timestamp()) if text else None


def event_faults(item: Path, calendars: str) -> list[str]:
    """Looks for the subject of an event or task, and for the starts of an event and its changed occurrences."""
    faults = [] if f"SUMMARY:{stated(item, 'Subject')}" in calendars else ["its subject"]
    starts = set[int]()
    for zone, time_of_day in re.findall(r"^DTSTART(?:;TZID=(\w+/[^:]+))?:(\d{8}T\d{6})", calendars, re.M):
        starts.add(int(datetime.fromisoformat(time_of_day).replace(tzinfo=ZoneInfo(zone or "UTC")).timestamp()))
    # An all-day event starts at midnight in a zone that neither output names.
    days = [datetime.fromisoformat(f"{it}T00Z") for it in re.findall(r"^DTSTART;VALUE=DATE:(\d{8})", calendars, re.M)]
    for event in sorted(item.glob("**/Appointment.txt")):
        start = stated_time(event.parent, "Start time")
        if start and start not in starts and all(abs(day.timestamp() - start) > 14 * 3600 for day in days):
            faults.append(f"the start {stated(event.parent, 'Start time')}")
    return faults


def card_faults(item: Path, cards: str) -> list[str]:
    """Looks for a contact's SMTP addresses and phone numbers."""
    text = "".join(file.read_text(errors="replace") for file in item.glob("Contact.txt"))
    values = re.findall(r"^(?:Email address|[\w ]+ (?:phone|fax) number)(?: \d)?:\t+([^/\s].*)", text, re.M)
    return [value for value in values if f":{value.strip()}\n" not in cards]


def their_mail(item: Path, folder: str) -> Mail:
    """Reads a message that pffexport wrote. The files of attached messages count as its own."""
    body = item / "Message.txt"
    files = [path for path in item.glob("**/Attachments/*") if path.is_file()]
    return Mail(
        folder,
        stated(item, "Subject"),
        stated_time(item, "Delivery time"),
        bool(int(stated(item, "Flags").partition(" ")[0] or "0", 16) & 1),
        words(body.read_text(errors="replace")) if body.exists() else "",
        Counter(hashlib.sha256(path.read_bytes()).hexdigest() for path in files),
    )


def our_mail(file: Path, folder: str) -> Mail:
    """Reads a message of an exported Maildir."""
    message: Any = email.message_from_bytes(file.read_bytes(), policy=email.policy.default)
    body = message.get_body(("plain",))
    parts = [part.get_payload(decode=True) for part in message.walk() if not part.is_multipart()]
    return Mail(
        folder,
        words(message["Subject"] or ""),
        int(file.stat().st_mtime),
        "S" in file.name.rpartition(":2,")[2],
        words(body.get_content()) if body else "",
        Counter(hashlib.sha256(part).hexdigest() for part in parts),
    )


class Account:
    """A new account, and the commands on it."""

    def __init__(self, postino: list[str], address: str, scratch: Path) -> None:
        self.postino, self.address, self.scratch = postino, address, scratch
        scratch.mkdir()
        self.run("account", "add", address, "--password-stdin")

    def run(self, *arguments: str | Path, check: bool = True) -> Any:
        """Runs a command, and returns its JSON."""
        command = [self.postino[0], *map(str, arguments), *self.postino[1:], "--json"]
        done = subprocess.run(command, input="outlook-suite-password\n", capture_output=True, text=True, check=False)
        if check and done.returncode != 0:
            sys.exit(f"error: {' '.join(command)}: {done.stdout}{done.stderr}")
        return json.loads(done.stdout)

    def mail(self) -> list[Mail]:
        """Exports the messages. Each names the last level of its mailbox."""
        self.run("export", self.address, top := self.scratch / "mail")
        found = []
        for file in top.glob("**/cur/*"):
            name = "INBOX" if file.parents[1] == top else file.parents[1].name.rsplit(".", 1)[1]
            found.append(our_mail(file, name.replace("&", "+").replace(",", "/").encode().decode("utf-7")))
        return found

    def objects(self, kind: str) -> str:
        """Exports all calendars or address books, as unfolded text."""
        self.run(kind, "export", self.address, top := self.scratch / kind)
        return re.sub(r"\n[ \t]|\\(?=[,;])", "", "".join(file.read_text() for file in top.iterdir()))


def added(summary: Any) -> Counter[str]:
    """Counts the new items of an import by their kind."""
    counts = Counter({"mail": summary.get("messages", 0)})
    for collection in summary.get("collections", []):
        counts[collection["kind"]] += collection["added"] + collection["updated"]
    return +counts


def compare(account: Account, file: Path, counts: Counter[str]) -> list[str]:
    """Returns the differences from pffexport's reading of a PST file."""
    target = account.scratch / "pff"
    done = subprocess.run(["pffexport", "-q", "-f", "all", "-t", target, file], check=False, capture_output=True)
    if done.returncode != 0:
        return [f"pffexport cannot read it: {words(done.stderr.decode(errors='replace'))}"]
    root, faults, expected = target.with_suffix(".export"), [], Counter[str]()
    ours, calendars, cards = account.mail(), account.objects("calendar"), account.objects("contacts")
    for item in sorted(root.glob("**/*")):
        levels = item.relative_to(root).parts
        if not (match := ITEM.fullmatch(item.name)) or "Attachments" in levels or "Freebusy Data" in levels:
            continue
        expected["calendar" if match[1] in EVENTS else "address_book" if match[1] in CARDS else "mail"] += 1
        if match[1] in EVENTS + CARDS:
            missing = event_faults(item, calendars) if match[1] in EVENTS else card_faults(item, cards)
            faults += [f"{item.relative_to(root)} lacks {it}" for it in missing]
        else:
            # The top folder's messages go to INBOX, and so do the inbox's, whatever its name.
            folders = [item.parent.name] + ["INBOX"] * (len(levels) <= 3)
            theirs = [their_mail(item, folder) for folder in folders]
            if same := next((mail for wanted in theirs for mail in ours if mail.covers(wanted)), None):
                ours.remove(same)
            else:
                faults.append(f"no message like {theirs[0]}")
    if counts != expected:
        faults.append(f"imported {dict(counts)}, but pffexport has {dict(expected)}")
    return faults


def check(account: Account, file: Path) -> list[str]:
    """Imports a file twice, and returns the faults."""
    first, second = (account.run("import", account.address, file, check=False) for _ in range(2))
    faults = [f"{first['error']}: {first.get('skipped')} {first.get('collections')}"] if "error" in first else []
    if added(second):
        faults.append(f"the second run added {dict(added(second))}")
    if file.suffix.lower() == ".msg":
        return faults + ([] if added(first).total() == 1 else [f"imported {dict(added(first))}"])
    if not shutil.which("pffexport"):
        return [*faults, f"imported {dict(added(first))}, but cannot compare: pffexport is not installed"]
    return faults + compare(account, file, added(first))


def run(postino: list[str], suite: Path, scratch: Path) -> bool:
    """Checks every file, prints the faults and a summary, and returns whether there were none."""
    files = sorted(file for file in suite.iterdir() if file.suffix.lower() in (".pst", ".msg"))
    failed = 0
    for number, file in enumerate(files):
        faults = check(Account(postino, f"outlook{number}@example.org", scratch / str(number)), file)
        failed += bool(faults)
        for fault in faults:
            print(f"FAILED {file.name}: {fault}")
    print(f"{len(files) - failed} passed, {failed} failed")
    return bool(files) and failed == 0


def main() -> None:
    """Starts the server and runs the suite."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("postino", help="the binary")
    parser.add_argument("suite", type=Path, help="a directory of .pst and .msg files")
    arguments = parser.parse_args()
    with socket.socket(type=socket.SOCK_DGRAM) as dns, tempfile.TemporaryDirectory() as directory:
        # An import needs no DNS, so this socket never answers.
        dns.bind(("127.0.0.1", 0))
        data, log = Path(directory, "data"), Path(directory, "log")
        command = [arguments.postino, "dev", f"--data={data}", f"--dns=127.0.0.1:{dns.getsockname()[1]}"]
        command += [f"--{listener}=127.0.0.1:0" for listener in LISTENERS]
        with log.open("wb") as output, subprocess.Popen(command, stdout=output, stderr=output) as postino:
            try:
                deadline = time.monotonic() + 120
                while "Postino is ready" not in log.read_text():
                    if postino.poll() is not None or time.monotonic() > deadline:
                        sys.exit(f"error: Postino did not start:\n{log.read_text()}")
                    time.sleep(0.1)
                sys.exit(0 if run([arguments.postino, f"--data={data}"], arguments.suite, Path(directory)) else 1)
            finally:
                postino.kill()


if __name__ == "__main__":
    main()
