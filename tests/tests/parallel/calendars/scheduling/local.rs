//! Meetings between accounts.

use serde_json::json;

use super::*;

pub(super) async fn a_series_from_invitation_to_cancellation(site: &Site) -> Result<()> {
    let (alice, bob) = (site.dav(ALICE), site.dav(BOB));
    let (hers, series) = (
        path(&alice, "series"),
        with(
            &meeting("series", "0101T08", ALICE, BOB),
            "RRULE:FREQ=DAILY;COUNT=3",
        ),
    );
    let created = alice.put(&hers, &series).await?;
    assert_eq!(created.header("etag"), "");
    let (his, invitation) = shows(&bob, "series", "NEEDS-ACTION").await?;
    assert_eq!(bob.list(&bob.calendar("inbox/")).await?.len(), 1);
    let moved = bob
        .send("PUT", &his, &[], &invitation.replace("PT1H", "PT3H"))
        .await?;
    assert!(
        moved
            .text()
            .contains("allowed-attendee-scheduling-object-change")
    );
    let alarm = "BEGIN:VALARM\r\nACTION:DISPLAY\r\nTRIGGER:-PT7M\r\nEND:VALARM";
    bob.put(
        &his,
        &with(&invitation.replace("NEEDS-ACTION", "ACCEPTED"), alarm),
    )
    .await?;
    shows(&alice, "series", "ACCEPTED").await?;

    // Her client has not seen the reply. The tag holds for one write.
    let tag = [("If-Schedule-Tag-Match", created.header("schedule-tag"))];
    for status in [204, 412] {
        assert_eq!(
            alice
                .send("PUT", &hers, &tag, &with(&series, "LOCATION:Café"))
                .await?
                .status,
            status
        );
    }
    assert!(alice.get(&hers).await?.contains("ACCEPTED"));
    assert!(shows(&bob, "series", "Café").await?.1.contains("ACCEPTED"));
    edit(&alice, "series", "PT1H", "PT2H").await?;
    let (_, updated) = shows(&bob, "series", "PT2H").await?;
    assert!(
        ["NEEDS-ACTION", "SEQUENCE:1", "-PT7M"]
            .iter()
            .all(|it| updated.contains(it)),
        "{updated}"
    );

    edit(
        &alice,
        "series",
        "COUNT=3",
        "COUNT=3\r\nEXDATE:20910102T080000Z",
    )
    .await?;
    let (_, cancelled) = shows(&bob, "series", "RECURRENCE-ID:20910102T080000Z").await?;
    assert_eq!(cancelled.matches("STATUS:CANCELLED").count(), 1);
    alice.delete(&hers).await?;
    assert_eq!(
        shows(&bob, "series", "SEQUENCE:3")
            .await?
            .1
            .matches("STATUS:CANCELLED")
            .count(),
        2
    );
    Ok(())
}

pub(super) async fn aliases_and_groups_answer(site: &Site) -> Result<()> {
    let (alice, bob) = (site.dav(ALICE), site.dav(BOB));
    for (uid, invited, replier) in [
        ("alias", ROBERT, ROBERT),
        ("group", STAFF, BOB),
        ("list", TEAM, BOB),
        ("tag", "bob+a@example.org", "bob+a@example.org"),
        ("hyphen", "bob-a@example.org", "bob-a@example.org"),
        ("caught", "any@shop.test", "any@shop.test"),
    ] {
        alice
            .put(&path(&alice, uid), &meeting(uid, "0201T08", ALICE, invited))
            .await?;
        edit(&bob, uid, "NEEDS-ACTION", "TENTATIVE").await?;
        let (_, text) = shows(
            &alice,
            uid,
            &format!("TENTATIVE;SCHEDULE-STATUS=2.0:mailto:{replier}"),
        )
        .await?;
        assert_eq!(text.matches("TENTATIVE").count(), 1, "{text}");
    }
    Ok(())
}

pub(super) async fn those_who_stay_invited_keep_the_meeting(site: &Site) -> Result<()> {
    let (alice, bob) = (site.dav(ALICE), site.dav(BOB));
    let cases = [
        ("stay1", STAFF, BOB),
        ("stay2", TEAM, BOB),
        ("stay3", ROBERT, BOB),
        ("stay4", BOB, STAFF),
    ];
    for (uid, removed, stays) in cases {
        let (hers, after) = (path(&alice, uid), meeting(uid, "0202T08", ALICE, stays));
        alice
            .put(&hers, &with(&after, &format!("ATTENDEE:mailto:{removed}")))
            .await?;
        alice.put(&hers, &after).await?;
    }
    // Bob's messages are applied in the order of delivery.
    site.cluster.until_queue_is_empty(seconds(60)).await?;
    alice
        .put(
            &path(&alice, "marker"),
            &meeting("marker", "0203T08", ALICE, BOB),
        )
        .await?;
    shows(&bob, "marker", "About").await?;
    for (uid, ..) in cases {
        let (_, text) = shows(&bob, uid, "SEQUENCE:1").await?;
        assert!(!text.contains("CANCELLED"), "{text}");
    }
    Ok(())
}

pub(super) async fn a_recovered_meeting_has_no_answers(site: &Site) -> Result<()> {
    let (alice, bob, jmap) = (site.dav(ALICE), site.dav(BOB), site.jmap(ALICE).await?);
    let hers = path(&alice, "undone");
    alice
        .put(&hers, &meeting("undone", "0204T08", ALICE, BOB))
        .await?;
    edit(&bob, "undone", "NEEDS-ACTION", "ACCEPTED").await?;
    shows(&alice, "undone", "ACCEPTED").await?;
    // The header does not hold back a cancellation.
    alice
        .send("DELETE", &hers, &[("Schedule-Reply", "F")], "")
        .await?;
    shows(&bob, "undone", "CANCELLED").await?;
    let deleted = jmap
        .call("AgendaEvent/deleted", json!({"timeZone": "UTC"}))
        .await?;
    let mut all = deleted["list"].as_array().into_iter().flatten();
    let found = all
        .find(|it| it["title"] == "About undone")
        .context("the deleted event")?;
    jmap.call("AgendaEvent/recover", json!({"id": found["id"]}))
        .await?;
    let recovered = alice.get(&hers).await?;
    assert!(!recovered.contains("ACCEPTED"), "{recovered}");
    alice.put(&hers, &recovered).await?;
    shows(&bob, "undone", "NEEDS-ACTION").await.map(drop)
}

pub(super) async fn a_meeting_is_deleted_and_stored_again(site: &Site) -> Result<()> {
    let (alice, bob) = (site.dav(ALICE), site.dav(BOB));
    let (hers, room) = (path(&alice, "again"), format!("ATTENDEE:mailto:{ROOM}"));
    alice
        .put(
            &hers,
            &with(&meeting("again", "1205T08", ALICE, BOB), &room),
        )
        .await?;
    let (_, text) = shows(&alice, "again", "ACCEPTED").await?;
    alice.delete(&hers).await?;
    alice.put(&hers, &text).await?;
    let (_, his) = shows(&bob, "again", "SEQUENCE:2").await?;
    assert!(!his.contains("CANCELLED"), "{his}");
    shows(&alice, "again", "ACCEPTED").await?;
    alice.delete(&hers).await?;
    shows(&bob, "again", "CANCELLED").await.map(drop)
}
