//! A user's preferences, and objects that a client stores under a second name.

use postino_tests::dav::{APPLE, CALDAV, CALENDARSERVER, THUNDERBIRD, card, document, event};
use postino_tests::wait::{seconds, until};
use serde_json::json;

use super::*;

const ALARM: &str = "BEGIN:VALARM\nACTION:DISPLAY\nTRIGGER:-PT7M\nEND:VALARM";

async fn set(user: &Dav, path: &str, properties: &str) -> Result<String> {
    let body = format!("<propertyupdate><set><prop>{properties}</prop></set></propertyupdate>");
    outcome(user, "PROPPATCH", path, &[], &document(&body)).await
}

/// Waits until an object has this text.
async fn shows(user: &Dav, path: &str, text: &str) -> Result<String> {
    let probe = async || user.get(path).await.ok().filter(|it| it.contains(text));
    until(text, seconds(60), probe).await
}

pub(super) async fn shared_calendar(site: &Site, alice: &Dav, bob: &Dav) -> Result<()> {
    let own = calendar(alice, "rota").await?;
    let mounted = bob.calendar("shared~alice@example.org~rota/");
    let (hers, his) = (format!("{own}a"), format!("{mounted}a"));
    alice
        .put(&hers, &event("rota", &format!("{NOON}\n{ALARM}")))
        .await?;
    let share = [
        "share",
        "add",
        ALICE,
        BOB,
        "--calendar",
        "rota",
        "--rights",
        "read",
    ];
    site.run(&share).await?;
    assert!(!shows(bob, &his, "UID:rota").await?.contains("VALARM"));
    assert!(alice.get(&hers).await?.contains("VALARM"));

    let look = "<A:calendar-color>#112233</A:calendar-color><A:calendar-order>7</A:calendar-order>";
    set(bob, &mounted, look).await?;
    let asked = "<A:calendar-color/><A:calendar-order/>";
    for (user, path, expected) in [(bob, &mounted, ["#112233", "7"]), (alice, &own, ["", ""])] {
        let found = user.propfind(path, "0", asked).await?;
        let color = value(&found, (APPLE, "calendar-color"))?;
        assert_eq!([color, value(&found, (APPLE, "calendar-order"))?], expected);
    }

    bob.delete(&mounted).await?;
    assert!(!bob.list(&bob.calendar("")).await?.contains(&mounted));
    assert_eq!(alice.list(&own).await?, [&*hers]);
    let jmap = site.jmap(BOB).await?;
    let listed = jmap.call("Agenda/list", json!({})).await?;
    let mut all = listed["list"].as_array().context("a list")?.iter();
    let left = all
        .find(|it| it["isSubscribed"] == false)
        .context("a left calendar")?;
    assert_eq!(left["color"], "#112233");
    jmap.call(
        "Agenda/update",
        json!({"id": left["id"], "isSubscribed": true}),
    )
    .await?;
    assert!(bob.list(&bob.calendar("")).await?.contains(&mounted));
    Ok(())
}

pub(super) async fn preferences(alice: &Dav, bob: &Dav) -> Result<()> {
    let alarm =
        format!("<C:default-alarm-vevent-datetime>{ALARM}</C:default-alarm-vevent-datetime>");
    let me = bob.book("default/me.vcf");
    let me_card = format!("<CS:me-card><href>{me}</href></CS:me-card>");
    let (work, inbox) = (calendar(bob, "work").await?, bob.calendar("inbox/"));
    let default = |url: &str| {
        format!(
            "<C:schedule-default-calendar-URL><href>{url}</href></C:schedule-default-calendar-URL>"
        )
    };
    for (path, property, name, expected) in [
        (
            bob.calendar(""),
            alarm,
            (CALDAV, "default-alarm-vevent-datetime"),
            ALARM,
        ),
        (
            bob.book(""),
            me_card,
            (CALENDARSERVER, "me-card"),
            me.as_str(),
        ),
        (
            inbox.clone(),
            default(&work),
            (CALDAV, "schedule-default-calendar-URL"),
            work.as_str(),
        ),
    ] {
        assert_eq!(set(bob, &path, &property).await?, "207");
        let asked = format!("<{} xmlns='{}'/>", name.1, name.0);
        let found = bob.propfind(&path, "0", &asked).await?;
        assert_eq!(value(&found, name)?, expected);
    }
    assert_eq!(
        set(bob, &inbox, &default(&alice.calendar("default/"))).await?,
        "207 valid-schedule-default-calendar-URL"
    );
    Ok(())
}

/// Bob's invitations go to his calendar "work".
pub(super) async fn meeting_under_other_names(alice: &Dav, bob: &Dav) -> Result<()> {
    let people =
        format!("ORGANIZER:/dav/principals/{ALICE}/\nATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{BOB}");
    let (first, work) = (alice.calendar("default/talk.ics"), bob.calendar("work/"));
    alice
        .put(&first, &event("talk", &format!("{NOON}\n{people}")))
        .await?;
    let delivered = async || bob.list(&work).await.ok()?.pop();
    let invitation = bob
        .get(&until("an invitation", seconds(60), delivered).await?)
        .await?;
    assert!(
        invitation.contains(&format!("ORGANIZER:mailto:{ALICE}")),
        "{invitation}"
    );

    let his = format!("{work}talk.ics");
    let answer = bob
        .put(&his, &invitation.replace("NEEDS-ACTION", "ACCEPTED"))
        .await?;
    assert_eq!(answer.status, 201);
    assert_eq!(bob.list(&work).await?, [&*his]);
    let answered = shows(alice, &first, "ACCEPTED").await?;

    // Thunderbird names itself as the agent. By default, only a hosted organiser gets the reply.
    let unsynced = invitation.replace("ORGANIZER", "ORGANIZER;SCHEDULE-AGENT=CLIENT");
    for (path, partstat) in [
        (&format!("{work}mailed.ics"), "TENTATIVE"),
        (&his, "ACCEPTED"),
    ] {
        let answer = unsynced.replace("NEEDS-ACTION", partstat);
        assert_eq!(
            outcome(bob, "PUT", path, &[THUNDERBIRD], &answer).await?,
            "201"
        );
        shows(alice, &first, partstat).await?;
    }
    let people = format!(
        "ORGANIZER;SCHEDULE-AGENT=CLIENT:mailto:carla@far.test\nATTENDEE;PARTSTAT=ACCEPTED:mailto:{BOB}"
    );
    let (path, fair) = (
        format!("{work}fair.ics"),
        event("fair", &format!("{NOON}\n{people}")),
    );
    bob.send("PUT", &path, &[THUNDERBIRD], &fair).await?;
    assert!(!bob.get(&path).await?.contains("SCHEDULE-STATUS"));

    let second = format!("{}talk.ics", calendar(alice, "talks").await?);
    alice.put(&second, &answered).await?;
    assert_eq!(outcome(alice, "DELETE", &first, &[], "").await?, "404");
    let renamed = alice
        .get(&second)
        .await?
        .replace("END:VEVENT", "SUMMARY:Later\r\nEND:VEVENT");
    alice.put(&second, &renamed).await?;
    let copy = shows(bob, &his, "SUMMARY:Later").await?;
    assert!(
        copy.contains("ACCEPTED") && !copy.contains("CANCELLED"),
        "{copy}"
    );
    Ok(())
}

pub(super) async fn copied_card(site: &Site, alice: &Dav) -> Result<()> {
    let (first, second) = (alice.book("default/twin.vcf"), alice.book("work/twin.vcf"));
    for path in [&first, &second, &second] {
        alice.put(path, &card("twin", "FN:Kim")).await?;
    }
    assert!(alice.get(&second).await?.contains("UID:twin"));
    alice.delete(&first).await?;
    let jmap = site.jmap(ALICE).await?;
    let found = jmap
        .call("ContactCard/query", json!({"filter": {"uid": "twin"}}))
        .await?;
    assert_eq!(found["ids"].as_array().map(Vec::len), Some(1));
    Ok(())
}
