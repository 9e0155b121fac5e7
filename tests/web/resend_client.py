"""Uses Resend's Python SDK against Postino. RESEND_API_URL and RESEND_API_KEY are in the environment.

send FROM TO       sends, repeats, batches, schedules and cancels; prints the id of the first message
verify JSON        prints the type of a webhook request with `payload`, `headers` and `webhookSecret`
"""

import datetime
import json
import sys

import resend
from resend.exceptions import ResendError


def in_hours(hours: int) -> str:
    return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=hours)).isoformat(timespec="seconds")


def refusal(email: dict, key: str) -> tuple[int, str]:
    try:
        resend.Emails.send(email, {"idempotency_key": key})
    except ResendError as error:
        return int(error.code), error.error_type
    raise AssertionError(f"accepted: {email}")


def send(sender: str, to: str) -> None:
    plain = {"from": f"Shop <{sender}>", "to": [to], "subject": "Python", "html": "<p>Ciao</p>"}
    files = [{"filename": "bytes.bin", "content": list(range(256))}]
    email = {**plain, "attachments": files, "tags": [{"name": "sdk", "value": "python"}]}
    sent = resend.Emails.send(email, {"idempotency_key": "first"})["id"]
    assert resend.Emails.send(email, {"idempotency_key": "first"})["id"] == sent
    assert refusal(plain, "first") == (409, "invalid_idempotent_request")
    assert refusal({**plain, "topic_id": "a"}, "second") == (422, "validation_error")
    shown = resend.Emails.get(sent)
    assert (shown["subject"], shown["to"]) == ("Python", [to]), shown

    batch = resend.Batch.send([{**plain, "subject": f"Batch {n}"} for n in range(2)])["data"]
    assert [resend.Emails.get(item["id"])["subject"] for item in batch] == ["Batch 0", "Batch 1"]

    later = resend.Emails.send({**plain, "scheduled_at": "in 1 hour"})["id"]
    assert resend.Emails.get(later)["last_event"] == "scheduled"
    time = in_hours(2)
    assert resend.Emails.update({"id": later, "scheduled_at": time})["id"] == later
    assert resend.Emails.get(later)["scheduled_at"][:19] == time[:19]
    assert resend.Emails.cancel(later)["id"] == later
    assert resend.Emails.get(later)["last_event"] == "canceled"
    print(sent)


def verify(request: str) -> None:
    given = json.loads(request)
    options = {"payload": given["payload"], "headers": given["headers"], "webhook_secret": given["webhookSecret"]}
    print(resend.Webhooks.verify(options)["type"])


if __name__ == "__main__":
    {"send": send, "verify": verify}[sys.argv[1]](*sys.argv[2:])
