"""Checks a Web Push request as a push service and a browser do, and prints its plaintext.

The argument is JSON: the request's `authorization` and `body`, the service's `origin`, the `server` key that the
subscription is bound to, and the browser's `private` key and `auth` secret. Binary values are in base64url.
"""

import base64
import json
import re
import sys
import time

import http_ece
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, utils

DAY = 86400


def decode(text: str) -> bytes:
    """Decodes base64url without padding."""
    return base64.urlsafe_b64decode(text + "==")


def check_vapid(authorization: str, origin: str, server: str) -> None:
    """Raises unless the field is valid by RFC 8292."""
    match = re.fullmatch(r"vapid t=([\w-]+)\.([\w-]+)\.([\w-]+), k=([\w-]+)", authorization)
    assert match, authorization
    header, payload, signature, key = match.groups()
    assert key == server
    raw = decode(signature)
    der = utils.encode_dss_signature(int.from_bytes(raw[:32], "big"), int.from_bytes(raw[32:], "big"))
    public = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), decode(key))
    public.verify(der, f"{header}.{payload}".encode(), ec.ECDSA(hashes.SHA256()))
    claims = json.loads(decode(payload))
    assert json.loads(decode(header))["alg"] == "ES256"
    assert claims["aud"] == origin, claims
    assert claims["sub"].startswith("mailto:"), claims
    assert 0 < claims["exp"] - time.time() <= DAY, claims


def main() -> None:
    """Prints the plaintext."""
    given = json.loads(sys.argv[1])
    check_vapid(given["authorization"], given["origin"], given["server"])
    private = ec.derive_private_key(int.from_bytes(decode(given["private"]), "big"), ec.SECP256R1())
    print(http_ece.decrypt(decode(given["body"]), private_key=private, auth_secret=decode(given["auth"])).decode())


if __name__ == "__main__":
    main()
