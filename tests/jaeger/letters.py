"""Sends letters to a Postino and prints a line "NAME TRACE-ID SPANS" for each, once Jaeger has its trace.

usage: letters.py PORTS.JSON JAEGER-URL
"""
import json
import os
import smtplib
import sys
import urllib.parse
import urllib.request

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
        return get(f"{jaeger}/api/services")
    except OSError:
        return None


def find(jaeger, service, tag, value, spans):
    """The trace that Jaeger's search finds by a tag, once it has this many spans and all their parents."""
    query = urllib.parse.urlencode({"service": service, "tags": json.dumps({tag: value}), "limit": 100})
    for trace in get(f"{jaeger}/api/traces?{query}")["data"]:
        ids = {span["spanID"] for span in trace["spans"]}
        references = [one for span in trace["spans"] for one in span["references"]]
        if len(ids) >= spans and all(one["spanID"] in ids for one in references if one["traceID"] == trace["traceID"]):
            return trace["traceID"], len(ids)
    return None


def main():
    path, jaeger = sys.argv[1:]
    known = until("ports.json", lambda: ports(path))
    until("Jaeger answers", lambda: is_up(jaeger))
    wanted = [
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
