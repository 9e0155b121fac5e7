"""Reads the reports in messages, and prints their counts as a JSON object.

The arguments are the DKIM record, then the messages. Other mail is skipped.
"""

import collections
import email
import gzip
import json
import sys
from xml.etree import ElementTree

import dkim

FIELDS = (
    "row/source_ip",
    "identifiers/header_from",
    "row/policy_evaluated/disposition",
    "row/policy_evaluated/dkim",
    "row/policy_evaluated/spf",
    "auth_results/spf/domain",
    "auth_results/spf/result",
)


def read_dmarc(content):
    root = ElementTree.fromstring(content)
    policy = [root.findtext(f"policy_published/{tag}") for tag in ("domain", "p", "adkim")]
    for record in root.iter("record"):
        yield policy + [record.findtext(field) for field in FIELDS], int(record.findtext("row/count"))


def read_tls(content):
    for result in json.loads(content)["policies"]:
        policy = [result["policy"]["policy-domain"], result["policy"]["policy-type"]]
        yield [*policy, "successful"], result["summary"]["total-successful-session-count"]
        for failure in result["failure-details"]:
            yield [*policy, failure["result-type"], failure["receiving-mx-hostname"]], failure["failed-session-count"]


def main():
    counts, ids = collections.Counter(), set()
    for text in sys.argv[2:]:
        message = email.message_from_string(text)
        if not message["Subject"].startswith("Report Domain:"):
            continue
        assert dkim.verify(text.encode(), dnsfunc=lambda *_, **__: sys.argv[1].encode()), text
        assert message["Return-Path"] == "<>", text
        copy = (message["Message-ID"], message["Delivered-To"])
        assert copy not in ids, text
        ids.add(copy)
        part = message.get_payload(1)
        read = {"application/gzip": read_dmarc, "application/tlsrpt+gzip": read_tls}[part.get_content_type()]
        for row, count in read(gzip.decompress(part.get_payload(decode=True))):
            counts[" ".join(message["To"].split() + row)] += count
    print(json.dumps(+counts))


main()
