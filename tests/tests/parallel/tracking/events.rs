//! `postino events`.

use std::process::Command;

use anyhow::Result;
use postino_tests::letter::letter;
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::process::{Process, binary};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino, smtp};

use crate::tracking::{json_lines, refuse, send, values};

#[tokio::test]
async fn the_stream_resumes_at_its_cursor_after_a_restart() -> Result<()> {
    let mut postino = Postino::builder().set("store.shards", 1).start().await?;
    let folder = tempfile::tempdir()?;
    let mut command = Command::new(binary()?);
    command.args(["events", "--json", "--after", "0", "--data"]);
    let follower = Process::start(command.arg(postino.data()), &folder.path().join("log"))?;
    let seen = async |count: usize| {
        let lines = async || Some(json_lines(&follower.output())).filter(|it| it.len() >= count);
        until("events", seconds(30), lines).await
    };
    send(postino.smtp(), "one@id.test", ALICE).await?;
    seen(2).await?;
    postino.stop().await?;
    postino.start_again().await?;
    refuse(postino.smtp(), "nobody@example.org").await?;
    let events = seen(3).await?;
    assert_eq!(
        values(&events, "event"),
        ["accepted", "delivered", "refused"]
    );

    let cursor = events[0]["cursor"].to_string();
    let arguments = ["events", "--json", "--no-follow", "--after", &cursor];
    assert_eq!(json_lines(&postino.done(&arguments).await?), events[1..]);
    let past = postino.command(&["events", "--after", "99"]).await?;
    assert!(
        past.code != 0 && past.stderr.contains("past the end"),
        "{past:?}"
    );
    Ok(())
}

#[tokio::test]
async fn each_recipient_has_one_final_event_after_a_kill() -> Result<()> {
    let hop = NextHop::start(Mode::Refuse).await?;
    let route = format!("a.test={}", hop.address());
    let builder = Postino::builder().arguments(["--route", &route]);
    let mut postino = builder.set("store.shards", 1).start().await?;
    postino.until_risen().await?;
    let submission = postino.address("submission");
    let submit = async |to: &str| {
        let message = letter(&format!("for.{to}"), ALICE, to, 600);
        smtp::submit(submission, ALICE, PASSWORD, &[to], &message).await
    };
    submit("x@a.test").await?;
    postino.until_queue_is_empty(seconds(30)).await?;
    hop.set(Mode::Defer);
    let id = submit("y@a.test").await?;
    postino.done(&["queue", "remove", &id]).await?;
    send(postino.smtp(), "last@id.test", BOB).await?;
    postino.kill()?;
    postino.start_again().await?;

    let ended = async || {
        let output = postino.done(&["events", "--json", "--no-follow"]).await;
        let mut events = json_lines(&output.ok()?);
        events.retain(|it| it["event"] != "accepted" && it["event"] != "deferred");
        (events.len() >= 4).then_some(events)
    };
    let events = until("the final events", seconds(30), ended).await?;
    assert_eq!(
        values(&events, "event"),
        ["bounced", "delivered", "cancelled", "delivered"]
    );
    for (event, to) in events.iter().zip(["x@a.test", ALICE, "y@a.test", BOB]) {
        assert_eq!(event["recipients"][0], to);
    }
    assert_eq!(events[2]["reason"], "removed by an operator");
    assert_eq!(events[2]["queue_id"], id.as_str());
    Ok(())
}
