"""Signs seeded messages with dkimpy, and prints them as JSON with the DNS records of their keys."""

import base64
import itertools
import json
import random
import subprocess

import dkim
import nacl.signing

FORMS = (b"simple", b"relaxed")
SIGNED = [b"from", b"to", b"subject", b"x-twice", b"x-twice", b"x-absent"]
WORDS = ("word", ".", " ", "\t", "  ", "=", "é", "--")
ENDINGS = ("", "\r\n", "\r\n\r\n\r\n", " \r\n", "\t \r\n \r\n\r\n")


def openssl(*arguments: str, data: bytes = b"") -> bytes:
    """Returns the output of an openssl command."""
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout


def key_record(name: str, kind: str, public: bytes) -> str:
    """Returns a DKIM key record as a zone line."""
    text = f"v=DKIM1; k={kind}; p={base64.b64encode(public).decode()}"
    return f"{name}. TXT " + " ".join(f'"{text[at : at + 200]}"' for at in range(0, len(text), 200))


def generate(rng: random.Random, lines: int) -> bytes:
    """Returns a message with the whitespace that the canonicalizations treat differently."""

    def text() -> str:
        return "".join(rng.choices(WORDS, k=rng.randrange(30)))

    header = (
        "From: Carol\r\n <carol@reject.test>\r\nTO:\talice@example.org \r\n"
        f"Subject: first{text()}\r\n\tfolded{text()}\r\nX-Twice: {text()}\r\nx-twice:\r\n"
    )
    body = "".join(f"{text()}\r\n" for _ in range(lines)) + rng.choice(ENDINGS)
    return f"{header}\r\n{body}".encode()


def seal(message: bytes, key: bytes, domain: bytes, results: bytes) -> bytes:
    """Adds an ARC set, as a forwarder that saw these results."""
    message = b"Authentication-Results: " + domain + b"; " + results + b"\r\n" + message
    fields = dkim.arc_sign(message, b"rsa", domain, key, domain, include_headers=[b"from", b"subject"])
    assert len(fields) == len(dkim.ARC.ARC_HEADERS)
    return b"".join(fields) + message


def main() -> None:
    """Prints the records and the messages."""
    rng = random.Random(20)
    rsa = openssl("genrsa", "-traditional", "2048")
    public = openssl("rsa", "-pubout", "-outform", "DER", data=rsa)
    edwards = nacl.signing.SigningKey(rng.randbytes(32))
    keys = {b"rsa": rsa, b"ed25519": base64.b64encode(bytes(edwards))}
    records = [key_record(f"rsa._domainkey.{name}.test", "rsa", public) for name in ("reject", "list", "other")]
    records.append(key_record("ed25519._domainkey.reject.test", "ed25519", bytes(edwards.verify_key)))

    def sign(message: bytes, kind: bytes = b"rsa", domain: bytes = b"reject.test", **options: object) -> bytes:
        options = {"signature_algorithm": kind + b"-sha256", "include_headers": SIGNED, **options}
        return bytes(dkim.sign(message, kind, domain, keys[kind], **options)) + message

    generated = [
        sign(generate(rng, lines), kind, canonicalize=(header, body)).decode()
        for kind, header, body, lines in itertools.product(keys, FORMS, FORMS, (0, 1, 2, 7, 40))
    ]
    # Large enough to stream to the store.
    generated += [sign(generate(rng, 12_000), canonicalize=(form, form)).decode() for form in FORMS]
    plain = b"From: carol@reject.test\r\nSubject: first\r\n\r\nHello.\r\n"
    passed = b"dmarc=pass header.from=reject.test"
    named = {
        "signed": sign(plain),
        "length": sign(plain, length=True),
        "sha1": sign(plain, signature_algorithm=b"rsa-sha1"),
        "unaligned": sign(plain, domain=b"other.test"),
        "sealed": seal(plain, rsa, b"list.test", passed),
        "sealed twice": seal(seal(plain, rsa, b"list.test", passed), rsa, b"other.test", b"arc=pass; " + passed),
        "sealed by other": seal(plain, rsa, b"other.test", passed),
        "sealed forgery": seal(plain, rsa, b"list.test", b"dmarc=fail header.from=reject.test"),
    }
    texts = {name: message.decode() for name, message in named.items()}
    print(json.dumps({"records": records, "generated": generated, "named": texts}))


if __name__ == "__main__":
    main()
