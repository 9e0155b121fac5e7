//! CHUNKING (RFC 3030).

use anyhow::{Context, Result};
use postino_tests::{ALICE, BOB};

use crate::extensions::{begin, inbox, logs, postfix, routed, start, texts};

#[tokio::test]
async fn chunks_reach_a_mailbox_and_each_next_hop_as_one_message() -> Result<()> {
    let modern = postfix("").await?;
    let old = postfix("smtpd_discard_ehlo_keywords = chunking").await?;
    let postino = start(routed(&[("modern.test", &modern), ("old.test", &old)])).await?;

    // Each of these ends the data at some server, if it is relayed as it is.
    let ends = ["\r\n.\r\n", "\n.\n", "\n.\r\n", "\r\n.\n", "\r.\r"];
    let second = |end| format!("text{end}MAIL FROM:<x@modern.test>\r\nDATA\r\n");
    let filler = ".123456789012345678901234567890123456789012345678\r\n".repeat(8000);
    let body = ends.map(second).concat() + &filler + "no line end";
    let message = format!("From: {ALICE}\r\nSubject: chunks\r\n\r\n{body}");
    let expected = body.replace("\r\n", "\n").replace('\r', " ") + "\n";

    let bob = format!("<{BOB}>");
    let to = [bob.as_str(), "<far@modern.test>", "<far@old.test>"];
    let mut smtp = begin(&postino, "", &to).await?;
    let chunks = message.as_bytes().chunks(70_001);
    for chunk in chunks.clone() {
        let command = format!("BDAT {}\r\n", chunk.len());
        smtp.send(&[command.as_bytes(), chunk].concat()).await?;
    }
    for _ in chunks {
        assert_eq!(smtp.reply().await?.code, 250);
    }
    assert!(smtp.expect("BDAT 0 LAST", 250).await?.queue_id().is_some());

    let stored = inbox(&postino, BOB, 1).await?.remove(0);
    assert!(stored.ends_with(&format!("\r\n\r\n{}", expected.replace('\n', "\r\n"))));
    for (postfix, command) in [(&modern, "]: BDAT "), (&old, "]: DATA")] {
        let arrived = postfix.wait_letters(1).await;
        let arrived = texts(&arrived.with_context(|| postino.output())?);
        assert_eq!(arrived.len(), 1);
        assert!(arrived[0].ends_with(&format!("\n\n{expected}")));
        logs(postfix, command).await?;
    }
    Ok(())
}
