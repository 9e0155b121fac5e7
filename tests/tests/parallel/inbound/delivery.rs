//! `Delivered-To` and `X-Original-To`.

use anyhow::{Context, Result};
use postino_tests::imap::{self, Imap};
use postino_tests::{ALICE, BOB, PASSWORD, Postino, smtp};

use crate::inbound::values;

const MESSAGE: &[u8] = b"Subject: parts\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n\
                         --b\r\n\r\none\r\n--b\r\n\r\ntwo\r\n--b--\r\n";

#[tokio::test]
async fn each_copy_names_its_own_recipient_and_no_other() -> Result<()> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    postino.done(&["alias", "add", "@example.org", BOB]).await?;
    let (shop, bank) = ("shop@example.org", "bank@example.org");
    // The first message is delivered by the commit that accepts it.
    smtp::send(postino.smtp(), "", &[shop, bank, shop], MESSAGE).await?;
    smtp::send(postino.smtp(), "", &[ALICE, shop], MESSAGE).await?;

    let bobs = imap::inbox(postino.imap(), BOB, PASSWORD, 2).await?;
    let alices = imap::inbox(postino.imap(), ALICE, PASSWORD, 1).await?;
    for (copy, mailbox, originals, other) in [
        (&bobs[0], BOB, &[shop, bank][..], ALICE),
        (&bobs[1], BOB, &[shop][..], ALICE),
        (&alices[0], ALICE, &[ALICE][..], shop),
    ] {
        let text = String::from_utf8_lossy(copy);
        assert!(text.starts_with("Return-Path: <>\r\nX-Original-To: "));
        assert_eq!(values(copy, "Delivered-To"), [mailbox], "{text}");
        assert_eq!(values(copy, "X-Original-To"), originals, "{text}");
        assert!(copy.ends_with(MESSAGE) && !text.contains(other), "{text}");
    }

    let mut imap = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    imap.ok("EXAMINE INBOX").await?;
    let size = imap.ok("FETCH 1 RFC822.SIZE").await?;
    let expected = format!("RFC822.SIZE {})", alices[0].len());
    size.find(&expected).context("the size of the copy")?;
    let sections = imap.ok("FETCH 1 (BODY[HEADER] BODY[TEXT])").await?;
    assert_eq!(sections.literals().concat(), alices[0]);
    assert_eq!(imap.ok("FETCH 1 BODY[2]").await?.literals(), [b"two"]);
    let found = imap.ok("SEARCH HEADER Delivered-To alice").await?;
    found.find("SEARCH 1").context("a hit")?;
    Ok(())
}
