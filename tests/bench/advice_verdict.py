"""Which probes are compared, and which differences the report has named."""

import re
from collections.abc import Callable
from dataclasses import dataclass

from advice_generator import Configuration
from advice_internet import LOOPBACK, MAILBOXES, NAMELESS, OFFICE
from advice_probes import ODD_HELOS, ODD_SENDERS, PORTS, USER, Outcome, Probe, Tls
from advice_sides import Finding

ACCEPTS, REFUSES, ELSEWHERE = "only Postino accepts", "only Postino refuses", "another destination"


@dataclass(frozen=True)
class Case:
    configuration: Configuration
    probe: Probe
    postfix: Outcome
    postino: Outcome

    @property
    def difference(self) -> str | None:
        if self.postfix.is_accepted != self.postino.is_accepted:
            return ACCEPTS if self.postino.is_accepted else REFUSES
        theirs, ours = sorted(self.postfix.deliveries), sorted(self.postino.deliveries)
        if [(it.place, it.recipient) for it in theirs] != [(it.place, it.recipient) for it in ours]:
            return ELSEWHERE
        if any(old.is_encrypted and not new.is_encrypted for old, new in zip(theirs, ours, strict=True)):
            return "less TLS"
        return None

    def is_to(self, pattern: str) -> bool:
        return re.search(pattern, self.probe.recipient) is not None

    def has_alias(self, start: str) -> bool:
        return any(line.startswith(start) for line in self.configuration.tables.get("virtual", "").splitlines())

    def differs_only_in(self, pattern: str) -> bool:
        """Whether both have the same destinations once the pattern is removed from their recipients."""
        theirs, ours = (
            {(it.place, re.sub(pattern, "", it.recipient)) for it in side.deliveries}
            for side in (self.postfix, self.postino)
        )
        return theirs == ours

    @property
    def is_forwarded(self) -> bool:
        """Whether the recipient's entry has an outside target. Postfix may have deferred that copy."""
        entries = self.configuration.tables.get("virtual", "").splitlines()
        return any(it.startswith(f"{self.probe.recipient} ") and "@far.test" in it for it in entries)

    @property
    def is_to_local_alias(self) -> bool:
        name = re.split(r"[-+@]", self.probe.recipient)[0]
        return f"{name}:" in self.configuration.tables.get("aliases", "")

    @property
    def catch_all_hides_account(self) -> bool:
        """Whether Postino has delivered to an account without an entry, and Postfix to the catch-all's target."""
        return (
            self.has_alias("@example.org")
            and not self.is_to_local_alias
            and any(
                it.place == MAILBOXES.name and not self.has_alias(f"{it.recipient}@") for it in self.postino.deliveries
            )
            and any(it.recipient == "bob" for it in self.postfix.deliveries)
        )

    @property
    def has_same_mailboxes(self) -> bool:
        theirs, ours = (
            {it for it in side.deliveries if it.place == MAILBOXES.name} for side in (self.postfix, self.postino)
        )
        return bool(theirs) and theirs == ours


# The probes that a parameter or a restriction can affect in Postfix. The first match applies; without one, it is all.
REACH: list[tuple[str, Callable[[Case], bool]]] = [
    (r"_sender(_domain)?$", lambda it: it.probe.sender in ODD_SENDERS),
    (r"^smtpd_sender_login_maps$", lambda it: it.probe.logs_in and it.probe.sender != USER),
    (r"_unauth_destination$", lambda it: not it.is_to(r"@example\.org")),
    (r"_helo_hostname$", lambda it: it.probe.helo in ODD_HELOS),
    (r"_client_hostname$", lambda it: it.probe.client in (NAMELESS, LOOPBACK)),
    (r"_unknown_recipient_domain$", lambda it: it.is_to("@missing")),
    (r"^mynetworks|permit_mynetworks$", lambda it: it.probe.client in (LOOPBACK, OFFICE)),
    (r"^smtpd_sasl_auth_enable$", lambda it: it.probe.logs_in and it.probe.port in (25, 2525)),
    (r"^smtpd_tls_auth_only$", lambda it: it.probe.logs_in and it.probe.tls == Tls.NONE),
    (r"^smtpd_tls_.*protocols$|^tls_.*cipherlist$", lambda it: it.probe.tls == Tls.OLD),
    (r"^smtpd_(tls_security_level|enforce_tls)$", lambda it: it.probe.tls != Tls.CURRENT),
    (r"^relay_(domains|recipient_maps|transport)$", lambda it: it.is_to(r"relayed\.test")),
    (r"^transport_maps$", lambda it: it.is_to(r"(relayed|routed)\.test")),
    (r"^smtp_tls_policy_maps$", lambda it: it.is_to(r"(plain|selfsigned)\.test")),
    (r"^(relayhost|default_transport|smtp_.*)$", lambda it: it.postfix.is_outbound or it.is_forwarded),
    (r"^(recipient_delimiter|propagate_unmatched_extensions)$", lambda it: it.is_to(r"[-+].*@")),
    (r"^append_dot_mydomain$", lambda it: "unqualified" in it.probe.sender),
    (r"alias_(maps|domains)$|^luser_relay$|^mydestination$", lambda it: it.is_to(r"example\.")),
]


def concerns(finding: Finding, case: Case) -> bool:
    """Whether the decision on this finding may change the probe's outcome."""
    service, is_override, _ = finding.name.partition("/inet")
    if is_override:
        return case.probe.port == PORTS.get(service, case.probe.port)
    return next((reach(case) for pattern, reach in REACH if re.search(pattern, finding.name)), True)


@dataclass(frozen=True)
class Deliberate:
    """A difference that is allowed only if a finding's text matches `words`. "Not needed" names no difference."""

    words: str
    differences: list[str]
    applies: Callable[[Case], bool]

    def explains(self, case: Case, findings: list[Finding]) -> bool:
        is_named = any(it.verdict != "not_needed" and re.search(self.words, it.text, re.I) for it in findings)
        return is_named and case.difference in self.differences and self.applies(case)


DELIBERATE = {
    "TLS 1.0": Deliberate(r"TLS 1\.2", [REFUSES], lambda it: it.probe.tls == Tls.OLD),
    "a password without TLS": Deliberate(
        r"auth\.plaintext", [REFUSES], lambda it: it.probe.logs_in and it.probe.tls == Tls.NONE
    ),
    "loopback without TLS": Deliberate(
        r"auth\.plaintext",
        [ACCEPTS],
        lambda it: it.probe.client == LOOPBACK and it.probe.tls == Tls.NONE and it.postfix.says("STARTTLS|AUTH"),
    ),
    "a user's foreign sender": Deliberate(
        r"own addresses", [REFUSES], lambda it: it.probe.logs_in and it.probe.sender != USER
    ),
    "an application's foreign sender": Deliberate(
        r"sender_domains", [REFUSES], lambda it: it.probe.client == LOOPBACK and it.probe.sender != USER
    ),
    "postmaster without an alias": Deliberate(
        r"postmaster", [ACCEPTS], lambda it: it.is_to("^postmaster@") and it.postfix.says("User unknown")
    ),
    "+ as a delimiter": Deliberate(
        r"always a delimiter",
        [ACCEPTS, ELSEWHERE],
        lambda it: it.is_to(r"\+.*@example") and "+" not in it.configuration.main.get("recipient_delimiter", ""),
    ),
    "a tag that is not passed on": Deliberate(r"\btag", [ELSEWHERE], lambda it: it.differs_only_in(r"[-+]\w+(?=@)")),
    "a refusal instead of a bounce": Deliberate(
        r"unknown recipients", [REFUSES], lambda it: not it.postfix.deliveries and it.postino.says("no such user")
    ),
    "a forgery that is not forwarded": Deliberate(
        r"Junk", [ELSEWHERE], lambda it: it.probe.sender == USER and not it.probe.logs_in and it.has_same_mailboxes
    ),
    "an account before the catch-all": Deliberate(r"catch-all", [ELSEWHERE], lambda it: it.catch_all_hides_account),
    "an alias before the catch-all": Deliberate(
        r"catch-all .* another alias", [ELSEWHERE], lambda it: it.has_alias("@example.org") and it.is_to_local_alias
    ),
    "% for the catch-all": Deliberate(r"%", [ACCEPTS], lambda it: it.is_to("%") and it.has_alias("@example.org")),
    "forwarding after an alias": Deliberate(
        r"forwarding",
        [ELSEWHERE],
        lambda it: it.has_alias("bob@") and not it.postfix.is_outbound and it.has_same_mailboxes,
    ),
    "an unverified smart host": Deliberate(
        r"verifies (a smart host's|its) certificate",
        [ELSEWHERE],
        lambda it: (
            any("-provider" in hop.place for hop in it.postfix.deliveries)
            and all(hop.place == MAILBOXES.name for hop in it.postino.deliveries)
        ),
    ),
}
