//! PUT, GET, MOVE and DELETE; schedule tags and the outbox.

use postino_tests::dav::{CALDAV, card, event};
use postino_tests::wait::{seconds, until};

use super::*;

pub(super) async fn conditions(alice: &Dav) -> Result<()> {
    let path = calendar(alice, "conditions").await? + "a%20%26%C3%BC.ics";
    let text = event("a", &format!("{NOON}\nx-own;k=\"v\":<&]]>"));
    let written = alice.put(&path, &text).await?;
    let etag = written.header("etag");
    let read = alice.send("GET", &path, &[], "").await?;
    assert_eq!(
        (written.status, read.header("etag"), read.text()),
        (201, etag, text.clone())
    );
    let head = alice.send("HEAD", &path, &[], "").await?;
    assert_eq!(
        (head.header("content-length"), head.body.len()),
        (&*text.len().to_string(), 0)
    );
    let paths = [path.clone(), format!("{path}x"), "/elsewhere".into()];
    let found = alice
        .report(&alice.calendar("conditions/"), &multiget(&paths))
        .await?;
    assert_eq!(hrefs(&found), paths);
    assert_eq!(value(&found, (CALDAV, "calendar-data"))?, text);

    let (changed, target) = (event("a", NOON), alice.calendar("default/moved.ics"));
    for (method, header, expected) in [
        ("GET", ("If-None-Match", etag), "304"),
        ("PUT", ("If-None-Match", "*"), "412"),
        ("PUT", ("If-Match", etag), "204"),
        ("PUT", ("If-Match", etag), "412"),
        ("DELETE", ("If-Match", etag), "412"),
        ("MOVE", ("Destination", &path), "403"),
        ("MOVE", ("Destination", &alice.calendar("none/a")), "409"),
        (
            "MOVE",
            ("Destination", &format!("http://{}{target}", alice.server)),
            "201",
        ),
        ("GET", ("Accept", "*/*"), "404"),
    ] {
        assert_eq!(
            outcome(alice, method, &path, &[header], &changed).await?,
            expected,
            "{method} {header:?}"
        );
    }
    assert_eq!(alice.get(&target).await?, changed);
    alice.delete(&target).await
}

pub(super) async fn preconditions(alice: &Dav) -> Result<()> {
    let path = calendar(alice, "preconditions").await?;
    let text = event("a", NOON);
    alice.put(&format!("{path}a"), &text).await?;
    let two = event(
        "b",
        &format!("{NOON}\nEND:VEVENT\nBEGIN:VEVENT\nUID:c\n{NOON}"),
    );
    let other = format!("{path}b");
    for (path, body, expected) in [
        (&other, &*text, "409 no-uid-conflict"),
        (&other, "text", "403 valid-calendar-data"),
        (&other, &card("b", "FN:B"), "403 valid-calendar-data"),
        (&other, &two, "403 valid-calendar-object-resource"),
        (&alice.book("default/b"), &text, "403 valid-address-data"),
        (&alice.calendar("inbox/b"), &text, "403 need-privileges"),
        (&path, &text, "405"),
    ] {
        assert_eq!(
            outcome(alice, "PUT", path, &[], body).await?,
            expected,
            "{body}"
        );
    }
    let limit = alice.propfind(&path, "0", "<C:max-resource-size/>").await?;
    let name = (postino_tests::dav::CALDAV, "max-resource-size");
    assert_eq!(value(&limit, name)?, "2097152");
    let large = [("Content-Length", "2097153")];
    assert_eq!(
        outcome(alice, "PUT", &other, &large, "").await?,
        "403 max-resource-size"
    );
    assert_eq!(alice.list(&path).await?.len(), 1);
    Ok(())
}

pub(super) async fn meetings(alice: &Dav, bob: &Dav) -> Result<()> {
    let path = alice.calendar("default/meeting.ics");
    let text = event(
        "meeting",
        &format!("{NOON}\nORGANIZER:mailto:{ALICE}\nATTENDEE:mailto:{BOB}"),
    );
    let written = alice.put(&path, &text).await?;
    let found = alice.propfind(&path, "0", "<C:schedule-tag/>").await?;
    let tag = value(&found, (CALDAV, "schedule-tag"))?;
    assert_eq!(written.header("schedule-tag"), tag);
    for (tag, expected) in [("\"0\"", "412"), (tag, "204")] {
        assert_eq!(
            outcome(
                alice,
                "PUT",
                &path,
                &[("If-Schedule-Tag-Match", tag)],
                &text
            )
            .await?,
            expected
        );
    }
    let inbox = bob.calendar("inbox/");
    let item = until("an invitation", seconds(60), async || {
        bob.list(&inbox).await.ok()?.pop()
    })
    .await?;
    assert!(bob.get(&item).await?.contains("METHOD:REQUEST"));
    bob.delete(&item).await?;

    let lines = format!(
        "DTSTART:20300304T000000Z\nDTEND:20300305T000000Z\nORGANIZER:mailto:{BOB}\n\
         ATTENDEE:mailto:{ALICE}\nATTENDEE:mailto:room@other.test"
    );
    let query = event("q", &lines)
        .replace("VEVENT", "VFREEBUSY")
        .replace("PRODID", "METHOD:REQUEST\r\nPRODID");
    let kind = [("Content-Type", "text/calendar")];
    let answer = Element::parse(
        &bob.send("POST", &bob.calendar("outbox/"), &kind, &query)
            .await?
            .body,
    )?;
    assert!(
        value(&answer, (CALDAV, "calendar-data"))?.contains("20300304T120000Z/20300304T130000Z")
    );
    assert!(value(&answer.children()[1], (CALDAV, "request-status"))?.starts_with("3.7"));
    assert_eq!(
        outcome(alice, "POST", &alice.calendar("outbox/"), &kind, &query).await?,
        "403 valid-organizer"
    );
    Ok(())
}
