"""Sends letters to a Postino and prints a line "NAME TRACE-ID SPANS" for each, once Jaeger has its trace.

usage: letters.py PORTS.JSON JAEGER-URL SLOW-SITE-PORT
"""
import json
import os
import smtplib
import sys
import urllib.error
import urllib.parse
import urllib.request
from collections import defaultdict
from datetime import UTC, datetime, timedelta
from typing import Any

import slow_site
from processes import until

ALICE, BOB, PASSWORD = "alice@example.org", "bob@example.org", "postino-dev"


def ports(path):
    if os.path.exists(path):
        with open(path) as file:
            return json.load(file)
    return None


def connect(address):
    host, port = address.rsplit(":", 1)
    return smtplib.SMTP(host, int(port), timeout=30)


def submit(address, recipient):
    """Sends a letter as Alice and gives its queue-id."""
    with connect(address) as client:
        client.login(ALICE, PASSWORD)
        client.mail(ALICE)
        client.rcpt(recipient)
        _, said = client.data(f"From: {ALICE}\r\nTo: {recipient}\r\nSubject: Jaeger\r\n\r\nHello\r\n")
    return said.decode().split("queued as ")[1].split()[0]


def refuse(address):
    with connect(address) as client:
        client.ehlo("client.test")
        client.mail("x@stranger.test")
        code, _ = client.rcpt("nobody@example.org")
        assert code == 550, code


def get(url):
    with urllib.request.urlopen(url, timeout=30) as answer:
        return json.load(answer)


def is_up(jaeger):
    try:
        return get(f"{jaeger}/api/v3/services") is not None
    except OSError:
        return False


def search(jaeger: str, service: str) -> dict[str, list[dict[str, Any]]]:
    """The OTLP spans of a service's recent traces, by trace id."""
    now, hour = datetime.now(UTC), timedelta(hours=1)
    query = {
        "query.service_name": service,
        "query.start_time_min": (now - hour).isoformat(),
        "query.start_time_max": (now + hour).isoformat(),
        "query.num_traces": 1000,
    }
    try:
        found = get(f"{jaeger}/api/v3/traces?{urllib.parse.urlencode(query)}")
    except urllib.error.HTTPError as error:
        if error.code == 404:
            return {}
        raise
    traces = defaultdict(list)
    for resource in found["result"]["resourceSpans"]:
        for scope in resource["scopeSpans"]:
            for span in scope["spans"]:
                traces[span["traceId"]].append(span)
    return traces


def find(jaeger: str, service: str, tag: str, value: str, count: int) -> tuple[str, int] | None:
    """The id and size of a trace with a tag, once it has this many spans and all their parents."""
    # The release that build.sh builds ignores query.attributes.
    attribute = {"key": tag, "value": {"stringValue": value}}
    for trace, spans in search(jaeger, service).items():
        ids = {span["spanId"] for span in spans}
        parents = {span["parentSpanId"] for span in spans if span.get("parentSpanId")}
        parents |= {link["spanId"] for span in spans for link in span.get("links", []) if link["traceId"] == trace}
        if len(ids) >= count and parents <= ids and any(attribute in span.get("attributes", []) for span in spans):
            return trace, len(ids)
    return None


def main():
    path, jaeger, slow_port = sys.argv[1:]
    slow_site.start(int(slow_port))
    known = until("ports.json", lambda: ports(path))
    until("Jaeger answers", lambda: is_up(jaeger))
    # The site takes one connection, so the second message waits for the first.
    submit(known["submission"], "dave@example.net")
    wanted = [
        ("late", "postino-ingress", "mail.queue_id", submit(known["submission"], "carol@example.net"), 18),
        ("delivered", "postino-ingress", "mail.queue_id", submit(known["submission"], BOB), 4),
        # Two attempts.
        ("deferred", "postino-ingress", "mail.queue_id", submit(known["submission"], "x@late.test"), 18),
        ("bounced", "postino-ingress", "mail.queue_id", submit(known["submission"], "x@refused.test"), 8),
    ]
    refuse(known["smtp"])
    wanted.append(("refused", "postino-ingress", "mail.sender_domain", "stranger.test", 2))
    wanted.append(("notification", "postino-queue", "mail.recipient_domain", "example.org", 1))
    for name, *what in wanted:
        print(name, *until(f"the trace of what was {name}", lambda: find(jaeger, *what)))


if __name__ == "__main__":
    main()
