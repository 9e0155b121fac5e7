"""Office mail that is cheap to compose, and that can be composed again for a comparison."""

import base64
import functools
import itertools
import random
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from imap_workload import Workload
from year_report import KIB, MIB

# Counts of messages, by their size and number of recipients.
Mix = Mapping[tuple[int, int], int]
# As in deploy/docs/scale.md.
OFFICE: Mix = {(10 * KIB, 1): 30, (100 * KIB, 1): 9, (3 * MIB, 1): 1, (100 * KIB, 10): 1}
# Both pools have lines of this length, with CRLF.
LINE = 78
TEXT = 4 * KIB


@functools.cache
def pools() -> tuple[bytes, bytes]:
    """Text, and the Base64 of random bytes. Both are far larger than a block that the store compresses."""
    words = Workload(0)
    text = "".join(f"{words.text(20)[: LINE - 2]}\r\n" for _ in range(20_000))
    return text.encode(), base64.encodebytes(random.Random(1).randbytes(57 << 19)).replace(b"\n", b"\r\n")


def excerpt(pool: bytes, size: int, number: int) -> memoryview:
    lines = size // LINE
    first = number * 0x9E3779B97F4A7C15 % (1 << 64) % (len(pool) // LINE - lines)
    return memoryview(pool)[first * LINE : (first + lines) * LINE]


@dataclass(frozen=True)
class Message:
    number: int
    # Exact to within a line.
    size: int
    accounts: tuple[int, ...]

    def word(self) -> str:
        """A word of the text that no other message has."""
        return f"case{self.number:08}"

    def content(self) -> bytes:
        """No line needs dot-stuffing."""
        text, encoded = pools()
        head = (
            f"From: <p{self.number % 300}@sender.test>\r\nTo: <u{self.accounts[0]}@peer.test>\r\n"
            f"Subject: Report {self.number}\r\nDate: Tue, 24 Nov 2026 12:00:00 +0000\r\n"
            f"Message-ID: <{self.number}@sender.test>\r\nMIME-Version: 1.0\r\n"
            'Content-Type: multipart/mixed; boundary="=_part"\r\n\r\n'
            f"--=_part\r\nContent-Type: text/plain; charset=utf-8\r\n\r\nAbout {self.word()}:\r\n"
        )
        attachment = (
            "--=_part\r\nContent-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n"
            f'Content-Disposition: attachment; filename="{self.number}.bin"\r\n\r\n'
        )
        start = head.encode() + excerpt(text, TEXT, self.number) + attachment.encode()
        return b"".join((start, excerpt(encoded, self.size - len(start), self.number), b"--=_part--\r\n"))


class Source:
    """Seeded messages for random accounts."""

    def __init__(self, accounts: int) -> None:
        self.accounts, self.random, self.numbers = range(accounts), random.Random(1), itertools.count()
        pools()

    def stream(self, mix: Mix) -> Iterator[Message]:
        kinds = [kind for kind, count in mix.items() for _ in range(count)]
        while True:
            self.random.shuffle(kinds)
            for size, recipients in kinds:
                yield Message(next(self.numbers), size, tuple(self.random.sample(self.accounts, recipients)))

    def take(self, mix: Mix, total_size: int) -> list[Message]:
        mean = sum(size * count for (size, _), count in mix.items()) / sum(mix.values())
        return list(itertools.islice(self.stream(mix), round(total_size / mean)))
