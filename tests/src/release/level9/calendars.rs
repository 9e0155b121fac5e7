//! Calendars, address books, their shares and deleted objects, and a meeting with a room.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use super::{ERIN, FRANK};
use crate::dav::{DAV, Dav, card, document, event, hrefs};
use crate::release::{Origin, System};
use crate::wait::{seconds, until};

const ROOM: &str = "room@office.test";
const ERINS_TRIPS: &str = "/dav/calendars/erin@office.test/trips/";
const ERINS_MEETING: &str = "/dav/calendars/erin@office.test/default/meeting.ics";
const FRANKS_CALENDAR: &str = "/dav/calendars/frank@office.test/default/";
/// The collections whose objects are kept, by user.
const COLLECTIONS: [(&str, &str); 7] = [
    (ERIN, "/dav/calendars/erin@office.test/default/"),
    (ERIN, ERINS_TRIPS),
    (ERIN, "/dav/addressbooks/erin@office.test/default/"),
    (ERIN, "/dav/calendars/room@office.test/default/"),
    (FRANK, FRANKS_CALENDAR),
    (
        FRANK,
        "/dav/calendars/frank@office.test/shared~erin@office.test~trips/",
    ),
    (
        FRANK,
        "/dav/addressbooks/frank@office.test/shared~erin@office.test~default/",
    ),
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Calendars {
    collections: Vec<Collection>,
    /// Of Erin's trips, from before an event was deleted.
    sync_token: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Collection {
    user: String,
    path: String,
    /// The ETag and the text, by path.
    objects: BTreeMap<String, (String, String)>,
}

impl Calendars {
    pub(super) async fn fill(system: System<'_>) -> Result<Self> {
        let (erin, frank) = (system.dav(ERIN)?, system.dav(FRANK)?);
        let properties =
            "<displayname>Trips</displayname><A:calendar-color>#336699</A:calendar-color>";
        let create = document(&format!(
            "<C:mkcalendar><set><prop>{properties}</prop></set></C:mkcalendar>"
        ));
        let created = erin.send("MKCALENDAR", ERINS_TRIPS, &[], &create).await?;
        ensure!(created.status == 201, "{}", created.text());
        let weekly = "DTSTART;TZID=Europe/Berlin:20910101T100000\nDURATION:PT1H\nRRULE:FREQ=WEEKLY\nSUMMARY:Zürich";
        let deleted = "DTSTART:20910301T100000Z\nSUMMARY:Deleted event";
        for (path, object) in [
            (erin.calendar("trips/weekly.ics"), event("weekly", weekly)),
            (
                erin.calendar("trips/deleted.ics"),
                event("deleted", deleted),
            ),
            (
                erin.book("default/zoe.vcf"),
                card("zoe", "FN:Zoë\nN:;Zoë;;;\nEMAIL:zoe@remote.test"),
            ),
            (
                erin.book("default/deleted.vcf"),
                card("deleted", "FN:Deleted contact\nN:;;;;"),
            ),
        ] {
            erin.put(&path, &object).await?;
        }
        let synced = erin
            .multistatus("REPORT", ERINS_TRIPS, "0", &sync(""))
            .await?;
        let sync_token = synced
            .child((DAV, "sync-token"))
            .context("a sync token")?
            .text()
            .to_owned();
        erin.delete(&erin.calendar("trips/deleted.ics")).await?;
        erin.delete(&erin.book("default/deleted.vcf")).await?;
        for command in [
            format!("share add {ERIN} {FRANK} --calendar trips --rights read"),
            format!("share add {ERIN} {FRANK} --address-book default --rights read"),
            format!("account add {ROOM} --room"),
            format!("share add {ROOM} {ERIN} --calendar default --rights read"),
        ] {
            system.run(&command).await?;
        }

        erin.put(ERINS_MEETING, &meeting("meeting", ERIN, &[FRANK, ROOM]))
            .await?;
        let (path, text) = franks_copy(&frank, "NEEDS-ACTION").await?;
        let accept = |line: &str| match line.ends_with(FRANK) {
            true => line.replace("NEEDS-ACTION", "ACCEPTED") + "\r\n",
            false => line.to_owned() + "\r\n",
        };
        frank
            .put(&path, &String::from_iter(text.lines().map(accept)))
            .await?;
        for attendee in [FRANK, ROOM] {
            answered(&erin, ERINS_MEETING, attendee, "ACCEPTED").await?;
        }

        let mut collections = Vec::new();
        for (user, path) in COLLECTIONS {
            let collection = Collection::read(system, user, path).await?;
            ensure!(collection.objects.len() == 1, "{collection:?}");
            collections.push(collection);
        }
        Ok(Self {
            collections,
            sync_token,
        })
    }

    pub(super) async fn check(&self, system: System<'_>, origin: Origin) -> Result<()> {
        for then in &self.collections {
            assert_eq!(
                &Collection::read(system, &then.user, &then.path).await?,
                then
            );
        }
        let (erin, frank) = (system.dav(ERIN)?, system.dav(FRANK)?);
        let properties =
            document("<propfind><prop><displayname/><A:calendar-color/></prop></propfind>");
        let found = erin
            .send("PROPFIND", ERINS_TRIPS, &[("Depth", "0")], &properties)
            .await?
            .text();
        ensure!(
            found.contains(">Trips<") && found.contains("#336699"),
            "{found}"
        );
        let query = "<C:calendar-query><prop><getetag/></prop><C:filter><C:comp-filter name='VCALENDAR'>\
            <C:comp-filter name='VEVENT'><C:time-range start='20910108T090000Z' end='20910108T093000Z'/>\
            </C:comp-filter></C:comp-filter></C:filter></C:calendar-query>";
        let found = hrefs(&erin.report(ERINS_TRIPS, query).await?);
        ensure!(
            found.len() == 1 && found[0].ends_with("weekly.ics"),
            "{found:?}"
        );

        let synced = erin
            .send(
                "REPORT",
                ERINS_TRIPS,
                &[],
                &document(&sync(&self.sync_token)),
            )
            .await?
            .text();
        let expected = match origin {
            Origin::Data => "deleted.ics",
            Origin::Backup => "valid-sync-token",
        };
        ensure!(
            synced.contains(expected) && !synced.contains("weekly.ics"),
            "{synced}"
        );

        for (kind, path, text) in [
            (
                "calendar",
                erin.calendar("trips/deleted.ics"),
                "SUMMARY:Deleted event",
            ),
            (
                "contacts",
                erin.book("default/deleted.vcf"),
                "FN:Deleted contact",
            ),
        ] {
            system.run(&format!("{kind} recover {ERIN}")).await?;
            let recovered = erin.get(&path).await?;
            ensure!(recovered.contains(text), "{recovered}");
        }

        // The room is still booked, and Frank's copy still follows the organiser's.
        let rival = frank.calendar("default/rival.ics");
        frank.put(&rival, &meeting("rival", FRANK, &[ROOM])).await?;
        answered(&frank, &rival, ROOM, "DECLINED").await?;
        erin.delete(ERINS_MEETING).await?;
        franks_copy(&frank, "STATUS:CANCELLED").await.map(drop)
    }
}

impl Collection {
    async fn read(system: System<'_>, user: &str, path: &str) -> Result<Self> {
        let (dav, mut objects) = (system.dav(user)?, BTreeMap::new());
        for object in dav.list(path).await? {
            let reply = dav.send("GET", &object, &[], "").await?;
            ensure!(reply.status == 200, "{object}: {}", reply.status);
            objects.insert(object, (reply.header("etag").to_owned(), reply.text()));
        }
        Ok(Self {
            user: user.to_owned(),
            path: path.to_owned(),
            objects,
        })
    }
}

fn sync(token: &str) -> String {
    format!(
        "<sync-collection><sync-token>{token}</sync-token><sync-level>1</sync-level>\
         <prop><getetag/></prop></sync-collection>"
    )
}

/// All meetings are at the same time. Nothing is sent for one that is over, so that time is far ahead.
fn meeting(uid: &str, organiser: &str, attendees: &[&str]) -> String {
    let mut lines = format!(
        "DTSTART:20910102T100000Z\nDURATION:PT1H\nSUMMARY:Plans\nORGANIZER:mailto:{organiser}"
    );
    for attendee in attendees {
        lines += &format!("\nATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{attendee}");
    }
    event(uid, &lines)
}

/// Waits until Frank's copy of Erin's meeting contains a text. Returns its path and its content.
async fn franks_copy(frank: &Dav, part: &str) -> Result<(String, String)> {
    let found = async || {
        for path in frank.list(FRANKS_CALENDAR).await.ok()? {
            let text = frank.get(&path).await.ok()?;
            if text.contains("UID:meeting") && text.contains(part) {
                return Some((path, text));
            }
        }
        None
    };
    until(&format!("Frank's copy has {part}"), seconds(60), found).await
}

/// Waits until the organiser's copy has an attendee's answer.
async fn answered(organiser: &Dav, path: &str, attendee: &str, answer: &str) -> Result<()> {
    let found = async || {
        let text = organiser.get(path).await.ok()?;
        text.lines()
            .any(|line| line.ends_with(attendee) && line.contains(answer))
            .then_some(())
    };
    until(&format!("{attendee} has {answer}"), seconds(60), found).await
}
