"""Prints messages with reports about example.org, as a JSON object."""

import gzip
import io
import json
import time
import zipfile
from email.message import EmailMessage
from email.policy import SMTP

DAY = 86400
TODAY = int(time.time()) // DAY * DAY


def record(address, count, dkim, spf):
    return f"""<record>
  <row><source_ip>{address}</source_ip><count>{count}</count>
    <policy_evaluated><disposition>none</disposition><dkim>{dkim}</dkim><spf>{spf}</spf></policy_evaluated>
  </row>
  <identifiers><header_from>example.org</header_from></identifiers>
  <auth_results>
    <dkim><domain>example.org</domain><selector>s1</selector><result>{dkim}</result></dkim>
    <spf><domain>example.org</domain><result>{spf}</result></spf>
  </auth_results>
</record>"""


def dmarc(reporter, records, domain="example.org", age=1):
    begin = TODAY - age * DAY
    return f"""<?xml version="1.0"?>
<feedback xmlns="urn:ietf:params:xml:ns:dmarc-2.0">
<report_metadata><org_name>{reporter}</org_name><email>reports@far.test</email><report_id>{age}</report_id>
  <date_range><begin>{begin}</begin><end>{begin + DAY - 1}</end></date_range>
</report_metadata>
<policy_published><domain>{domain}</domain><p>none</p><pct>100</pct></policy_published>
{records}</feedback>"""


def tls():
    day = time.strftime("%Y-%m-%d", time.gmtime(TODAY - DAY))
    failure = {"result-type": "certificate-expired", "receiving-ip": None, "failed-session-count": 2}
    policy = {
        "policy": {"policy-type": "sts", "policy-domain": "example.org", "mx-host": ["mail.example.org"]},
        "summary": {"total-successful-session-count": 40, "total-failure-session-count": 2},
        "failure-details": [failure],
    }
    report = {
        "organization-name": "far\x1b[2J",
        "date-range": {"start-datetime": f"{day}T00:00:00", "end-datetime": f"{day}T23:59:59Z"},
        "report-id": "1",
        "policies": [policy],
    }
    return json.dumps(report).encode()


def zipped(content):
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("report.xml", content)
    return file.getvalue()


def message(content, multipart=True):
    mail = EmailMessage(SMTP)
    mail["From"] = "reports@far.test"
    mail["Subject"] = "Report domain: example.org Submitter: far.test"
    if multipart:
        mail.set_content("A report is attached.")
    (mail.add_attachment if multipart else mail.set_content)(content, "application", "octet-stream")
    return mail.as_string()


def main():
    good = record("192.0.2.1", 5, "pass", "fail")
    first = dmarc("zip", good + record("2001:DB8:0::1", 3, "fail", "fail"))
    many = "".join(record(f"10.0.{n // 250}.{n % 250}", 1, "fail", "pass") for n in range(2000))
    stray = dmarc("gzip", good).replace("<feedback", "<xs:schema><feedback")
    messages = {
        "zip": message(zipped(first), multipart=False),
        "repeated": message(gzip.compress(first.encode())),
        "gzip": message(gzip.compress(stray.encode("utf-8-sig")) + b"\r\n"),
        "xml": message(dmarc("xml", good).encode("utf-16")),
        "old": message(zipped(dmarc("old", many, age=30))),
        "expired": message(zipped(dmarc("expired", good, age=100))),
        "foreign": message(zipped(dmarc("foreign", good, domain="other.test"))),
        "tls": message(gzip.compress(tls())),
        "tls repeated": message(tls()),
        "bomb": message(gzip.compress(b" " * (17 << 20))),
    }
    print(json.dumps(messages))


main()
