"""Compares CalDAV's expansion of seeded recurrence rules with recurring-ical-events.

Usage: recurrence.py CALENDAR_URL USER PASSWORD [RULES [SEED]]. Prints the number of occurrences compared.
"""

import base64
import random
import sys
import urllib.request
import xml.etree.ElementTree as ET
from datetime import UTC, date, datetime, time, timedelta
from itertools import islice
from zoneinfo import ZoneInfo

import icalendar
import recurring_ical_events
from dateutil.rrule import rrulestr

CALDAV = "urn:ietf:params:xml:ns:caldav"
ZONES = ["Europe/Rome", "America/New_York", "Australia/Lord_Howe", "America/Santiago", "Asia/Kolkata"]
WEEKDAYS = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"]
STAMP = "%Y%m%dT%H%M%S"

# Start, end and summary.
Occurrence = tuple[datetime, datetime, str]


def some(rng: random.Random, values: list[int] | list[str]) -> str:
    return ",".join(rng.sample([str(value) for value in values], rng.randint(1, 3)))


def pattern(rng: random.Random, *, timed: bool) -> str:
    """A rule without an end."""
    days, months, day = some(rng, WEEKDAYS), some(rng, list(range(1, 13))), rng.choice(WEEKDAYS)
    choices = [
        "DAILY",
        f"DAILY;BYDAY={days};BYMONTH={months}",
        "WEEKLY",
        f"WEEKLY;BYDAY={days};WKST={day}",
        "MONTHLY",
        f"MONTHLY;BYMONTHDAY={some(rng, [1, 15, 29, 30, 31, -1, -30])}",
        f"MONTHLY;BYDAY={rng.choice([1, 2, 5, -1, -2])}{day}",
        f"MONTHLY;BYDAY={days};BYSETPOS={some(rng, [1, 2, 4, -1, -3])}",
        f"MONTHLY;BYDAY={days};BYMONTHDAY=13",
        "YEARLY",
        "YEARLY;BYMONTH=3,4,9,10,11;BYDAY=1SU,2SU,-1SU",
        f"YEARLY;BYMONTH={months};BYMONTHDAY=29,-2",
        f"YEARLY;BYDAY={rng.choice([1, 20, 53, -10])}{day}",
        f"YEARLY;BYYEARDAY={some(rng, [1, 60, 200, 365, -1, -306])}",
        f"YEARLY;BYWEEKNO={some(rng, [1, 2, 20, 51, -1])};BYDAY={days};WKST={day}",
    ]
    if timed and rng.random() < 0.15:
        choices = [f"WEEKLY;BYHOUR={some(rng, [0, 2, 9, 23])};BYMINUTE=5,45", f"HOURLY;INTERVAL=31;BYDAY={days}"]
        return "FREQ=" + rng.choice([*choices, "MINUTELY;INTERVAL=4001", "SECONDLY;INTERVAL=400009"])
    return f"FREQ={rng.choice(choices)};INTERVAL={rng.choice([1, 1, 1, 2, 3, 5])}"


def series(rng: random.Random, uid: str) -> tuple[str, datetime]:
    """A calendar object, and its first start."""
    zone = rng.choice([*ZONES, "date", "floating", "utc"])
    timed = zone != "date"
    clock = time(rng.choice([0, 1, 2, 2, 9, 23]), rng.choice([0, 15, 30])) if timed else time()
    rule = pattern(rng, timed=timed)
    # RFC 5545 leaves a series undefined if DTSTART does not match its rule.
    day = date(2024, 1, 1) + timedelta(rng.randrange(1500))
    starts = list(islice(rrulestr(rule, dtstart=datetime.combine(day, clock)), 8))

    def value(local: datetime) -> str:
        forms = {"date": ";VALUE=DATE:%Y%m%d", "floating": f":{STAMP}", "utc": f":{STAMP}Z"}
        return local.strftime(forms.get(zone, f";TZID={zone}:{STAMP}"))

    def event(start: datetime, *lines: str) -> list[str]:
        times = [f"DTSTART{value(start)}", "DURATION:PT20M" if timed else f"DTEND{value(start + timedelta(2))}"]
        return ["BEGIN:VEVENT", f"UID:{uid}", "DTSTAMP:20260101T000000Z", *times, *lines, "END:VEVENT"]

    until = value(starts[-1]).split(":")[1]
    if zone in ZONES:
        until = f"{instant(starts[-1].replace(tzinfo=ZoneInfo(zone))):{STAMP}}Z"
    rule += rng.choice(["", "", "", f";COUNT={rng.randint(8, 60)}", f";UNTIL={until}"])
    extras = [f"EXDATE{value(rng.choice(starts[:3]))}", f"RDATE{value(starts[0] - timedelta(3))}"]
    lines = event(starts[0], "SUMMARY:series", f"RRULE:{rule}", *rng.sample(extras, rng.randint(0, 2)))
    if rng.random() < 0.4:
        name = rng.choice(["RECURRENCE-ID", "RECURRENCE-ID;RANGE=THISANDFUTURE"])
        lines += event(starts[4] + timedelta(rng.randint(-9, 9)), "SUMMARY:moved", f"{name}{value(starts[4])}")
    lines = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Postino//Tests//EN", *lines, "END:VCALENDAR", ""]
    return "\r\n".join(lines), instant(starts[0].date())


def instant(value: date) -> datetime:
    """Dates and floating times are in UTC, since the calendar has no zone."""
    moment = value if isinstance(value, datetime) else datetime.combine(value, time())
    return moment.astimezone(UTC) if moment.tzinfo else moment.replace(tzinfo=UTC)


def occurrences(events: list[icalendar.Event]) -> list[Occurrence]:
    # The library adds a duration on the local clock. In RFC 5545 section 3.3.6, minutes are exact.
    return sorted((instant(it.start), instant(it.start) + it.duration, str(it["SUMMARY"])) for it in events)


def expected(text: str, start: datetime, end: datetime) -> list[Occurrence]:
    return occurrences(recurring_ical_events.of(icalendar.Calendar.from_ical(text)).between(start, end))


def send(method: str, url: str, media_type: str, body: str) -> bytes:
    login = base64.b64encode(":".join(sys.argv[2:4]).encode()).decode()
    headers = {"Authorization": f"Basic {login}", "Content-Type": media_type, "Depth": "0"}
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(urllib.request.Request(url, body.encode(), headers, method=method), timeout=60) as reply:
        return bytes(reply.read())


def expanded(url: str, start: datetime, end: datetime) -> list[Occurrence]:
    period = f'start="{start:{STAMP}}Z" end="{end:{STAMP}}Z"'
    query = f"""<calendar-query xmlns="{CALDAV}" xmlns:D="DAV:">
        <D:prop><calendar-data><expand {period}/></calendar-data></D:prop>
        <filter><comp-filter name="VCALENDAR">
            <comp-filter name="VEVENT"><time-range {period}/></comp-filter>
        </comp-filter></filter></calendar-query>"""
    data = ET.fromstring(send("REPORT", url, "application/xml", query)).findtext(f".//{{{CALDAV}}}calendar-data")
    return occurrences(icalendar.Calendar.from_ical(data).events) if data else []


def main() -> None:
    count = int(sys.argv[4]) if len(sys.argv) > 4 else 100
    seed = sys.argv[5] if len(sys.argv) > 5 else "0"
    compared, failures = 0, []
    for uid in (f"rule-{seed}-{number}" for number in range(count)):
        rng, url = random.Random(uid), f"{sys.argv[1]}{uid}.ics"
        text, first = series(rng, uid)
        send("PUT", url, "text/calendar", text)
        for start in (first - timedelta(10), first + timedelta(rng.randrange(10 * 365, 50 * 365))):
            end = start + timedelta(2000 if "YEARLY" in text else 250)
            ours, theirs = expanded(url, start, end), expected(text, start, end)
            compared += len(theirs)
            if ours != theirs:
                extra, missing = sorted(set(ours) - set(theirs)), sorted(set(theirs) - set(ours))
                failures.append(f"{text}from {start} to {end}\nextra: {extra[:3]}\nmissing: {missing[:3]}")
    if failures:
        sys.exit("\n\n".join(failures))
    print(compared)


if __name__ == "__main__":
    main()
