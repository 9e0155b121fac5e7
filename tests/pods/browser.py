"""The HTTP requests of web mail and the console, made with curl."""

import json
from pathlib import Path
from typing import Any

from shell import run

USING = [f"urn:ietf:params:jmap:{name}" for name in ("core", "mail", "submission")]


class Session:
    """A login at `origin`. `curl` is the start of each command line."""

    def __init__(self, curl: list[str], origin: str, cookies: Path, address: str, password: str) -> None:
        self.curl = [*curl, "-sS", "--fail-with-body", "-b", str(cookies), "-c", str(cookies)]
        self.origin, self.address = origin, address
        self.request("/api/session", {"address": address, "password": password})

    def page(self, path: str) -> str:
        return run(*self.curl, self.origin + path)

    def request(self, path: str, body: object = None) -> Any:
        post = ("--json", json.dumps(body), "-H", f"Origin: {self.origin}") if body else ()
        return json.loads(run(*self.curl, "-H", "X-Requested-With: postino", *post, self.origin + path))


class WebMail:
    def __init__(self, session: Session) -> None:
        assert "<script" in session.page("/"), "web mail has no page"
        self.session = session
        self.account = session.request("/jmap/session")["primaryAccounts"]["urn:ietf:params:jmap:mail"]
        self.mailboxes = {one["role"]: one["id"] for one in self.call("Mailbox/get")["list"]}

    def call(self, method: str, **arguments: object) -> Any:
        request = {"using": USING, "methodCalls": [[method, {"accountId": self.account, **arguments}, "0"]]}
        name, result, _ = self.session.request("/jmap/api", request)["methodResponses"][0]
        assert name == method and not result.get("notCreated") and not result.get("notDestroyed"), result
        return result

    def send(self, to: str, subject: str) -> None:
        message = {
            "mailboxIds": {self.mailboxes["sent"]: True},
            "from": [{"email": self.session.address}],
            "to": [{"email": to}],
            "subject": subject,
            "textBody": [{"partId": "text", "type": "text/plain"}],
            "bodyValues": {"text": {"value": "Please reply.\n"}},
        }
        created = self.call("Email/set", create={"new": message})["created"]["new"]
        identity = self.call("Identity/get")["list"][0]
        self.call("EmailSubmission/set", create={"new": {"emailId": created["id"], "identityId": identity["id"]}})

    def find(self, subject: str) -> list[Any]:
        """The messages in the inbox that have this subject."""
        ids = self.call("Email/query", filter={"inMailbox": self.mailboxes["inbox"]})["ids"]
        found = self.call("Email/get", ids=ids, properties=["subject", "headers", "preview"])["list"]
        return [one for one in found if one["subject"] == subject]
