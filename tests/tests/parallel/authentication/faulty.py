"""Prints correctly signed messages whose key record, DKIM tags or ARC tags have a fault, as JSON.

Each comes with the result that the RFCs require. dkimpy must agree, except for the faults in LENIENT.
"""

import base64
import hashlib
import json
import subprocess
from collections.abc import Callable

import dkim  # type: ignore[import-not-found]

HEADER = "from:carol@reject.test\r\nsubject:first\r\n"
BODY = "Hello.\r\n"
BODY_HASH = base64.b64encode(hashlib.sha256(BODY.encode()).digest()).decode()
SIGNATURE = f"a=rsa-sha256; c=relaxed/relaxed; d=DOMAIN; s=good; h=from:subject; bh={BODY_HASH};"
PASS, MALFORMED = "dkim=pass", "dkim=permerror (malformed signature)"

# A selector, its record, and the result.
KEYS = [
    ("good", "v=DKIM1; k=rsa; p=KEY", PASS),
    ("both", "h=sha1:sha256; s=email; t=y; p=KEY", PASS),
    ("sha1", "v=DKIM1; h=sha1; p=KEY", "dkim=permerror (key not for SHA-256)"),
    ("service", "v=DKIM1; s=tlsrpt; p=KEY", "dkim=permerror (key not for email)"),
    ("revoked", "v=DKIM1; p=", "dkim=permerror (key revoked)"),
    ("twice", "v=DKIM1; p=; p=KEY", "dkim=permerror (malformed key record)"),
    ("strict", "v=DKIM1; t=s; p=KEY", PASS),
    ("short", "v=DKIM1; p=SHORT", "dkim=permerror (key damaged or too short)"),
]
# A part of the DKIM tags, its replacement, and the result.
DKIM_CHANGES = [
    ("s=good", "s=absent", "dkim=permerror (no key)"),
    ("s=good", "s=good; i=@sub.reject.test", PASS),
    ("s=good", "s=strict; i=@sub.reject.test", "dkim=fail"),
    ("v=1; ", "", MALFORMED),
    ("a=rsa-sha256; ", "", MALFORMED),
    ("v=1", "v=1; d=other.test", MALFORMED),
    ("v=1", "v=1; x=soon", MALFORMED),
    ("v=1", "v=1; x=1000", "dkim=neutral (signature expired)"),
]
# An ARC field, a part of its tags, and the replacement. Each makes the chain fail.
ARC_CHANGES = [
    *[(field, "a=rsa-sha256; ", "") for field in ("seal", "signature")],
    *[
        (field, "s=good", new)
        for field in ("seal", "signature")
        for new in ("s=good; s=good", "S=good", "s=good;", "s=good; t=soon", "s=good; t=", "s=good; _=1", "s=sha1")
    ],
    ("seal", "i=1", "i=4294967297"),
    ("seal", "cv=none", "cv=pass"),
    ("signature", "h=from:subject", "h=from:subject:arc-seal"),
    ("signature", "h=from:subject", "h=subject"),
    ("results", "i=1; list.test;", "list.test; i=1;"),
    ("results", "i=1;", "i=1"),
]
LENIENT = ("s=sha1", "s=strict; i=", "h=subject", "_=1", "list.test; i=1;", "results: i=1")


def openssl(*arguments: str, data: bytes = b"") -> bytes:
    """Returns the output of an openssl command."""
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout


def new_key(bits: int) -> tuple[object, str]:
    """Returns a private key, and its public key in base64."""
    pem = openssl("genrsa", "-traditional", str(bits))
    public = openssl("rsa", "-pubout", "-outform", "DER", data=pem)
    return dkim.crypto.parse_pem_private_key(pem), base64.b64encode(public).decode()


def signed(key: object, covered: str, field: str) -> str:
    """Adds `b=` to a field. The field and the covered fields are in canonical form."""
    digest = hashlib.sha256(f"{covered}{field} b=".encode())
    return f"{field} b={base64.b64encode(dkim.crypto.RSASSA_PKCS1_v1_5_sign(digest, key)).decode()}\r\n"


def with_dkim(key: object, old: str, new: str) -> str:
    """Returns a message whose DKIM signature has changed tags."""
    tags = f"v=1; {SIGNATURE}".replace("DOMAIN", "reject.test").replace(old, new)
    return f"{signed(key, HEADER, f'dkim-signature:{tags}')}{HEADER}\r\n{BODY}"


def with_arc(key: object, field: str, old: str, new: str) -> str:
    """Returns a message with an ARC set, one of whose fields has changed tags."""
    tags = {
        "results": "i=1; list.test; dmarc=pass header.from=reject.test",
        "signature": f"i=1; {SIGNATURE}".replace("DOMAIN", "list.test"),
        "seal": "i=1; a=rsa-sha256; cv=none; d=list.test; s=good;",
    }
    assert old in tags[field]
    tags[field] = tags[field].replace(old, new)
    covered = HEADER if "h=from" in tags["signature"] else HEADER.split("\n", 1)[1]
    results = f"arc-authentication-results:{tags['results']}\r\n"
    signature = signed(key, covered, f"arc-message-signature:{tags['signature']}")
    seal = signed(key, results + signature, f"arc-seal:{tags['seal']}")
    # The usual space after the colon, which the canonical form drops.
    return "".join(it.replace(":", ": ", 1) for it in (seal, signature, results)) + f"{HEADER}\r\n{BODY}"


def dkimpy_passes(message: str, lookup: Callable[..., bytes | None]) -> bool:
    """Returns whether dkimpy accepts the message's ARC chain, or else its DKIM signature."""
    try:
        if message.startswith("arc-"):
            return bool(dkim.arc_verify(message.encode(), dnsfunc=lookup)[0] == dkim.CV_Pass)
        return bool(dkim.verify(message.encode(), dnsfunc=lookup))
    except (dkim.DKIMException, IndexError, ValueError):
        return False


def main() -> None:
    """Prints the records and the cases."""
    (key, public), (short, short_public) = new_key(1024), new_key(768)
    records = {
        f"{selector}._domainkey.{domain}.": text.replace("SHORT", short_public).replace("=KEY", f"={public}")
        for selector, text, _ in KEYS
        for domain in ("reject.test", "list.test")
    }
    cases = [
        (f"s={name}", with_dkim(short if name == "short" else key, "s=good", f"s={name}"), result)
        for name, _, result in KEYS
    ]
    cases += [(f"{old} to {new}", with_dkim(key, old, new), result) for old, new, result in DKIM_CHANGES]
    cases += [(f"{field}: {new}", with_arc(key, field, old, new), "arc=fail") for field, old, new in ARC_CHANGES]
    cases += [
        ("an unknown tag", with_arc(key, "seal", "s=good", "s=good; future=1"), "arc=pass"),
        ("results alone", with_arc(key, "seal", "", "").split("\r\n", 2)[2], "arc=fail"),
        ("a TLS report", "TLS-Report-Domain: a.test\r\n" + with_dkim(key, "s=good", "s=service"), PASS),
    ]

    def lookup(name: bytes, timeout: int = 5) -> bytes | None:
        return records.get(name.decode(), "").encode() or None

    for name, message, result in cases[:-1]:
        passes = dkimpy_passes(message, lookup)
        assert passes == result.endswith("=pass") or (passes and any(it in name for it in LENIENT)), name
    zone = [f'{name} TXT "{text[:200]}" "{text[200:]}"' for name, text in records.items()]
    print(json.dumps({"records": zone, "cases": cases}))


if __name__ == "__main__":
    main()
