//! DSN (RFC 3461).

use anyhow::Result;
use postino_tests::{ALICE, BOB};

use crate::extensions::{has, inbox, logs, postfix, routed, send, start, texts};

#[tokio::test]
async fn each_request_is_answered_once_by_the_right_server() -> Result<()> {
    let modern = postfix("").await?;
    let old = postfix("smtpd_discard_ehlo_keywords = dsn").await?;
    let postino = start(routed(&[("modern.test", &modern), ("old.test", &old)])).await?;
    let last =
        async |count: usize| anyhow::Ok(inbox(&postino, ALICE, count).await?.remove(count - 1));

    let to = format!("<{BOB}> NOTIFY=SUCCESS ORCPT=rfc822;b+2Bx@example.org");
    send(&postino, "RET=FULL ENVID=id+3D1", &[&to], "local").await?;
    inbox(&postino, BOB, 1).await?;
    let dsn = last(1).await?;
    let fields = "Original-Recipient: rfc822;b+x@example.org\r\n\
                  Final-Recipient: rfc822; bob@example.org\r\nAction: delivered\r\nStatus: 2.0.0";
    has(
        &dsn,
        &["Original-Envelope-Id: id=1", fields, "Subject: local"],
    );
    assert!(!dsn.contains("the body"), "{dsn}");

    // Postfix takes the request over, and answers it.
    let to = "<far@modern.test> NOTIFY=SUCCESS,FAILURE ORCPT=rfc822;first@modern.test";
    send(&postino, "RET=HDRS ENVID=id+3D2", &[to], "passed on").await?;
    let there = texts(&modern.wait_letters(2).await?).concat();
    has(
        &there,
        &[
            "Original-Envelope-Id: id=2",
            "first@modern.test",
            "Action: delivered",
        ],
    );
    inbox(&postino, ALICE, 1).await?;

    let to = ["<far@old.test> NOTIFY=SUCCESS", "<silent@old.test>"];
    send(&postino, "ENVID=3", &to, "relayed").await?;
    let dsn = last(2).await?;
    has(
        &dsn,
        &["far@old.test\r\nAction: relayed", "smtp; 250 2.0.0"],
    );
    assert!(!dsn.contains("rfc822; silent@"), "{dsn}");

    for notify in ["NEVER", "SUCCESS,DELAY"] {
        let to = format!("<nobody@old.test> NOTIFY={notify}");
        send(&postino, "", &[&to], "unreported").await?;
    }
    send(&postino, "RET=FULL", &["<nobody@old.test>"], "failed").await?;
    has(
        &last(3).await?,
        &["Action: failed", "Subject: failed", "the body"],
    );

    // Neither server tells the sender where an alias leads.
    let alias = ["alias", "add", "info@example.org", "secret@modern.test"];
    postino.done(&alias).await?;
    let to = "<info@example.org> NOTIFY=SUCCESS,FAILURE";
    send(&postino, "", &[to], "forwarded").await?;
    logs(&modern, "RCPT TO:<secret@modern.test> NOTIFY=FAILURE").await?;
    let dsn = last(4).await?;
    has(&dsn, &["info@example.org\r\nAction: relayed"]);
    for hidden in ["secret", "modern.test", "Remote-MTA"] {
        assert!(!dsn.contains(hidden), "{dsn}");
    }
    Ok(())
}
