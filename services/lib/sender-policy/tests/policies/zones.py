"""Prints seeded zones as JSON, each with pyspf's results for some clients and senders.

The zones avoid the cases where pyspf departs from RFC 7208, which spf.rs covers: it counts the address queries
for MX and PTR hosts as void lookups, gives temperror for a failed PTR query, expands macros and counts a
redirect before they are reached, and compares modifier names with case.
"""

import ipaddress
import json
import random

import spf  # type: ignore[import-not-found]

DOMAINS = [f"d{number}.test" for number in range(6)]
V4 = ["192.0.2.1", "192.0.2.2", "192.0.2.130", "198.51.100.7"]
V6 = ["2001:db8::1", "2001:db8::2", "2001:db8:8000::1"]
LOCALS = ["ann", "news+42", "a-b.c", "x=y/z", "x" * 64]
MACROS = ["%{l}", "%{L}", "%{l1r+-}", "%{l2=/}", "%{s}", "%{ir}.%{v}", "%{i2}", "%{o}", "%{d1}", "%{h1r}", "%%%_%-"]
EXPANDED = ["ann", "news+42", "news%2B42", "news", "y.z", "ann@d0.test", "1.2.0.192.in-addr", "0.1", "d1.test", "h1"]
INVALID = ["bogus", "all:x", "a/33", "mx//129", "ip4:192.0.2", "ip6:1::2::3", "a:test", "include:", "a:%{z}.test"]


def term(rng: random.Random, later: list[str]) -> str:
    """Returns a directive. It includes only domains from `later`, so there are no loops."""
    target = rng.choice(["", "", f":{rng.choice(DOMAINS)}", ":h1.d0.test", ":missing.test", ":%{o}"])
    prefixes = rng.choice(["", "", "/24", "/31", "/0", "//64", "/25//33"])
    choices = {
        f"ip4:{rng.choice(V4)}{rng.choice(['', '', '/30', '/25', '/0'])}": 12,
        f"ip6:{rng.choice(V6)}{rng.choice(['', '', '/126', '/33', '/0'])}": 10,
        f"{rng.choice('aA')}{target}{prefixes}": 14,
        f"mx{target}{prefixes}": 12,
        f"ptr{target}": 6,
        f"exists:{rng.choice(MACROS)}.x.test": 12,
        f"include:{rng.choice(later or ['missing.test'])}": 25 if later else 1,
        "a:broken.test": 2,
        rng.choice(INVALID): 1,
    }
    return rng.choice(["", "", "+", "-", "~", "?"]) + rng.choices(list(choices), list(choices.values()))[0]


def generate(rng: random.Random) -> list[tuple[str, str, str]]:
    """Returns records as name, type and value."""
    records = [("broken.test", "FAIL", "")]
    hosts = [f"h{number}.{domain}" for number, domain in zip((1, 2, 3), DOMAINS, strict=False)]
    for host in hosts:
        records += [(host, "A", rng.choice(V4)), (host, "AAAA", rng.choice(V6))]
    for ip in rng.sample(V4 + V6, 5):
        records += [(ipaddress.ip_address(ip).reverse_pointer, "PTR", host) for host in rng.sample(hosts, 2)]
    records += [(f"{name}.x.test", "A", "127.0.0.2") for name in rng.sample(EXPANDED, 6)]
    for index, domain in enumerate(DOMAINS):
        later = DOMAINS[index + 1 :]
        records += [(domain, "A", ip) for ip in rng.sample(V4, rng.randrange(3))]
        records += [(domain, "AAAA", ip) for ip in rng.sample(V6, rng.randrange(3))]
        records += [(domain, "MX", host) for host in rng.choices(hosts, k=rng.choices((0, 2, 11), (8, 20, 1))[0])]
        records += [(domain, "TXT", "v=spf10 +all")] * rng.randrange(2)
        for _ in range(rng.choices((0, 1, 2), (2, 40, 1))[0]):
            terms = [term(rng, later) for _ in range(rng.randrange(7))]
            redirect = f"redirect={rng.choice(later or ['missing.test'])}"
            terms.append(rng.choice(["", "-all", "-all", "~all", "?all", "+all", "x=%{d}", redirect]))
            records.append((domain, "TXT", " ".join(["v=spf1", *terms])))
    return records


def check(records: list[tuple[str, str, str]], ip: str, helo: str, sender: str) -> str | None:
    """Returns pyspf's result, or None if a redirect may have been counted before it was reached."""
    texts: list[str] = []

    def lookup(name: str, kind: str, *_: object) -> list[tuple[tuple[str, str], object]]:
        found = [(have, value) for owner, have, value in records if owner.lower() == name]
        if ("FAIL", "") in found:
            raise spf.TempError("DNS failure")
        values = [value for have, value in found if have == kind]
        texts.extend(values)
        return [((name, kind), {"TXT": [value.encode()], "MX": (0, value)}.get(kind, value)) for value in values]

    spf.DNSLookup = lookup
    result, _, why = spf.query(ip, sender, helo).check()
    return None if "Too many DNS" in why and any("redirect=" in text for text in texts) else str(result)


def main() -> None:
    """Prints the zones and the checks."""
    rng = random.Random(7208)
    zones = []
    for _ in range(400):
        records = generate(rng)
        checks = []
        for _ in range(12):
            ip = rng.choice([*V4, *V6, "::ffff:192.0.2.1"])
            helo = rng.choice(["h1.d0.test", *DOMAINS])
            sender = rng.choice([f"{local}@{rng.choice(DOMAINS[:3])}" for local in LOCALS] + [""])
            if result := check(records, ip, helo, sender):
                checks.append((ip, helo, sender, result))
        zones.append((["|".join(record) for record in records], checks))
    print(json.dumps(zones))


if __name__ == "__main__":
    main()
