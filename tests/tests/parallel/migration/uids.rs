//! When `postino import` keeps UIDs and POP3 UIDLs, and when it does not.

use std::fs;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::letter::letter;
use postino_tests::program::run;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

const VALIDITY: u64 = 1_500_000_000;

/// UIDVALIDITY, UIDNEXT and the number of messages.
pub(crate) async fn uid_state(client: &mut Imap, folder: &str) -> Result<[u64; 3]> {
    let status = format!("STATUS {folder} (UIDVALIDITY UIDNEXT MESSAGES)");
    let response = client.ok(&status).await?;
    let line = &response.find("UIDNEXT ").context("no STATUS")?.text;
    let value = |name: &str| -> Result<u64> {
        let (_, rest) = line.split_once(name).context("an item is missing")?;
        Ok(rest.split([' ', ')']).nth(1).unwrap_or_default().parse()?)
    };
    Ok([value("UIDVALIDITY")?, value("UIDNEXT")?, value("MESSAGES")?])
}

/// UID, size and flags of each message, as sorted words.
pub(crate) async fn flagged_uids(client: &mut Imap, folder: &str) -> Result<Vec<String>> {
    client.ok(&format!("EXAMINE {folder}")).await?;
    let response = client.ok("UID FETCH 1:* (FLAGS RFC822.SIZE)").await?;
    let sorted = |text: &str| {
        let words = text.split([' ', '(', ')']);
        let mut words: Vec<_> = words.filter(|w| !["", "\\Recent"].contains(w)).collect();
        words.sort_unstable();
        words.join(" ")
    };
    let lines = response.untagged.iter();
    Ok(lines.map(|line| sorted(&line.text)).collect())
}

/// The lines of POP3's UIDL listing.
pub(crate) async fn uidls(server: SocketAddr, user: &str, password: &str) -> Result<Vec<String>> {
    let (reader, mut writer) = TcpStream::connect(server).await?.into_split();
    let mut lines = BufReader::new(reader).lines();
    lines.next_line().await?;
    let mut listing = Vec::new();
    let (user, pass) = (format!("USER {user}"), format!("PASS {password}"));
    for command in [&user, &pass, "UIDL", "QUIT"] {
        let request = format!("{command}\r\n");
        writer.write_all(request.as_bytes()).await?;
        let reply = lines.next_line().await?.unwrap_or_default();
        ensure!(reply.starts_with("+OK"), "{command}: {reply}");
        while command == "UIDL"
            && let Some(line) = lines.next_line().await?.filter(|line| line != ".")
        {
            listing.push(line);
        }
    }
    Ok(listing)
}

/// Adds messages to a Maildir. Message N has the UID 2N; the first has a saved UIDL. The second is
/// uploaded in chunks at an inline limit of 64 KiB, and the third is too large for a batch.
fn write(maildir: &Path, numbers: RangeInclusive<usize>) -> Result<()> {
    fs::create_dir_all(maildir.join("cur"))?;
    let list = maildir.join("dovecot-uidlist");
    let header = format!("3 V{VALIDITY} N1\n");
    let mut text = fs::read_to_string(&list).unwrap_or(header);
    for number in numbers {
        let size = match number {
            2 => 100_000,
            3 => 400_000,
            _ => 2_000,
        };
        let message = letter(&format!("{number}@old.test"), ALICE, BOB, size);
        fs::write(maildir.join(format!("cur/{number}.old:2,S")), message)?;
        let saved = if number == 1 { "Psaved-1 " } else { "" };
        text += &format!("{} {saved}:{number}.old\n", 2 * number);
    }
    Ok(fs::write(list, text)?)
}

async fn inbox(postino: &Postino, user: &str) -> Result<[u64; 3]> {
    let mut client = Imap::login(postino.imap(), user, PASSWORD).await?;
    uid_state(&mut client, "INBOX").await
}

#[tokio::test]
async fn uids_are_kept_until_both_sides_use_the_same_one() -> Result<()> {
    let builder = Postino::builder().set("store.inline_limit", "64KiB");
    let postino = builder.start().await?;
    postino.until_risen().await?;
    let maildir = tempfile::tempdir()?;
    let import = ["import", BOB, &maildir.path().to_string_lossy()];
    let pop3 = async || uidls(postino.address("pop3"), BOB, PASSWORD).await;
    let mut selected = Imap::login(postino.imap(), BOB, PASSWORD).await?;
    selected.ok("SELECT INBOX").await?;

    write(maildir.path(), 1..=5)?;
    postino.done(&import).await?;
    assert_eq!(inbox(&postino, BOB).await?, [VALIDITY, 11, 5]);
    // A session from before the import sees the messages arrive.
    selected.ok("NOOP").await?;
    let found = selected.ok("UID SEARCH ALL").await?;
    assert!(found.find("SEARCH 2 4 6 8 10").is_some(), "{found:?}");

    // The next run goes on, in more than one batch.
    write(maildir.path(), 6..=500)?;
    postino.done(&import).await?;
    assert_eq!(inbox(&postino, BOB).await?, [VALIDITY, 1001, 500]);
    let listing = pop3().await?;
    assert_eq!(listing[0], "1 saved-1");
    assert_eq!(listing[2], "3 0000000659682f00");
    assert_eq!(listing[499], "500 000003e859682f00");

    let status = postino.done(&["account", "list", "--json"]).await?;
    let accounts: Vec<serde_json::Value> = serde_json::from_str(&status)?;
    let bob = accounts.iter().find(|account| account["address"] == BOB);
    let to = match bob.context("no such account")?["shard"] == 1 {
        true => "2",
        false => "1",
    };
    let moved = ["account", "move", BOB, "--to", to, "--wait"];
    postino.done(&moved).await?;
    assert_eq!(inbox(&postino, BOB).await?, [VALIDITY, 1001, 500]);
    assert_eq!(pop3().await?, listing);

    // Both servers receive a message. Nothing is lost, and clients are told to forget their UIDs.
    let mut client = Imap::login(postino.imap(), BOB, PASSWORD).await?;
    client.append("INBOX", b"Subject: new\r\n\r\n").await?;
    write(maildir.path(), 501..=501)?;
    let report = postino.command(&import).await?;
    let said = report.stderr.clone() + &report.success()?;
    assert!(said.contains("other mail has taken UIDs"), "{said}");
    let [validity, _, messages] = inbox(&postino, BOB).await?;
    assert_ne!(validity, VALIDITY);
    assert_eq!(messages, 502);
    assert_eq!(pop3().await?[..500], listing);
    Ok(())
}

/// Imports into Bob's account. Returns the exit code, and INBOX's `messages`, `refused` and `uids`.
async fn import_row(postino: &Postino, maildir: &Path) -> Result<Value> {
    let import = ["import", BOB, &maildir.to_string_lossy(), "--json"];
    let output = postino.command(&import).await?;
    let summary: Value = serde_json::from_slice(&output.stdout)?;
    let row = &summary["folders"][0];
    Ok(json!([
        output.code,
        row["messages"],
        row["refused"],
        row["uids"]
    ]))
}

async fn assert_uids(postino: &Postino, search: &str, uids: &str) -> Result<()> {
    let mut client = Imap::login(postino.imap(), BOB, PASSWORD).await?;
    client.ok("EXAMINE INBOX").await?;
    let found = client.ok(&format!("UID SEARCH {search}")).await?;
    assert!(found.find(&format!("SEARCH {uids}")).is_some(), "{found:?}");
    Ok(())
}

#[tokio::test]
async fn a_repeat_after_a_quota_refusal_keeps_all_uids() -> Result<()> {
    let postino = Postino::builder()
        .set("store.inline_limit", "64KiB")
        .set("store.census_interval", "200ms")
        .start()
        .await?;
    postino.until_risen().await?;
    let directory = tempfile::tempdir()?;
    let maildir = directory.path();
    write(maildir, 1..=6)?;
    // The second message exceeds the first quota in a batch, and the third exceeds the second one as a
    // stream. The last three would fit each time.
    for (quota, refused) in [("16KiB", 5), ("200KiB", 4)] {
        let said = postino.done(&["account", "quota", BOB, quota]).await?;
        assert!(said.contains(&quota.replace('K', " K")), "{said}");
        let row = import_row(&postino, maildir).await?;
        assert_eq!(row, json!([1, 1, refused, "unfinished"]));
        assert_ne!(inbox(&postino, BOB).await?[0], VALIDITY);
    }
    let by_count = ["account", "quota", BOB, "none", "--messages", "3"];
    postino.done(&by_count).await?;
    let row = import_row(&postino, maildir).await?;
    assert_eq!(row, json!([1, 1, 3, "unfinished"]));
    postino.done(&["account", "quota", BOB, "none"]).await?;
    let row = import_row(&postino, maildir).await?;
    assert_eq!(row, json!([0, 3, 0, "kept"]));
    assert_eq!(inbox(&postino, BOB).await?, [VALIDITY, 13, 6]);
    assert_uids(&postino, "ALL", "2 4 6 8 10 12").await?;
    the_quota_warning_waits_for_other_mail(&postino, maildir).await
}

async fn the_quota_warning_waits_for_other_mail(postino: &Postino, maildir: &Path) -> Result<()> {
    let until_warned = async |user: &str, messages: u64| {
        let is_warned = async || (inbox(postino, user).await.ok()?[2] == messages).then_some(());
        until("the quota warning", seconds(60), is_warned).await
    };
    let append = async |user: &str| -> Result<()> {
        let mut client = Imap::login(postino.imap(), user, PASSWORD).await?;
        client.append("INBOX", b"Subject: new\r\n\r\n").await?;
        Ok(())
    };
    // Alice's warning shows that Bob's quota has been examined.
    postino.done(&["account", "quota", BOB, "560KiB"]).await?;
    postino
        .done(&["account", "quota", ALICE, "none", "--messages", "1"])
        .await?;
    append(ALICE).await?;
    until_warned(ALICE, 2).await?;
    write(maildir, 7..=7)?;
    assert_eq!(
        import_row(postino, maildir).await?,
        json!([0, 1, 0, "kept"])
    );
    assert_eq!(inbox(postino, BOB).await?, [VALIDITY, 15, 7]);
    append(BOB).await?;
    until_warned(BOB, 9).await
}

#[tokio::test]
async fn a_message_that_was_left_behind_takes_no_uid_of_newer_mail() -> Result<()> {
    let postino = Postino::start().await?;
    postino.until_risen().await?;
    let directory = tempfile::tempdir()?;
    let maildir = directory.path();
    write(maildir, 1..=4)?;
    let second = maildir.join("cur/2.old:2,S");
    let content = fs::read(&second)?;
    fs::write(&second, "CRYPTED\x03\x07\x02")?;
    let row = import_row(&postino, maildir).await?;
    assert_eq!(row, json!([1, 3, 0, "kept"]));

    fs::write(&second, content)?;
    write(maildir, 5..=6)?;
    for stored in [3, 0] {
        let row = import_row(&postino, maildir).await?;
        assert_eq!(row, json!([0, stored, 0, "new"]));
        assert_eq!(inbox(&postino, BOB).await?, [VALIDITY, 14, 6]);
    }
    assert_uids(&postino, "ALL", "2 6 8 10 12 13").await?;
    assert_uids(&postino, "LARGER 90000 SMALLER 110000", "13").await?;

    // A copy in a home, with other file times. One message has another UID here.
    let home = tempfile::tempdir()?;
    let copy = home.path().join("Maildir");
    write(&copy, 1..=6)?;
    for number in 1..=6 {
        let name = format!("cur/{number}.old:2,S");
        fs::copy(maildir.join(&name), copy.join(&name))?;
        fs::File::open(copy.join(name))?.set_modified(std::time::UNIX_EPOCH)?;
    }
    fs::write(home.path().join(".dovecot.sieve"), "keep;")?;
    let output = postino
        .command(&["import", BOB, &copy.to_string_lossy()])
        .await?;
    let said = output.text() + &output.stderr;
    assert!(
        said.contains("scripts beside it are not imported"),
        "{said}"
    );
    assert_eq!(
        import_row(&postino, home.path()).await?,
        json!([0, 0, 0, "new"])
    );
    let packed = tempfile::NamedTempFile::with_suffix(".tar")?;
    let (packed, home) = (
        packed.path().to_string_lossy(),
        home.path().to_string_lossy(),
    );
    fs::create_dir(format!("{home}/sieve"))?;
    fs::write(format!("{home}/sieve/main.sieve"), "keep;")?;
    run("tar", &["-cf", &packed, "-C", &home, "."])
        .await?
        .success()?;
    let output = postino
        .command(&["import", BOB, &packed, "--dry-run"])
        .await?;
    assert!(output.stderr.contains("postino sieve import"), "{output:?}");
    assert_eq!(output.code, 1, "{output:?}");
    assert_eq!(inbox(&postino, BOB).await?, [VALIDITY, 14, 6]);
    Ok(())
}
