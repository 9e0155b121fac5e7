//! Messages that wait for the user's click in web mail.

use postino_tests::jmap::Jmap;
use serde_json::{Value, json};

use super::*;

/// Nothing confirms her mail.
const EVE: &str = "eve@plain.test";

/// Delivers a message to Bob, and returns the ids of its calendar part.
async fn arrive(site: &Site, jmap: &Jmap, from: &str, method: &str, object: &str) -> Result<Value> {
    site.cluster.until_queue_is_empty(seconds(60)).await?;
    let state = jmap.call("Email/get", json!({"ids": []})).await?["state"].take();
    outside::deliver(site, from, BOB, method, object).await?;
    let id = jmap
        .call("Email/changes", json!({"sinceState": state}))
        .await?["created"][0]
        .take();
    let email = jmap
        .call(
            "Email/get",
            json!({"ids": [id], "properties": ["attachments"]}),
        )
        .await?;
    Ok(json!({"emailId": id, "blobId": email["list"][0]["attachments"][0]["blobId"]}))
}

fn and(part: &Value, key: &str, value: &str) -> Value {
    let mut arguments = part.clone();
    arguments[key] = value.into();
    arguments
}

pub(super) async fn only_the_current_invitation_is_answered(
    site: &Site,
    far: &NextHop,
) -> Result<()> {
    let (bob, jmap) = (site.dav(BOB), site.jmap(BOB).await?);
    let state = async |part: &Value| {
        let mut read = jmap
            .call("AgendaInvitation/read", and(part, "timeZone", "UTC"))
            .await?;
        anyhow::Ok(read["invitation"]["state"].take())
    };
    let apply = async |arguments: Value| jmap.call("AgendaInvitation/apply", arguments).await;
    let lunch = meeting("lunch", "0501T12", EVE, BOB);
    let first = arrive(site, &jmap, EVE, "REQUEST", &lunch).await?;
    let second = arrive(site, &jmap, EVE, "REQUEST", &with(&lunch, "SEQUENCE:1")).await?;
    assert_eq!(state(&second).await?, "pending");
    // The second click sends nothing.
    for _ in 0..2 {
        apply(and(&second, "answer", "accepted")).await?;
    }
    assert_eq!(
        [state(&first).await?, state(&second).await?],
        ["outdated", "applied"]
    );
    assert!(apply(and(&first, "answer", "declined")).await.is_err());

    let cancellation = with(&lunch, "SEQUENCE:2");
    assert!(
        apply(arrive(site, &jmap, CARLA, "CANCEL", &cancellation).await?)
            .await
            .is_err()
    );
    apply(arrive(site, &jmap, CARLA, "PUBLISH", &cancellation).await?).await?;
    assert!(
        shows(&bob, "lunch", "SEQUENCE:1")
            .await?
            .1
            .contains("ACCEPTED")
    );
    let third = arrive(site, &jmap, EVE, "CANCEL", &cancellation).await?;
    for (part, warns) in [(&second, false), (&third, true)] {
        let read = jmap
            .call("AgendaInvitation/read", and(part, "timeZone", "UTC"))
            .await?;
        assert_eq!(read["invitation"]["isUnconfirmed"], warns);
    }
    apply(third).await?;
    shows(&bob, "lunch", "STATUS:CANCELLED").await?;
    assert!(apply(and(&second, "answer", "tentative")).await.is_err());

    apply(
        arrive(
            site,
            &jmap,
            EVE,
            "PUBLISH",
            &meeting("ticket", "0502T12", BOB, CARLA),
        )
        .await?,
    )
    .await?;
    bob.delete(&shows(&bob, "ticket", "About ticket").await?.0)
        .await?;
    far.until_accepted(4).await
}
