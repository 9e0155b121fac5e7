"""Uses Thunderbird as a user does while every role restarts, and checks what the server then has."""

import base64
import random
import re
import shutil
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from urllib.parse import unquote

from client import Thunderbird
from lab import Lab
from rollout import Rollout
from service import ALICE, BOB, CAROL, PASSWORD, Service, calendar

SUBJECTS = [f"Report {number}" for number in range(120)]
# Several, because a copy sometimes survives an early BYE.
COPIES = ["North", "South", "West"]
MEETING = f"""BEGIN:VCALENDAR
VERSION:2.0
PRODID:-//Postino//Tests//EN
BEGIN:VEVENT
UID:review
DTSTAMP:20260101T000000Z
DTSTART:20910101T100000Z
DTEND:20910101T110000Z
SUMMARY:Review
ORGANIZER:mailto:{ALICE}
ATTENDEE;PARTSTAT=NEEDS-ACTION;RSVP=TRUE:mailto:{BOB}
END:VEVENT
END:VCALENDAR
""".replace("\n", "\r\n")
# The random bytes in a message. Compression cannot make a transfer smaller than these.
ENTROPY = 6000


def message(subject: str) -> str:
    head = f"From: {ALICE}\nSubject: {subject}\nMessage-ID: <{subject.replace(' ', '.')}@example.net>\n"
    body = base64.encodebytes(random.Random(subject).randbytes(ENTROPY)).decode()
    return f"{head}Date: Thu, 1 Jan 2026 12:00:00 +0000\n\n{body}".replace("\n", "\r\n")


def expect(what: str, read: Callable[[], list[str]], wanted: list[str]) -> None:
    """Waits until `read` gives exactly these items, in any order."""
    deadline = time.monotonic() + 60
    while (found := Counter(read())) != Counter(wanted):
        if time.monotonic() > deadline:
            missing, extra = list(Counter(wanted) - found), list(found - Counter(wanted))
            raise SystemExit(f"{what}: {len(missing)} missing {missing[:3]}, {len(extra)} extra {extra[:3]}")
        time.sleep(1)


class Steps:
    """Bob has IMAP and a calendar in Thunderbird, and Carol has POP3. Alice uses another client."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.service = lab, Service(lab)
        self.rollout, self.client = Rollout(self.service.balancer), Thunderbird(lab)

    def expect_mail(self, user: str, pattern: str, subjects: list[str]) -> None:
        expect(f"{pattern} of {user}", lambda: self.service.subjects(user, pattern), subjects)

    def expect_answer(self, user: str, answer: str) -> None:
        pattern = f"PARTSTAT=([A-Z-]+).*:mailto:{BOB}"
        expect(f"the calendar of {user}", lambda: re.findall(pattern, self.service.dav(user, "GET")), [answer])

    def set_up(self) -> None:
        self.client.do("trust", self.service.ca_base64)
        calendars = self.client.do("setUp", "imap", BOB, PASSWORD)
        if [unquote(url) for url in calendars] != [calendar(BOB)]:
            raise SystemExit(f"Thunderbird has found the calendars {calendars}")
        self.client.do("setUp", "pop3", CAROL, PASSWORD)

    def sending(self) -> None:
        file = self.lab.directory / "scan.bin"
        size = file.write_bytes(random.Random(0).randbytes(3 << 20))
        with self.rollout.interrupting("submissions", "upload", size):
            self.client.do("send", ALICE, "First", file.as_uri())
        # Thunderbird has idle connections now.
        self.rollout.roll("ingress", "access")
        self.client.do("send", ALICE, "Second", file.as_uri())
        self.expect_mail(ALICE, "INBOX", ["First", "Second"])
        self.expect_mail(BOB, "Sent", ["First", "Second"])

    def archiving(self) -> None:
        self.service.append(BOB, [message("Receipt")])
        self.client.do("archive", "Receipt")
        self.expect_mail(BOB, "Archive*", ["Receipt"])
        self.expect_mail(BOB, "INBOX", [])

    def invitation(self) -> None:
        self.service.dav(ALICE, "PUT", "review.ics", MEETING)
        self.expect_answer(BOB, "NEEDS-ACTION")
        self.client.do("acceptUnsynced", "Review", "review")
        self.expect_answer(BOB, "ACCEPTED")
        self.expect_answer(ALICE, "ACCEPTED")

    def pop3_download(self) -> None:
        self.service.append(CAROL, list(map(message, SUBJECTS)))
        with self.rollout.interrupting("pop3s", "download", ENTROPY * len(SUBJECTS)):
            self.client.do("download")
        self.expect_mail(CAROL, "INBOX", [])
        expect("the local inbox", lambda: self.client.do("download"), SUBJECTS)

    def imap_copy(self) -> None:
        for mailbox in COPIES:
            with self.rollout.interrupting("imaps", "upload", ENTROPY * len(SUBJECTS)):
                self.client.do("upload", mailbox, list(map(message, SUBJECTS)))
            self.expect_mail(BOB, mailbox, SUBJECTS)

    def afterwards(self) -> None:
        """Finds late dialogs and late duplicates."""
        self.service.append(BOB, [message("Goodbye")])
        self.client.do("open", "Goodbye")
        self.expect_mail(ALICE, "*", ["First", "Second", "Accepted: Review"])
        single = ["First", "Second", "Receipt", "Invitation: Review", "Goodbye"]
        self.expect_mail(BOB, "*", single + SUBJECTS * len(COPIES))


def passes(step: Callable[[], None]) -> bool:
    name = step.__name__.replace("_", " ")
    try:
        step()
    except SystemExit as failure:
        print(f"FAIL  {name}: {failure}", flush=True)
        return False
    print(f"ok    {name}", flush=True)
    return True


def check(steps: Steps) -> bool:
    # The steps restart ingress and access themselves, at the worst moments.
    with steps.rollout.rolling("store", "routing", "queue"):
        if not passes(steps.set_up):
            return False
        work = steps.sending, steps.archiving, steps.invitation, steps.pop3_download, steps.imap_copy
        results = [passes(step) for step in work]
    print(f"      {len(steps.rollout.restarted)} restarts of {len(set(steps.rollout.restarted))} processes")
    return all(results) and passes(steps.afterwards)


def main() -> None:
    with Lab(Path(sys.argv[1]).resolve().parent) as lab:
        steps = Steps(lab)
        if not check(steps):
            kept = Path(tempfile.mkdtemp(prefix="postino-thunderbird-"))
            shutil.copy(lab.directory / "thunderbird.log", kept)
            for log in lab.directory.glob("cluster/*/log"):
                shutil.copy(log, kept / f"{log.parent.name}.log")
            (kept / "window.png").write_bytes(steps.client.screenshot())
            raise SystemExit(f"the logs and a screenshot are in {kept}")


if __name__ == "__main__":
    main()
