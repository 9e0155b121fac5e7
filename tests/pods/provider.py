"""Another mail provider: a Postfix that finds servers by MX, and requires reverse DNS and a valid certificate."""

import email
import email.utils
import ipaddress
import pwd
import re
import shutil
from email.message import Message

from internet import HOST, Internet
from shell import run, until, write

DOMAIN = "example.net"
USER, MX = f"bob@{DOMAIN}", f"mx.{DOMAIN}"
# Its mail is unsigned, so DMARC passes only if Postino sees the client's address.
RECORDS = f"""
{DOMAIN}. MX 10 {MX}.
{DOMAIN}. TXT "v=spf1 mx -all"
_dmarc.{DOMAIN}. TXT "v=DMARC1; p=reject"
{MX}. A {HOST}
{ipaddress.ip_address(HOST).reverse_pointer}. PTR {MX}.
; `domain check` tests outgoing port 25 at this name.
gmail-smtp-in.l.google.com. A {HOST}
"""
SETTINGS = """
compatibility_level = 3.7
queue_directory = {folder}/spool
data_directory = {folder}/data
maillog_file = /dev/stdout
myhostname = {mx}
mydestination =
alias_maps =
inet_protocols = ipv4
mynetworks = 127.0.0.1
virtual_mailbox_domains = {domain}
virtual_mailbox_maps = static:box/
virtual_mailbox_base = {folder}/mail
virtual_uid_maps = static:{owner.pw_uid}
virtual_gid_maps = static:{owner.pw_gid}
virtual_minimum_uid = 1
smtpd_recipient_restrictions = permit_mynetworks reject_plaintext_session reject_unknown_client_hostname
    reject_unknown_helo_hostname reject_unknown_sender_domain
smtpd_tls_security_level = may
smtpd_tls_chain_files = {keys}/tls.key {keys}/tls.crt
smtp_tls_security_level = verify
smtp_tls_CAfile = {roots}
"""
# Debian's Python has pyspf.
SPF = ("/usr/bin/python3", "-c", "import spf, sys; print(*spf.check2(*sys.argv[1:]))")


class Provider:
    def __init__(self, internet: Internet) -> None:
        self.internet, self.folder = internet, internet.folder / "postfix"
        etc, owner, keys = f"{self.folder}/etc", pwd.getpwnam("postfix"), internet.certificate(MX)
        write(
            f"{etc}/main.cf",
            SETTINGS.format(folder=self.folder, mx=MX, domain=DOMAIN, owner=owner, keys=keys, roots=internet.roots),
        )
        shutil.copy("/usr/share/postfix/master.cf.dist", f"{etc}/master.cf")
        run("postconf", "-c", etc, "-F", "*/*/chroot=n")
        run("install", "-d", "-m", "755", str(internet.folder), str(self.folder), f"{self.folder}/spool")
        run("install", "-d", "-o", "postfix", f"{self.folder}/mail")
        internet.publish(RECORDS)
        internet.serve("postfix", 25, "postfix", "-c", etc, "start-fg")

    def receive(self) -> Message:
        """Waits for the only message. It must pass dkimpy and pyspf, and its EHLO name must be its client's PTR."""
        (file,) = until("Postfix has a message", lambda: list(self.folder.glob("mail/box/new/*")))
        text = file.read_text()
        message = email.message_from_string(text)
        ((ehlo, pointer, address),) = re.findall(r"^from (\S+) \((\S+) \[(\S+)\]\)", message["Received"])
        assert (ehlo, address) == (pointer, self.internet.sender), message["Received"]
        run(*self.internet.on_host("dkimverify"), says=text)
        sender = message["Return-Path"].strip("<>")
        assert f"d={sender.partition('@')[2]};" in message["DKIM-Signature"], f"another domain has signed: {text}"
        verdict = run(*self.internet.on_host(*SPF, address, sender, ehlo))
        assert verdict.startswith("pass"), f"SPF: {verdict}"
        return message

    def send(self, to: str, subject: str) -> None:
        identity = f"Date: {email.utils.formatdate()}\r\nMessage-ID: {email.utils.make_msgid(domain=DOMAIN)}"
        text = f"From: {USER}\r\nTo: {to}\r\nSubject: {subject}\r\n{identity}\r\n\r\nIt works.\r\n"
        envelope = ("--mail-from", USER, "--mail-rcpt", to)
        run(*self.internet.curl(), "-sS", "smtp://127.0.0.1", *envelope, "-T", "-", says=text)
