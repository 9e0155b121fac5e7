"""Draws a Postfix configuration from a seed. Common values are likely, so that most need no decision."""

import random
from dataclasses import dataclass, field

from advice_internet import HOSTNAME, LMTP_PORT

DIRECTORY = "/etc/postfix"
LMTP = f"lmtp:inet:127.0.0.1:{LMTP_PORT}"
SASL_PORT = 12345
LOCAL_NETWORKS = "127.0.0.0/8 [::ffff:127.0.0.0]/104 [::1]/128"
OFFICE_NETWORK = "10.0.8.0/24"
PERMITS = "permit_mynetworks,permit_sasl_authenticated"


@dataclass
class Configuration:
    """`services` has the overrides of each SMTP listener, and `tables` the text of each file in DIRECTORY.

    `users` has the address of each mailbox by its user's name, or the name again for a system user."""

    main: dict[str, str] = field(default_factory=dict)
    services: dict[str, dict[str, str]] = field(default_factory=lambda: {"smtp": {}})
    tables: dict[str, str] = field(default_factory=dict)
    users: dict[str, str] = field(default_factory=dict)

    def describe(self) -> list[str]:
        lines = [f"{name} = {value}" for name, value in sorted(self.main.items())]
        for service, overrides in self.services.items():
            lines += [f"{service}/inet/{name} = {value}" for name, value in overrides.items()]
        return lines + [f"{name}: {'; '.join(text.splitlines())}" for name, text in self.tables.items()]


class Generator:
    def __init__(self, seed: int) -> None:
        self.random, self.drawn = random.Random(seed), Configuration()

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def set(self, name: str, *values: str, chance: float = 1, into: dict[str, str] | None = None) -> bool:
        """Gives the parameter one of the values, with that probability. Returns whether it did."""
        if is_set := self.chance(chance):
            (self.drawn.main if into is None else into)[name] = self.random.choice(values)
        return is_set

    def table(self, name: str, *lines: str) -> str:
        self.drawn.tables[name] = "".join(f"{line}\n" for line in lines)
        return f"hash:{DIRECTORY}/{name}"

    def some(self, chance: float, *items: str) -> list[str]:
        return [item for item in items if self.chance(chance)]

    def configuration(self) -> Configuration:
        self.set("myhostname", HOSTNAME)
        self.set("compatibility_level", "3.6", "3.6", "2", chance=0.97)
        self.set("recipient_delimiter", *["+"] * 20, *["+-"] * 4, "-", chance=0.96)
        self.system_users() if self.chance(0.35) else self.virtual_users()
        self.virtual_aliases()
        self.relaying()
        self.restrictions()
        self.next_hops()
        self.server_tls()
        self.listeners()
        return self.drawn

    def system_users(self) -> None:
        self.drawn.users = {name: name for name in ("ann", "bob", "carol")}
        domains = ["example.org", "$myhostname, $mydomain", "$myhostname, example.org, example.com"]
        self.set("mydestination", *(f"{it}, localhost" for it in domains))
        self.set("myorigin", "$mydomain", "example.org", chance=0.7 if "$my" in self.drawn.main["mydestination"] else 1)
        self.set("mailbox_transport", LMTP)
        lines = ["postmaster: ann", "info: bob", *self.some(0.5, "team: ann, carol", "jobs: pat@far.test")]
        self.set("alias_maps", self.table("aliases", *lines))
        self.set("luser_relay", "carol", chance=0.03)

    def virtual_users(self) -> None:
        self.drawn.users = {"ann": "ann@example.org", "bob": "bob@example.org"}
        if self.chance(0.5):
            self.drawn.users["carol"] = "carol@example.com"
        addresses = self.drawn.users.values()
        self.set("virtual_mailbox_domains", ", ".join(dict.fromkeys(it.partition("@")[2] for it in addresses)))
        self.set("virtual_mailbox_maps", self.table("mailboxes", *(f"{it} OK" for it in addresses)))
        self.set("virtual_transport", LMTP)
        self.set("mydestination", "localhost", "", "$myhostname, localhost", chance=0.9)
        self.set(
            "myorigin", "$mydomain", chance=0.1 if self.drawn.main.get("mydestination", "$").startswith("$") else 0.5
        )
        self.set("alias_maps", "")

    def virtual_aliases(self) -> None:
        if not self.chance(0.85 if "virtual_mailbox_maps" in self.drawn.main else 0.2):
            return
        lines = ["sales@example.org ann@example.org"]
        lines += self.some(
            0.5,
            "postmaster@example.org ann@example.org",
            "jobs@example.org pat@far.test",
            "all@example.org sales@example.org, bob@example.org, pat@far.test",
        )
        lines += self.some(0.15, "bob@example.org bob@example.org, pat@far.test")
        if self.chance(0.15):
            # A catch-all also takes the mail of a mailbox that has no entry.
            owners = [it for it in ("ann@example.org", "bob@example.org") if not any(x.startswith(it) for x in lines)]
            lines += [f"{it} {it}" for it in self.some(0.8, *owners)] + ["@example.org bob@example.org"]
        if self.chance(0.3):
            lines += [self.random.choice(["info@example.net bob@example.org", "@example.net @example.org"])]
            if not self.set("virtual_alias_domains", "example.net", chance=0.7):
                lines += ["example.net anything"]
        self.set("propagate_unmatched_extensions", "canonical", chance=0.3)
        tables = [self.table("virtual", *lines)]
        if self.chance(0.3):
            tables += [self.table("virtual2", "sales@example.org bob@example.org", "shop@example.org bob@example.org")]
        self.set("virtual_alias_maps", ", ".join(tables))

    def relaying(self) -> None:
        networks = [LOCAL_NETWORKS] * 14 + ["127.0.0.1", f"{LOCAL_NETWORKS} {OFFICE_NETWORK}"]
        if not self.set("mynetworks", *networks, chance=0.9):
            self.set("mynetworks_style", "host", chance=0.5)
        if self.set("relay_domains", "relayed.test", chance=0.3):
            if self.chance(0.25):
                self.set("relay_recipient_maps", self.table("relay_recipients", "pat@relayed.test OK"))
            self.set("parent_domain_matches_subdomains", "", "smtpd_access_maps", chance=0.25)

    def restrictions(self) -> None:
        usual = [f"{PERMITS},defer_unauth_destination", f"{PERMITS},reject_unauth_destination"] * 15
        rare = ["permit_sasl_authenticated,reject_unauth_destination", "permit_mynetworks,reject_unauth_destination"]
        # Without a compatibility level, the default is empty, and Postfix refuses to serve.
        chance = 0.8 if "compatibility_level" in self.drawn.main else 1
        self.set("smtpd_relay_restrictions", *usual, *rare, f"{PERMITS},reject", chance=chance)
        tests = {
            "client": ["reject_unknown_client_hostname", "reject_unknown_reverse_client_hostname"],
            "helo": ["reject_non_fqdn_helo_hostname", "reject_invalid_helo_hostname", "reject_unknown_helo_hostname"],
            "sender": ["reject_non_fqdn_sender", "reject_unknown_sender_domain", "reject_unlisted_sender"],
            "recipient": ["reject_unauth_destination", "reject_unknown_recipient_domain", "reject_unlisted_recipient"],
        }
        for stage, words in tests.items():
            lists = [f"{PERMITS},{word}" for word in words] * 3 + words
            self.set(f"smtpd_{stage}_restrictions", *lists, chance=0.12 if stage in ("sender", "recipient") else 0.04)
        self.set("smtpd_helo_required", "yes", chance=0.2)
        self.set("smtpd_reject_unlisted_sender", "yes", chance=0.02)

    def next_hops(self) -> None:
        hop = self.random.choice(["provider.test", "provider.test", "selfsigned-provider.test", "plain-provider.test"])
        has_relay_host = self.set("relayhost", *[f"[mx.{hop}]"] * 10, *[f"[mx.{hop}]:587"] * 5, hop, chance=0.45)
        strict = ["encrypt", "encrypt", "verify", "secure", "dane-only"]
        if has_relay_host and "plain" not in hop and self.chance(0.15):
            self.set("relayhost", f"[mx.{hop}]:465")
            self.set("smtp_tls_wrappermode", "yes")
            self.set("smtp_tls_security_level", "encrypt", "secure")
        elif self.chance(0.25 if has_relay_host else 0.04):
            self.set(self.random.choice(["smtp_enforce_tls", "smtp_enforce_tls", "smtp_use_tls"]), "yes")
        elif not self.set("smtp_tls_security_level", *strict, chance=0.45 if has_relay_host else 0.02):
            self.set("smtp_tls_security_level", *["may"] * 16, "dane", "none", chance=0.85)
        if self.drawn.main.get("smtp_tls_security_level", "").startswith("dane"):
            self.set("smtp_dns_support_level", "dnssec")
        self.set("smtp_tls_CAfile", "/etc/ssl/certs/ca-certificates.crt", chance=0.9)
        if self.chance(0.03):
            self.set("smtp_tls_policy_maps", self.table("tls_policy", "plain.test encrypt", "selfsigned.test secure"))
        if self.chance(0.04):
            lines = [f"{domain} smtp:[mx.provider.test]" for domain in ("routed.test", "relayed.test")]
            self.set("transport_maps", self.table("transport", *lines))
        self.set("default_transport", "smtp", "smtp:[mx.provider.test]", chance=0.02)
        self.set("relay_transport", "relay", "relay:[mx.provider.test]", chance=0.02)

    def server_tls(self) -> None:
        self.set("smtpd_tls_cert_file", f"{DIRECTORY}/{HOSTNAME}.pem")
        self.set("smtpd_tls_key_file", f"{DIRECTORY}/{HOSTNAME}.key")
        if not self.set("smtpd_tls_security_level", *["may"] * 40, "encrypt", chance=0.85):
            self.set(self.random.choice(["smtpd_use_tls"] * 9 + ["smtpd_enforce_tls"]), "yes")
        self.set("smtpd_tls_auth_only", *["yes"] * 4, "no", chance=0.6)
        self.set("smtpd_tls_protocols", *[">=TLSv1.2"] * 8, ">=TLSv1", ">=TLSv1.3", chance=0.2)
        self.set("smtpd_tls_mandatory_protocols", *[">=TLSv1.2"] * 6, "!SSLv2, !SSLv3", ">=TLSv1", chance=0.25)

    def listeners(self) -> None:
        self.set("smtpd_sasl_type", "dovecot")
        self.set("smtpd_sasl_path", f"inet:127.0.0.1:{SASL_PORT}")
        self.set("smtpd_sasl_auth_enable", "yes", chance=0.04)
        for service in ["submission", *self.some(0.35, "submissions")] if self.chance(0.8) else []:
            overrides = self.drawn.services[service] = {"smtpd_sasl_auth_enable": "yes"}
            if service == "submissions":
                overrides["smtpd_tls_wrappermode"] = "yes"
            else:
                self.set("smtpd_tls_security_level", *["encrypt"] * 8, "may", chance=0.95, into=overrides)
            stage = self.random.choice(["client", "relay", "recipient"])
            lists = ["permit_sasl_authenticated,reject"] * 20 + [f"{PERMITS},reject"]
            self.set(f"smtpd_{stage}_restrictions", *lists, chance=0.97, into=overrides)
            self.set("smtpd_client_restrictions", "permit_mynetworks,reject", chance=0.05, into=overrides)
            self.set("smtpd_sender_restrictions", "", chance=0.1, into=overrides)
            if self.set("smtpd_sender_restrictions", "reject_sender_login_mismatch", chance=0.05, into=overrides):
                # Dovecot reports a login without its domain: see peers.sh.
                self.set("smtpd_sender_login_maps", self.table("senders", "ann@example.org ann"), chance=0.8)
        if self.chance(0.06):
            overrides = self.drawn.services["2525"] = {"mynetworks": OFFICE_NETWORK}
            self.set("smtpd_relay_restrictions", "permit_mynetworks,reject", into=overrides)
            self.set("content_filter", "", chance=0.7, into=overrides)
