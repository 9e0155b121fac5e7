//! An operator's daily questions, on a server where Alice has submitted one message to three recipients.

use std::os::unix::fs::PermissionsExt as _;

use anyhow::Result;
use postino_tests::letter::letter;
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino};
use serde_json::{Value, json};

use super::search::search;
use super::{SENDER, send, values};

async fn json(postino: &Postino, command: &str) -> Result<Value> {
    let arguments = Vec::from_iter(command.split(' ').chain(["--json"]));
    Ok(serde_json::from_str(&postino.done(&arguments).await?)?)
}

/// `queue show --save` of a deferred message.
pub(super) async fn save_queued(postino: &Postino, id: &str, message: &[u8]) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("saved.eml");
    let file = path.to_string_lossy();
    let shown = json(postino, &format!("queue show {id} --save {file}")).await?;
    assert_eq!(shown["queue_id"], id);
    let saved = std::fs::read(&path)?;
    assert!(saved.ends_with(&message[message.len() - 200..]));
    assert_eq!(
        std::fs::metadata(&path)?.permissions().mode() & 0o777,
        0o600
    );
    let again = postino
        .command(&["queue", "show", id, "--save", &file])
        .await?;
    assert!(
        again.code == 1 && again.stderr.contains("exists"),
        "{again:?}"
    );
    let audit = postino.done(&["audit", "list"]).await?;
    let reads = audit
        .lines()
        .filter(|it| it.contains("ReadQueuedMessage") && it.contains(id));
    assert_eq!(reads.count(), 2, "{audit}");
    Ok(())
}

/// Subaddresses, aliases and logins in `trace`, and `trace --top`.
pub(super) async fn find_by_any_address(postino: &Postino) -> Result<()> {
    let (held, sales) = ("held@example.org", "sales@example.org");
    for command in [
        format!("alias add {held} {BOB}"),
        format!("alias add {sales} {BOB}"),
        format!("rule add held --recipient {held} --quarantine"),
    ] {
        json(postino, &command).await?;
    }
    let tagged = send(postino.smtp(), "tag@id.test", "bob+shop@example.org").await?;
    let quarantined = send(postino.smtp(), "held@id.test", held).await?;
    let (from, to) = ("sales+offer@example.org", "ok@remote.test");
    let mut client = Smtp::greet(postino.address("submission")).await?;
    client.authenticate(BOB, PASSWORD).await?;
    let message = letter("offer@id.test", sales, to, 600);
    let reply = client.transaction(from, &[to], &message).await?;
    let offer = reply.queue_id().unwrap_or_default();

    let found = search(postino, &["--to", BOB, "--from", SENDER]).await?;
    assert_eq!(values(&found, "queue_id"), [tagged, quarantined]);
    assert_eq!(values(&found, "state"), ["delivered", "quarantined"]);
    let aliases = json!([{"recipient": held, "targets": [BOB]}]);
    assert_eq!(found[1]["events"][0]["aliases"], aliases);
    for conditions in [["--user", BOB], ["--from", sales]] {
        let found = search(postino, &conditions).await?;
        assert_eq!(values(&found, "queue_id"), [offer], "{conditions:?}");
    }
    assert_eq!(
        json(postino, &format!("trace --user {sales}")).await?,
        json!([])
    );

    let count = |key: &str, source: &str, messages: u32, recipients: u32| json!({(key): source, "messages": messages, "recipients": recipients});
    for (options, expected) in [
        (
            "user --since 1d",
            json!([count("user", ALICE, 1, 3), count("user", BOB, 1, 1)]),
        ),
        ("sender --limit 1", json!([count("sender", SENDER, 2, 2)])),
        (
            "client --to remote.test",
            json!([count("client", "127.0.0.1", 2, 4)]),
        ),
        ("domain", json!([count("domain", "example.org", 2, 4)])),
        ("customer", json!([count("customer", "example.org", 2, 4)])),
        ("user --until 1d", json!([])),
    ] {
        let top = json(postino, &format!("trace --top {options}")).await?;
        assert_eq!(top, expected, "{options}");
    }

    // Bob's mailbox is too small for the announced size.
    json(postino, &format!("account quota {BOB} 1MiB")).await?;
    let is_refused = async || {
        let mut client = Smtp::greet(postino.smtp()).await.ok()?;
        let mail = "MAIL FROM:<big@remote.test> SIZE=2000000";
        client.expect(mail, 250).await.ok()?;
        let reply = client.command(&format!("RCPT TO:<{sales}>")).await.ok()?;
        (reply.code >= 400).then_some(())
    };
    until("a full mailbox", seconds(30), is_refused).await?;
    let found = search(postino, &["--to", BOB, "--from", "big@remote.test"]).await?;
    assert_eq!(values(&found, "state"), ["refused"]);
    let text = postino.done(&["trace", "--to", BOB]).await?;
    let line = format!("refused at rcpt to <{sales}> (for <{BOB}>)");
    assert!(text.contains(&line), "{text}");
    Ok(())
}

/// A member finds a group's refused and quarantined mail, and its delivered mail only once.
pub(super) async fn find_by_member(postino: &Postino) -> Result<()> {
    let [open, held, closed] = ["open", "review", "closed"].map(|it| format!("{it}@example.org"));
    for command in [
        format!("group add {open} {ALICE} --senders anyone"),
        format!("group add {held} {ALICE} --senders anyone"),
        format!("group add {closed} {ALICE} --senders members"),
        format!("rule add review --recipient {held} --quarantine"),
    ] {
        json(postino, &command).await?;
    }
    let from = "list@remote.test";
    for to in [&open, &held, &closed] {
        let message = letter(&format!("id.{to}"), from, to, 600);
        let sent = smtp::send(postino.smtp(), from, &[to.as_str()], &message).await;
        assert_eq!(sent.is_ok(), *to != closed, "{to}: {sent:?}");
    }
    let has_all = async || {
        let conditions = ["--to", ALICE, "--from", from];
        let found = search(postino, &conditions).await.ok()?;
        let mut states = values(&found, "state");
        states.sort_unstable();
        (states == ["delivered", "quarantined", "refused"]).then_some(())
    };
    until("the mail of three groups", seconds(30), has_all).await?;
    let other = json(postino, &format!("trace --to {BOB} --from {from}")).await?;
    assert_eq!(other, json!([]));
    Ok(())
}

/// `account list --inactive` and `--sort size`, after Alice and Bob have logged in.
pub(super) async fn list_accounts(postino: &Postino) -> Result<()> {
    let desk = "desk@example.org";
    json(postino, &format!("account add {desk} --shared")).await?;
    let large = letter("large@id.test", SENDER, desk, 100_000);
    let is_accepted = async || {
        smtp::send(postino.smtp(), SENDER, &[desk], &large)
            .await
            .ok()
    };
    until("the new account", seconds(30), is_accepted).await?;
    let listed = async |options: &str| {
        let rows = json(postino, &format!("account list {options}"))
            .await
            .ok()?;
        rows.as_array().cloned()
    };
    let is_sorted = async || {
        let rows = listed("--sort size").await?;
        (values(&rows, "address") == [desk, ALICE, BOB]).then_some(())
    };
    until("the largest account first", seconds(30), is_sorted).await?;
    let is_inactive = async || {
        listed("--inactive 90d")
            .await
            .filter(|rows| rows.len() == 1)
    };
    let rows = until("one inactive account", seconds(30), is_inactive).await?;
    assert_eq!(values(&rows, "address"), [desk]);
    assert_eq!(rows[0].get("last_login"), Some(&Value::Null));
    let all = listed("--inactive 0s --sort size")
        .await
        .unwrap_or_default();
    assert!(
        all.len() == 3 && all[1]["last_login"].is_string(),
        "{all:?}"
    );
    let table = postino
        .done(&["account", "list", "--inactive", "90d"])
        .await?;
    assert!(table.contains("never") && !table.contains(BOB), "{table}");
    let months = postino
        .command(&["account", "list", "--inactive", "6m"])
        .await?;
    assert!(
        months.code == 2 && months.stderr.contains("180d"),
        "{months:?}"
    );
    Ok(())
}
