"""Uses the DAV server with PyPI's caldav and with vdirsyncer. The argument is the URL of a new `postino dev`."""

import subprocess
import sys
import tempfile
from datetime import UTC, datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import caldav

URL, USER, PASSWORD = sys.argv[1], "alice@example.org", "postino-dev"
PAIR = """
[pair {kind}]
a = "{kind}_local"
b = "{kind}_remote"
collections = ["default", "club"]
metadata = ["displayname"]
conflict_resolution = "a wins"

[storage {kind}_local]
type = "filesystem"
path = "{home}/{kind}"
fileext = ".txt"

[storage {kind}_remote]
type = "{kind}"
url = "{url}"
username = "{user}"
password = "{password}"
"""
ITEMS = {
    "caldav": "BEGIN:VCALENDAR\nVERSION:2.0\nPRODID:test\nBEGIN:VEVENT\nUID:{}\nDTSTAMP:20260101T000000Z\n"
    "DTSTART:20300101T100000Z\nSUMMARY:Caffè <&>\nEND:VEVENT\nEND:VCALENDAR\n",
    "carddav": "BEGIN:VCARD\nVERSION:3.0\nUID:{}\nFN:Caffè <&>\nN:;;;;\nEND:VCARD\n",
}


def use_caldav() -> None:
    client = caldav.DAVClient(f"{URL}/dav/", username=USER, password=PASSWORD)
    assert client.check_scheduling_support()
    assert [it.get_display_name() for it in client.search_principals(name="bob")] == ["bob@example.org"]
    principal = client.principal()
    calendar = principal.make_calendar(name="Caffè & tè")
    assert [it.get_display_name() for it in principal.calendars()] == ["Calendar", "Caffè & tè"]

    start = datetime(2030, 3, 25, 10, tzinfo=ZoneInfo("Europe/Rome"))
    end = start + timedelta(days=8)
    event = calendar.add_event(dtstart=start, dtend=start.replace(hour=11), summary="Weekly", rrule={"FREQ": "WEEKLY"})
    found = calendar.search(start=start, end=end, event=True, server_expand=True)
    assert [it.component.start.astimezone(UTC).hour for it in found] == [9, 8]
    assert "20300401T080000Z" in calendar.freebusy_request(start, end).data

    known = calendar.objects_by_sync_token(disable_fallback=True)
    task = calendar.add_todo(summary="Task")
    event.delete()
    changed, deleted = known.sync()
    assert ([it.url for it in changed], [it.url for it in deleted]) == ([task.url], [event.url])
    calendar.todos()[0].complete()
    assert (len(calendar.todos()), len(calendar.todos(include_completed=True))) == (0, 1)
    calendar.delete()
    assert len(principal.calendars()) == 1


def vdirsyncer(home: Path, *commands: str) -> None:
    pairs = (PAIR.format(kind=kind, home=home, url=URL, user=USER, password=PASSWORD) for kind in ITEMS)
    (home / "config").write_text(f'[general]\nstatus_path = "{home}/status"\n{"".join(pairs)}')
    for command in commands:
        arguments = [sys.executable, "-m", "vdirsyncer", "-c", str(home / "config"), command]
        subprocess.run(arguments, input=b"y\n" * 9, stdout=sys.stderr, check=True)


def items(home: Path) -> list[bytes]:
    return sorted(path.read_bytes() for path in home.glob("*/club/*.txt"))


def use_vdirsyncer(laptop: Path, phone: Path) -> None:
    """Two devices exchange new, changed and deleted items. They know only the host."""
    for kind, item in ITEMS.items():
        (laptop / kind / "club").mkdir(parents=True)
        (laptop / kind / "club/displayname").write_text("Club")
        for uid in ("a", "b", "c@example.org"):
            (laptop / kind / f"club/{uid}.txt").write_text(item.format(uid), encoding="utf-8", newline="\r\n")
    for device in (laptop, phone):
        vdirsyncer(device, "discover", "sync", "metasync")
    assert items(phone) == items(laptop) and len(items(phone)) == 6
    for kind in ITEMS:
        assert (phone / kind / "club/displayname").read_text() == "Club"
        (phone / kind / "club/a.txt").unlink()
        edited = phone / kind / "club/b.txt"
        edited.write_bytes(edited.read_bytes().replace(b"<&>", b"edited"))
    expected = items(phone)
    for device in (phone, laptop):
        vdirsyncer(device, "sync")
    assert items(laptop) == expected


use_caldav()
with tempfile.TemporaryDirectory() as first, tempfile.TemporaryDirectory() as second:
    use_vdirsyncer(Path(first), Path(second))
print("ok")
