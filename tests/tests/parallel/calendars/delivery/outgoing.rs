//! Messages that a calendar sends.

use anyhow::{Context, Result};
use postino_tests::dav::Site;
use postino_tests::imap::inbox;
use postino_tests::otlp::Receiver;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD};
use serde_json::{Value, json};

use super::{STAFF, array, listed, meeting, received};

/// The delivery state of each attendee of Alice's first event, as web mail shows it.
async fn states(site: &Site) -> Result<Value> {
    let jmap = site.jmap(ALICE).await?;
    let day = json!({"start": "2090-01-01T00:00:00", "end": "2090-01-02T00:00:00", "timeZone": "UTC", "calendarIds": null});
    let found = jmap.call("AgendaEvent/list", day).await?;
    let target = json!({"id": found["list"][0]["id"], "recurrenceId": null, "timeZone": "UTC"});
    let read = jmap.call("AgendaEvent/read", target).await?;
    let attendees = array(&read["event"]["attendees"])?.iter();
    Ok(attendees
        .map(|it| it["delivery"]["state"].clone())
        .collect())
}

pub(super) async fn each_attendee_has_a_state_and_a_trace(
    site: &Site,
    collector: &Receiver,
) -> Result<()> {
    let alice = site.dav(ALICE);
    let attendees = [
        STAFF,
        "nobody@example.org",
        "Ann@near.test",
        "ben@slow.test",
    ];
    alice
        .put(
            &alice.calendar("default/all.ics"),
            &meeting("all", 1, ALICE, &attendees),
        )
        .await?;
    received(site, "all").await?;
    let attempted = async || {
        states(site)
            .await
            .ok()
            .filter(|it| !it.to_string().contains("queued"))
    };
    let found = until("the first attempts", seconds(60), attempted).await?;
    assert_eq!(found, json!(["delivered", "failed", "relayed", "deferred"]));
    // The group does not send Alice her own invitation.
    let bounces = inbox(site.cluster.imap()?, ALICE, PASSWORD, 1).await?;
    assert_eq!(bounces.len(), 1);
    assert!(String::from_utf8_lossy(&bounces[0]).contains("Status: 5.1.1"));

    let traced = async || {
        let spans = collector.spans();
        let root = spans.iter().find(|it| it.name == "create mail.itip")?;
        let has = |key, value| {
            spans
                .iter()
                .any(|it| it.trace == root.trace && it.get(key) == Some(value))
        };
        (has("mail.outcome", "applied") && has("dkim.domain", "example.org")).then(|| root.clone())
    };
    let root = until("one trace with signing and processing", seconds(60), traced).await?;
    let history = site
        .run(&["trace", root.get("mail.queue_id").context("an id")?])
        .await?;
    let actor = format!("calendar of {ALICE} for a change by {ALICE}");
    for part in [
        &actor,
        ": queued\n",
        "attempt 1: bounced",
        "451 4.3.0 try later",
    ] {
        assert!(history.contains(part), "{part}: {history}");
    }
    assert_eq!(history.matches("by DSN").count(), 1, "{history}");
    let tracked = async || {
        let events = site
            .run(&["trace", "--to", "ben@slow.test", "--json"])
            .await
            .ok()?;
        events.contains(&actor).then_some(())
    };
    until("a tracking event with the actor", seconds(60), tracked).await
}

/// Alice has used two of her three remote recipients.
pub(super) async fn sending_limits_refuse_the_whole_change(site: &Site) -> Result<()> {
    let (alice, alias) = (site.dav(ALICE), "chair@example.org");
    site.run(&["alias", "add", alias, ALICE]).await?;
    let path = alice.calendar("default/limit.ics");
    let two = meeting("limit", 2, ALICE, &[BOB, "a@near.test", "b@near.test"]);
    let refusal = alice.send("PUT", &path, &[], &two).await?.text();
    assert!(refusal.contains("recipient limit"), "{refusal}");
    assert_eq!(alice.send("GET", &path, &[], "").await?.status, 404);
    alice
        .put(&path, &meeting("limit", 2, alias, &[BOB, "a@near.test"]))
        .await?;
    assert!(!received(site, "limit").await?.contains("b@near.test"));
    Ok(())
}

/// All messages are due at once when the queue starts.
pub(super) async fn a_cancellation_follows_its_invitation(site: &Site) -> Result<()> {
    let (alice, cluster) = (site.dav(ALICE), &site.cluster);
    cluster.until_queue_is_empty(seconds(60)).await?;
    let before = usize::try_from(listed(cluster, BOB, "used_messages").await?)?;
    cluster.stop("queue-1").await?;
    for number in 0..5 {
        let (uid, path) = (
            format!("order-{number}"),
            alice.calendar("default/order.ics"),
        );
        alice.put(&path, &meeting(&uid, 3, ALICE, &[BOB])).await?;
        alice.delete(&path).await?;
    }
    cluster.start("queue-1").await?;
    let messages = inbox(cluster.imap()?, BOB, PASSWORD, before + 10).await?;
    for number in 0..5 {
        let texts = messages.iter().map(|it| String::from_utf8_lossy(it));
        let own = texts.filter(|it| it.contains(&format!("order-{number}")));
        assert_eq!(
            Vec::from_iter(own.map(|it| it.replace('"', "").contains("method=CANCEL"))),
            [false, true]
        );
    }
    Ok(())
}
