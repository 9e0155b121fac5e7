"""The workload from which deploy/optimise.sh takes its profile: office mail and IMAP on three stores with mutual TLS.

It needs only Python, and uses only loopback. The compiler optimises code for size if this does not run it.
"""

import argparse
import poplib
import random
import smtplib
from concurrent.futures import ThreadPoolExecutor
from email import policy
from email.message import EmailMessage
from pathlib import Path

import name_server
from deployment import Deployment
from imap_workload import FOLDERS, MAILBOX, Client, Workload
from lab import Lab, run, until

ACCOUNTS = 100
# KiB, recipients, connections and messages.
MAIL = ((10, 1, 1, 300), (10, 1, 20, 1500), (100, 1, 20, 500), (3072, 1, 8, 24), (100, 10, 20, 200))


def message(number: int, kib: int, text: str) -> bytes:
    mail = EmailMessage(policy.SMTP)
    mail["From"], mail["To"] = "Sender <sender@far.test>", "u0@peer.test"
    mail["Subject"], mail["Message-ID"] = text[:40], f"<{number}.{kib}@far.test>"
    mail["Date"] = "Thu, 01 Jan 2026 00:00:00 +0000"
    mail.set_content(text)
    attachment = random.Random(number).randbytes((kib - 4) * 750)
    mail.add_attachment(attachment, maintype="application", subtype="pdf", filename="report.pdf")
    return mail.as_bytes()


def send(address: str, workload: Workload, kib: int, recipients: int, connections: int, count: int) -> None:
    def one(number: int, data: bytes) -> None:
        accounts = random.Random(number).sample(range(ACCOUNTS), recipients)
        with smtplib.SMTP(address, local_hostname="client.far.test", timeout=120) as smtp:
            smtp.sendmail("sender@far.test", [f"u{n}@peer.test" for n in accounts], data)

    messages = [message(number, kib, workload.text(600)) for number in range(count)]
    with ThreadPoolExecutor(connections) as threads:
        list(threads.map(one, range(count), messages))


def use_imap(address: str, workload: Workload) -> None:
    client = Client(address)
    client.run(f"CREATE {MAILBOX}")
    client.fill(MAILBOX, workload.literals[200:])
    client.seconds(f"APPEND {MAILBOX} {literal}" for literal in workload.literals[:200])
    client.seconds(workload.delete_a_third())
    for commands in workload.rows().values():
        client.seconds(commands * 3)
    client.seconds(f"CREATE {name}" for name in FOLDERS)
    for number in range(10):
        for commands in workload.pipelines(number).values():
            client.pipelined(commands)
    for account in range(ACCOUNTS):
        session = ['LIST "" *', "SELECT INBOX", "FETCH 1:* (FLAGS ENVELOPE BODYSTRUCTURE)", "FETCH 1:5 (BODY[])"]
        Client(address, account).seconds([*session, "CREATE Read", "COPY 1 Read", "MOVE 2:3 Read", "LOGOUT"])


def use_pop3(address: str) -> None:
    host, port = address.rsplit(":", 1)
    for account in range(20):
        pop = poplib.POP3(host, int(port), 120)
        pop.user(f"u{account}@peer.test")
        pop.pass_("pw")
        for number in range(1, len(pop.uidl()[1][:5]) + 1):
            pop.retr(number)
            pop.dele(number)
        pop.quit()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    workload = Workload(6000)
    with Lab(parser.parse_args().programs) as lab:
        settings = ['auth.argon2={memory="8 KiB", passes=1}', "net.per_address=1000"]
        cluster = Deployment(lab, ["--dns", name_server.address(), *(f"--set={each}" for each in settings)])
        logins = "".join(f"u{n}@peer.test,pw\n" for n in range(ACCOUNTS))
        accounts = lab.write("accounts.csv", f"address,password\n{logins}")
        run(lab.programs / "postino", "domain", "add", "peer.test", *cluster.target)
        run(lab.programs / "postino", "account", "import", accounts, *cluster.target)
        cluster.settle()
        for row in MAIL:
            send(cluster.address("ingress", "smtp"), workload, *row)
        until("the queue is empty", lambda: not cluster.ask("queue", "list"), 120)
        use_imap(cluster.address("access", "imap"), workload)
        use_pop3(cluster.address("access", "pop3"))


if __name__ == "__main__":
    main()
