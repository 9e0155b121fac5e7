"""Uses django-anymail's Resend backend against Postino. RESEND_API_URL and RESEND_API_KEY are in the environment.

send FROM TO...    sends one message to the first address, and a batch to the others; prints the ids by address
track JSON         posts webhook requests, each with `payload`, `headers` and `webhookSecret`, to Anymail's view;
                   prints the events of its tracking signal
"""

import json
import os
import sys

import django
from anymail.message import AnymailMessage
from anymail.signals import AnymailTrackingEvent, tracking
from django.conf import settings
from django.test import Client

# Longer than a header line.
METADATA = {"order": 17, "customer": "Zoë", "items": [f"item {number}" for number in range(150)]}


def set_up(**anymail: str) -> None:
    settings.configure(
        ALLOWED_HOSTS=["testserver"],
        ANYMAIL={name: os.environ[name] for name in ("RESEND_API_URL", "RESEND_API_KEY")} | anymail,
        MAILERS={"default": {"BACKEND": "anymail.backends.resend.EmailBackend"}},
        ROOT_URLCONF="anymail.urls",
    )
    django.setup()


def send(sender: str, first: str, *others: str) -> None:
    set_up()
    common = {"subject": "Django", "body": "Grazie", "from_email": f'"Caffè, Inc." <{sender}>', "tags": ["receipt"]}
    single = AnymailMessage(to=[first], reply_to=[sender], metadata=METADATA, **common)
    logo = single.attach_inline_image(b"logo", subtype="png")
    single.attach_alternative(f'<p>Grazie <img src="cid:{logo}"></p>', "text/html")
    single.attach("bytes.bin", bytes(range(256)), "application/octet-stream")
    batch = AnymailMessage(to=others, merge_metadata={to: {"to": to} for to in others}, **common)
    ids = {}
    for message in (single, batch):
        message.send()
        ids |= {to: status.message_id for to, status in message.anymail_status.recipients.items()}
    print(json.dumps({"ids": ids, "metadata": METADATA}))


def track(requests: str) -> None:
    given = json.loads(requests)
    set_up(RESEND_SIGNING_SECRET=given[0]["webhookSecret"])
    events = []

    def receive(event: AnymailTrackingEvent, **_: object) -> None:
        assert event.timestamp is not None
        events.append({name: getattr(event, name) for name in ("event_type", "recipient", "metadata", "tags")})

    tracking.connect(receive)
    for request in given:
        headers = {f"svix-{name}": value for name, value in request["headers"].items()}
        response = Client().post("/resend/tracking/", request["payload"], "application/json", headers=headers)
        assert response.status_code == 200, response
    print(json.dumps(events))


if __name__ == "__main__":
    {"send": send, "track": track}[sys.argv[1]](*sys.argv[2:])
