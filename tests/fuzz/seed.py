"""Writes the first corpus of each fuzz target from the protocol transcripts and a few small messages.

usage: seed.py DIRECTORY
"""

import base64
import hashlib
import struct
import sys
from collections.abc import Iterator
from pathlib import Path

SERVICES = Path(__file__).resolve().parents[2] / "services"
# The control octets of src/lib.rs: chunk sizes, then default or small limits.
CONTROLS = (b"\x00\x00", b"\x32\x28")

HEADER = b"""Return-Path: <alice@example.org>
Received: by mx.example.org; Tue, 14 Nov 2023 22:13:20 +0000
From: "Alice" (home) <alice@example.org>
To: team: bob@example.org, <@relay.test:carol@example.org>;
Date: Tue, 14 Nov 2023 22:13:20 +0100
Subject: Re: [list] =?utf-8?q?caf=C3=A9?=
 =?iso-8859-1?b?6Q==?=
Message-ID: <2@example.org>
References: <1@example.org>
"""
PARTS = (
    b"\nFrom here\n>From there\n.dot\n\xe9\n",
    b"Content-Type: text/plain; charset=utf-16\nContent-Transfer-Encoding: base64\n\n//5hAA==\n",
    b"Content-Type: text/html; charset=iso-2022-jp\nContent-Transfer-Encoding: quoted-printable\n\na=3D=\nb \n",
    b"Content-Type: image/png\nContent-Disposition: attachment; filename*0*=utf-8''%C3%A9; filename*1=x\n\n\x89\n",
    b"Content-Type: message/rfc822\nContent-Transfer-Encoding: 8bit\n\nSubject: inner\nContent-Language: en\n\n\xe9\n",
)
APPENDS = (
    b"a APPEND x (\\Seen) ~{1+}\n1 UTF8 (~{1}\n2) {1}\n3\n",
    b"a UID REPLACE 1 x CATENATE (URL /x;UIDVALIDITY=1/;UID=2/;SECTION=1.MIME/;PARTIAL=0.1 TEXT {1+}\n1 URL {1}\nu)\n",
    b"a FETCH 1 (BINARY.PEEK[1.2]<0.1> BINARY.SIZE[1] PREVIEW (LAZY))\n",
)
SIEVE_REQUIRE = b"""require ["fileinto", "envelope", "encoded-character", "body", "variables", "relational", "copy",
"comparator-i;ascii-numeric", "comparator-i;unicode-casemap", "subaddress", "imap4flags", "mailbox", "special-use",
"date", "index", "regex", "duplicate", "include", "reject", "ereject", "spamtestplus", "vacation-seconds",
"editheader", "enotify", "environment", "extracttext", "foreverypart", "ihave", "imapflags", "mime"];
"""
SIEVE_RULES = (
    b'# rule:[a]\nif header :matches "subject" "*[?*] *" { fileinto :create :copy "${2}${hex:41}"; } else { stop; }',
    b'if address :index 1 :last :user :regex "to" "^([[:alpha:]]{1,9}|x)+$" { redirect "${1}@example.org"; }',
    b'if anyof (body :content ["multipart", "message"] :contains "x", body :raw "", not body "") { discard; }',
    b'if date :zone "+0100" :value "ge" :comparator "i;ascii-numeric" "received" "julian" "1" { ereject "no"; }',
    b'global "g"; set :upperfirst :length "g" "${global.g}"; addflag "g" "a b"; keep :flags "${g}"; include :once "a";',
    b'if allof (not duplicate :seconds 1K, spamtest :percent :count "eq" "0", size :over 1) { /* c */ return; }',
    b'if header :comparator "i;unicode-casemap" :matches "subject" "?*" { vacation :subject "${2}" "${0}"; }',
    b'vacation :days 1 :from "B <b@example.org>" :mime text:\nContent-Type: text/plain\n\n..\n.\n;',
    b'foreverypart :name "a" { foreverypart { extracttext :first 9 :upper "t"; addheader "X" "${t}"; break; } }',
    b'if header :mime :anychild :param ["name", "charset"] :matches "content-type" "*" { fileinto "${0}"; }',
    b'foreverypart { if anyof (exists :mime "to", header :mime :subtype "content-type" "html") { break; } }',
    b'deleteheader :index 1 :last :matches "subject" "*"; addheader :last "Subject" "\xc3\xa9 ${0}"; keep; mark;',
    b'deleteheader "to"; redirect :copy "(a) b@example.org (c)"; deleteheader "received"; addheader "A" "b";',
    b'set :encodeurl "s" "a b"; notify :importance "1" :from "B <b@c.d>" "mailto:a@b.c?cc=d@e.f&x-a=${s}&body=%0A";',
    b'if allof (valid_notify_method "mailto:", notify_method_capability "mailto:" "online" "maybe") { unmark; }',
    b'if ihave "x" { y; } elsif environment :matches "domain" "*" { error "${0}"; }',
)
DAV_RANGE = b'start="20260301T000000Z" end="20260501T000000Z"'
DAV_REQUESTS = (
    b"""<calendar-query xmlns="urn:ietf:params:xml:ns:caldav" xmlns:d="DAV:"><d:prop><calendar-data><expand %b/>
<comp name="VCALENDAR"><allprop/><comp name="VEVENT"><prop name="UID"/></comp></comp></calendar-data></d:prop><filter>
<comp-filter name="VCALENDAR"><comp-filter name="VEVENT"><time-range %b/><comp-filter name="VALARM"><time-range %b/>
</comp-filter></comp-filter></comp-filter></filter></calendar-query>"""
    % ((DAV_RANGE,) * 3),
    b"""<addressbook-query xmlns="urn:ietf:params:xml:ns:carddav"><filter test="allof"><prop-filter name="EMAIL">
<text-match match-type="ends-with" collation="i;octet">org</text-match><param-filter name="TYPE"><is-not-defined/>
</param-filter></prop-filter></filter></addressbook-query>""",
    b"""<?xml version="1.0"?><a xmlns="DAV:" xml:lang="en"><sync-token>urn:postino:sync:1-1-2-2</sync-token>
<href>https://a/b%20c</href><prop><x:y xmlns:x="z" x:k="&quot;">&#13;<![CDATA[<]]><!-- c --></x:y></prop></a>""",
)
DAV_OBJECTS = (
    b"BEGIN:VCALENDAR\nVERSION:2.0\nBEGIN:VTIMEZONE\nTZID:Z\nBEGIN:STANDARD\nDTSTART:19701025T030000\n"
    b"TZOFFSETFROM:+0200\nTZOFFSETTO:+0100\nRRULE:FREQ=YEARLY;BYMONTH=10;BYDAY=-1SU\nEND:STANDARD\nEND:VTIMEZONE\n"
    b"BEGIN:VEVENT\nUID:a\nDTSTART;TZID=Z:20260302T100000\nDURATION:PT1H\nEXDATE:20260309T090000Z\n"
    b"RRULE:FREQ=WEEKLY;INTERVAL=1;COUNT=9;BYDAY=MO,TU;BYSETPOS=1\nRDATE;VALUE=PERIOD:20260401T100000Z/P1D\n"
    b"BEGIN:VALARM\nTRIGGER:-PT5M\nREPEAT:2\nDURATION:PT1M\nEND:VALARM\nEND:VEVENT\nBEGIN:VEVENT\nUID:a\n"
    b"RECURRENCE-ID;TZID=Europe/Rome:20260316T100000\nDTSTART;VALUE=DATE:20260317\nEND:VEVENT\nEND:VCALENDAR\n",
    b'BEGIN:VCARD\nVERSION:4.0\nUID:a\nFN;X="^n;":A\\,\n b\ni.EMAIL;PREF=1:a@example.org\nBDAY:--0102\n'
    b"PHOTO:data:image/png;base64,AA==\nEND:VCARD\n",
    b"BEGIN:VCARD\nVERSION:2.1\nN;CHARSET=UTF-8;ENCODING=QUOTED-PRINTABLE:=C3=\n=A9\nTEL;HOME:1\nEND:VCARD\n",
    b"First Name,E-mail Address,Birthday\nAlice,alice@example.org,1/2/1990\n",
)
RTF = (
    rb"{\rtf1\ansicpg932\deff0{\fonttbl{\f0\fcharset128 G;}}\'93\'fa\uc2\u-10179??\par{\*\shppict{\pict\bin1 }}}}",
    rb'{\rtf1{\field{\*\fldinst HYPERLINK "a:b"}{\fldrslt c}}}',
    rb"{\rtf1\fromhtml1{\*\htmltag64 <p>}\htmlrtf a\htmlrtf0 b}",
    bytes(8) + b"LZFu" + bytes(4) + b"\x29\x00\x04 a\x0d\x61}\x0d\xb0",
    b"\x78\x9f\x3e\x22\0\0\x01"
    + struct.pack("<2H2I2H2I", 0x9003, 6, 36, 1, 0x102, 0x1009, 1, 20)
    + b"....\0\0\0\0MELA....{ab}..",
)
# S/MIME signed-data, up to the end of its content.
SIGNED_DATA = bytes.fromhex(
    "3080 06092a864886f70d010702 a080 3080 020101 3100 3080 06092a864886f70d010701 a080 2480 04020d0a 04810161 0000"
)
ATTACHMENT = base64.encodebytes(bytes(range(256)) * 2)
# A packed body with one run of two lines, and a wrong checksum.
PACKED = bytes([1, 34, 0, 0, 0, 0, 1, 0, 8, 16, 2]) + bytes(24)
# A midnight in 2025, in minutes since 1601.
DAY = 155_000 * 1440
# A zone rule, then a weekly pattern with one changed occurrence.
RECURRENCE = (
    struct.pack("<3i18H", -60, 0, -60, 0, 0, 10, 0, 5, 3, 0, 0, 0, 0, 0, 3, 0, 5, 2, 0, 0, 0)
    + struct.pack("<5H13I", 0x3004, 0x3004, 0x200B, 1, 0, 0, 1, 0, 2, 0x2021, 4, 1, 1, DAY, 1, DAY, DAY, DAY + 50400)
    + struct.pack("<4IH3I3Hc", 0x3006, 0x3009, 540, 600, 1, DAY + 600, DAY + 660, DAY + 540, 1, 2, 1, b"a")
    + struct.pack("<7I2H2I", 0, 4, 0, 0, 0, 0, 0, 1, 97, 0, 0)
)


def crlf(text: bytes) -> bytes:
    return text.replace(b"\n", b"\r\n")


def messages() -> Iterator[bytes]:
    """Messages with LF line ends."""
    for part in PARTS:
        yield HEADER + part
        for subtype in (b"mixed", b"digest", b"signed"):
            yield b"Content-Type: multipart/%b; boundary=b\n\n--b\n%b--b\n\nlast\n--b--\n" % (subtype, part)


def transcripts(pattern: str, side: bytes) -> Iterator[bytes]:
    """The lines that one side sends in each transcript."""
    for path in sorted(SERVICES.glob(pattern)):
        lines = [line[3:] + b"\r\n" for line in path.read_bytes().splitlines() if line.startswith(side)]
        if lines:
            yield b"".join(lines)


def main(corpus: Path) -> None:
    imap = list(transcripts("access/**/*.txt", b"C:")) + [crlf(command) for command in APPENDS]
    separator = b"From alice@example.org Tue Nov 14 22:13:20 2023 +0100\nX-Status: F\nX-Keywords: work\nStatus: RO\n"
    seeds = {
        "dav": [request + b"\0" + crlf(item) for request in DAV_REQUESTS for item in DAV_OBJECTS],
        # Single lines too: a short input is mutated in the right place more often.
        "imap_command": imap + [line for transcript in imap for line in transcript.splitlines(keepends=True)],
        "mbox": [(separator + message + b"\n") * 2 for message in messages()],
        "mime": [crlf(message) for message in messages()] + [SIGNED_DATA],
        "packing": [ATTACHMENT, crlf(HEADER + ATTACHMENT), ATTACHMENT.replace(b"\n", b"") * 2, PACKED],
        "pop3_command": list(transcripts("lib/pop3/tests/transcripts/*.txt", b"C:")),
        "recurrence": [RECURRENCE],
        "rtf": list(RTF),
        "sieve": [SIEVE_REQUIRE + rule + b"\0" + crlf(mail) for rule in SIEVE_RULES for mail in messages()],
        "smtp_command": list(transcripts("lib/smtp/tests/server/*.txt", b"C:")),
        "smtp_data": [crlf(message + b".\nQUIT\n") for message in messages()],
        "smtp_reply": list(transcripts("lib/smtp/tests/*/*.txt", b"S:")),
    }
    for target, inputs in seeds.items():
        if not inputs:
            sys.exit(f"no transcripts found for {target}")
        (corpus / target).mkdir(parents=True, exist_ok=True)
        for seed in (control + data for data in inputs for control in CONTROLS):
            (corpus / target / hashlib.sha1(seed).hexdigest()).write_bytes(seed)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: seed.py DIRECTORY")
    main(Path(sys.argv[1]))
