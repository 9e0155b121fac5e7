//! Answers with `SCHEDULE-AGENT=CLIENT`, which Thunderbird sets without sending a reply.

use postino_tests::dav::THUNDERBIRD;
use serde_json::json;

use super::*;

/// The site has `dav.thunderbird_outside_replies`.
pub(super) async fn the_server_stands_in(site: &Site, far: &NextHop) -> Result<()> {
    let (bob, before) = (site.dav(BOB), far.accepted());
    let (his, invitation) = (path(&bob, "fair"), meeting("fair", "1203T08", CARLA, BOB));
    let invitation = invitation.replace("ORGANIZER", "ORGANIZER;SCHEDULE-AGENT=CLIENT");
    let answer = |partstat| invitation.replace("NEEDS-ACTION", partstat);
    let moved = |partstat| with(&answer(partstat).replace("T08", "T09"), "SEQUENCE:1");
    for (client, object, replies) in [
        (THUNDERBIRD, answer("ACCEPTED"), true),
        // It has synced this revision, so it mails the reply itself.
        (THUNDERBIRD, answer("TENTATIVE"), false),
        (THUNDERBIRD, moved("ACCEPTED"), true),
        (("User-Agent", "Evolution/3.46"), moved("DECLINED"), false),
    ] {
        let stored = bob.send("GET", &his, &[], "").await?;
        let mut headers = vec![client];
        if client == THUNDERBIRD && stored.status == 200 {
            headers.push(("If-Match", stored.header("etag")));
        }
        assert_eq!(
            bob.send("PUT", &his, &headers, &object).await?.status / 100,
            2
        );
        assert_eq!(
            bob.get(&his).await?.contains("SCHEDULE-STATUS"),
            replies,
            "{object}"
        );
    }

    // Web mail sends even the answer that is stored.
    let jmap = site.jmap(BOB).await?;
    let calendar = jmap.call("Agenda/list", json!({})).await?["list"][0]["id"].take();
    let query = json!({
        "start": "2091-12-03T09:00:00", "end": "2091-12-03T10:00:00", "timeZone": "UTC", "calendarIds": [calendar],
    });
    let listed = jmap.call("AgendaEvent/list", query).await?;
    let mut events = listed["list"].as_array().into_iter().flatten();
    let fair = events
        .find(|it| it["title"] == "About fair")
        .context("no event")?;
    let answer =
        json!({"id": fair["id"], "version": fair["version"], "scope": "all", "answer": "declined"});
    jmap.call("AgendaEvent/answer", answer).await?;
    far.until_accepted(before + 3).await?;
    site.cluster.until_queue_is_empty(seconds(60)).await?;
    assert_eq!(far.accepted(), before + 3);
    Ok(())
}
