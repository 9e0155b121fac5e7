//! `postino events`.

use std::process::Command;

use anyhow::Result;
use postino_tests::process::{Process, binary};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, Postino};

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
