//! A room's bookings.

use serde_json::{Value, json};

use super::*;

const CALENDAR: &str = "/dav/calendars/room@example.org/default/";

pub(super) async fn it_answers_by_conflicts(site: &Site) -> Result<()> {
    let (alice, bob) = (site.dav(ALICE), site.dav(BOB));
    outside::deliver(
        site,
        CARLA,
        ROOM,
        "REQUEST",
        &meeting("foreign", "0101T10", CARLA, ROOM),
    )
    .await?;
    for (user, uid, start, line, room, answer) in [
        (
            &alice,
            "mondays",
            "0101T10",
            "RRULE:FREQ=WEEKLY",
            ROOM,
            "ACCEPTED",
        ),
        (
            &bob,
            "monthly",
            "0102T10",
            "RRULE:FREQ=MONTHLY",
            ROOM,
            "DECLINED",
        ),
        (&bob, "single", "0108T11", "CLASS:PRIVATE", ROOM, "ACCEPTED"),
        (
            &bob,
            "abroad",
            "0108T11",
            "CLASS:PUBLIC",
            OTHER_ROOM,
            "DECLINED",
        ),
    ] {
        user.put(
            &path(user, uid),
            &with(&meeting(uid, start, &user.user, room), line),
        )
        .await?;
        shows(user, uid, answer).await?;
    }
    its_mail_has_no_private_title(site).await?;
    edit(&bob, "single", "0108T11", "0108T10").await?;
    shows(&bob, "single", "DECLINED").await?;
    assert_eq!(alice.list(CALENDAR).await?.len(), 1);

    edit(
        &alice,
        "mondays",
        "WEEKLY",
        "WEEKLY\r\nEXDATE:20910115T100000Z",
    )
    .await?;
    site.cluster.until_queue_is_empty(seconds(60)).await?;
    edit(&bob, "single", "0108T10", "0115T10").await?;
    shows(&bob, "single", "ACCEPTED").await?;
    Ok(())
}

/// Bob has booked the private meeting "single", and Alice reads the room's Inbox.
async fn its_mail_has_no_private_title(site: &Site) -> Result<()> {
    let foreign = with(&meeting("clinic", "0109T10", CARLA, ROOM), "CLASS:PRIVATE");
    outside::deliver(site, CARLA, ROOM, "REQUEST", &foreign).await?;
    // The room processes neither an unconfirmed sender's message nor an unreadable one.
    outside::deliver(site, "eve@plain.test", ROOM, "REQUEST", &foreign).await?;
    let unreadable = with(&foreign, "DTEND 2091");
    outside::deliver(site, CARLA, ROOM, "REQUEST", &unreadable).await?;
    let jmap = site.jmap(ALICE).await?;
    let accounts = jmap.session["accounts"].as_object().context("accounts")?;
    let room = accounts
        .iter()
        .find(|it| it.1["name"] == ROOM)
        .context("the room")?
        .0;
    let all_mail = async || {
        let asked = json!({"accountId": room, "ids": null, "properties": ["blobId"]});
        let emails = jmap.call("Email/get", asked).await.ok()?;
        let mut all = String::new();
        for email in emails["list"].as_array()? {
            let blob = email.get("blobId").and_then(Value::as_str)?;
            let file = jmap
                .get(&format!("/jmap/download/{room}/{blob}/file"))
                .await
                .ok()?;
            all += &file.text();
        }
        Some(all).filter(|it| it.matches("Subject: Message about a private event").count() == 3)
    };
    let all = until("three notices", seconds(60), all_mail).await?;
    assert!(!all.contains("clinic"), "{all}");
    assert!(
        all.contains("Sender: eve@plain.test (not confirmed)"),
        "{all}"
    );
    assert!(
        all.contains("About mondays") && all.contains("UID:single"),
        "{all}"
    );
    assert!(!all.contains("About single"), "{all}");
    Ok(())
}

pub(super) async fn direct_writes_and_imports_cannot_overlap(site: &Site) -> Result<()> {
    let alice = site.dav(ALICE);
    let booking =
        |uid: &str, start: &str| event(uid, &format!("DTSTART:2091{start}00Z\nDURATION:PT1H"));
    let put = async |uid: &str, start: &str| {
        alice
            .send(
                "PUT",
                &format!("{CALENDAR}{uid}.ics"),
                &[],
                &booking(uid, start),
            )
            .await
    };
    let refused = put("direct", "0115T1030").await?;
    assert!(
        refused.status == 409 && !refused.text().contains("single"),
        "{}",
        refused.text()
    );
    let racers = tokio::try_join!(
        put("a", "0116T1000"),
        put("b", "0116T1000"),
        put("c", "0116T1000")
    )?;
    let mut statuses = <[_; 3]>::from(racers).map(|it| it.status);
    statuses.sort_unstable();
    assert_eq!(statuses, [201, 409, 409]);

    let file = site.cluster.path().join("room.ics");
    std::fs::write(
        &file,
        [
            booking("d", "0117T1000"),
            booking("e", "0117T1030"),
            booking("f", "0122T1000"),
        ]
        .concat(),
    )?;
    let output = site
        .cluster
        .command(&["calendar", "import", ROOM, &file.to_string_lossy()])
        .await?;
    assert_eq!(alice.list(CALENDAR).await?.len(), 4, "{output:?}");
    Ok(())
}

pub(super) async fn free_busy_is_for_its_domain(site: &Site) -> Result<()> {
    let bob = site.dav(BOB);
    let lines = format!(
        "DTSTART:20910115T000000Z\nDTEND:20910116T000000Z\nORGANIZER:mailto:{BOB}\nATTENDEE:mailto:"
    );
    for (address, expected) in [
        (ROOM, "20910115T100000Z/"),
        (OTHER_ROOM, ">3.7"),
        (CARLA, ">3.7"),
    ] {
        let request = event("busy", &format!("{lines}{address}")).replace("VEVENT", "VFREEBUSY");
        let request = request.replace("VERSION:2.0", "VERSION:2.0\r\nMETHOD:REQUEST");
        let reply = bob
            .send(
                "POST",
                &bob.calendar("outbox/"),
                &[("Content-Type", "text/calendar")],
                &request,
            )
            .await?;
        assert!(reply.text().contains(expected), "{}", reply.text());
    }
    Ok(())
}

pub(super) async fn a_delegate_deletes_a_private_booking(site: &Site) -> Result<()> {
    let (alice, bob) = (site.dav(ALICE), site.dav(BOB));
    site.run(&["share", "add", ROOM, BOB, "--rights", "read"])
        .await?;
    until("Bob's share", seconds(60), async || {
        bob.list(CALENDAR).await.ok()
    })
    .await?;
    for booking in alice.list(CALENDAR).await? {
        assert_eq!(bob.send("DELETE", &booking, &[], "").await?.status, 403);
        alice.delete(&booking).await?;
    }
    assert!(
        shows(&bob, "single", "DECLINED")
            .await?
            .1
            .contains("PRIVATE")
    );
    Ok(())
}

pub(super) async fn whole_days_follow_its_zone(site: &Site) -> Result<()> {
    let alice = site.dav(ALICE);
    let put = async |uid: &str, lines: &str| {
        let (path, object) = (format!("{CALENDAR}{uid}.ics"), event(uid, lines));
        anyhow::Ok(alice.send("PUT", &path, &[], &object).await?.status)
    };
    let at = |start: &str| format!("DTSTART;TZID={start}0000\nDURATION:PT1H");
    let outlook = "DTSTART;TZID=W. Europe Standard Time:20900303T000000\n\
        DTEND;TZID=W. Europe Standard Time:20900304T000000\nX-MICROSOFT-CDO-ALLDAYEVENT:TRUE";
    assert_eq!(put("day", outlook).await?, 201);
    let sydney = at("Australia/Sydney:20900303T09");
    assert_eq!(put("sydney", &sydney).await?, 409);

    let set = async |zone: &str| {
        let command = ["account", "time-zone", ROOM, zone];
        site.cluster.command(&command).await
    };
    assert!(set("Nowhere").await?.success().is_err());
    let shown = set("America/Vancouver").await?.success()?;
    assert!(shown.contains("America/Vancouver"), "{shown}");
    assert_eq!(put("sydney", &sydney).await?, 201);
    // The day ends at UTC-7.
    assert_eq!(put("last", &at("UTC:20900304T06")).await?, 409);
    assert_eq!(put("next", &at("UTC:20900304T07")).await?, 201);
    Ok(())
}
