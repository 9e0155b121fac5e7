//! Special uses and shared UIDVALIDITYs of migrated and imported mailboxes, and the spam training that
//! follows those uses, on three stores.

use std::fs;

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::program::run;
use postino_tests::status::{list, until_status};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};

use crate::migration::dovecot::Dovecot;
use crate::migration::uids::uid_state;

/// The sorted mailboxes, each with its special use.
pub(super) async fn roles(client: &mut Imap) -> Result<String> {
    let listed = client.ok("LIST \"\" *").await?;
    let mailbox = |line: &str| {
        let (attributes, name) = line.split_once(" \"/\" ")?;
        let mut words = vec![name.trim().trim_matches('"')];
        let uses = ["\\Archive", "\\Drafts", "\\Junk", "\\Sent", "\\Trash"];
        words.extend(uses.iter().filter(|it| attributes.contains(**it)));
        Some(words.join(" "))
    };
    let lines = listed.untagged.iter();
    let mut mailboxes: Vec<_> = lines.filter_map(|line| mailbox(&line.text)).collect();
    mailboxes.sort();
    Ok(mailboxes.join(", "))
}

#[tokio::test]
async fn each_role_has_one_mailbox_and_folders_share_a_uidvalidity() -> Result<()> {
    let settings = "namespace inbox {\nmailbox \"Sent Items\" {\nspecial_use = \\Sent\n}\n\
                    mailbox Bin {\nspecial_use = \\Trash\n}\n}\n";
    let users = format!("{ALICE}:{{PLAIN}}old\n");
    let cluster = Cluster::builder().stores(3).tls().start();
    let (mut dovecot, cluster) = tokio::try_join!(Dovecot::start(&users, settings), cluster)?;
    until_status(&cluster, "store-1", "feature level 9", |status| {
        let shards = list(status, "shards");
        !shards.is_empty() && shards.iter().all(|it| it["level"].as_u64() >= Some(9))
    })
    .await?;
    let mut old = Imap::login(dovecot.imap, ALICE, "old").await?;
    let configuration = dovecot.passwd().with_file_name("dovecot.conf");
    let folders = ["Bin", "Sent", "Sent Items", "Spam"];
    for name in folders {
        old.ok(&format!("CREATE \"{name}\"")).await?;
        // Exchange gives many folders this value.
        let update = format!(
            "-c {} mailbox update -u {ALICE} --uid-validity 14 --min-next-uid 7",
            configuration.display()
        );
        let arguments: Vec<&str> = update.split(' ').chain([name]).collect();
        run("doveadm", &arguments).await?.success()?;
        old.append(&format!("\"{name}\""), b"Subject: a\r\n\r\n")
            .await?;
    }
    let mut new = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    new.append("Trash", b"Subject: used\r\n\r\n").await?;

    let directory = tempfile::tempdir()?;
    let dir = directory.path().display();
    fs::write(format!("{dir}/accounts"), format!("{ALICE},old\n"))?;
    let command = format!(
        "migrate imap 127.0.0.1 --port {} --tls none --no-sieve --state {dir}/state --accounts {dir}/accounts",
        dovecot.imap.port()
    );
    let command: Vec<&str> = command.split(' ').collect();
    for (store, is_first) in [("store-2", true), ("store-3", false)] {
        let text = cluster.command_at(store, &command).await?.success()?;
        assert_eq!(text.contains("Trash is in use"), is_first, "{text}");
        let expected = "Archive \\Archive, Bin, Drafts \\Drafts, INBOX, Sent, Sent Items \\Sent, Spam \\Junk, Trash \\Trash";
        assert_eq!(roles(&mut new).await?, expected);
        for name in folders {
            assert_eq!(
                uid_state(&mut new, &format!("\"{name}\"")).await?,
                [14, 8, 1],
                "{name}"
            );
        }
    }

    old.append("Spam", b"Subject: prize\r\n\r\nclaim the jackpot\r\n")
        .await?;
    for (name, text) in [("INBOX", "the agenda"), ("\"Sent Items\"", "the minutes")] {
        let message = format!("Subject: meeting\r\n\r\n{text}\r\n");
        old.append(&format!("{name} (\\Seen)"), message.as_bytes())
            .await?;
    }
    let offered = cluster.command(&command).await?.stderr;
    assert!(offered.contains("add --train-spam"), "{offered}");
    let train = [&command[..], &["--train-spam"]].concat();
    let text = cluster.command(&train).await?.success()?;
    assert!(text.contains("with 2 spam and 1 ham samples"), "{text}");

    for name in ["Inbox", "Sent Items", "Archive"] {
        fs::create_dir_all(format!("{dir}/pst/Outlook Data File/{name}"))?;
        let mbox = "From \"a@example.net\" Mon Mar  2 10:00:00 2020\nSubject: a\n\ntext\n";
        fs::write(format!("{dir}/pst/Outlook Data File/{name}/mbox"), mbox)?;
    }
    cluster
        .command(&["import", BOB, &format!("{dir}/pst")])
        .await?
        .success()?;
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    let expected =
        "Archive \\Archive, Drafts \\Drafts, INBOX, Junk \\Junk, Sent Items \\Sent, Trash \\Trash";
    assert_eq!(roles(&mut bob).await?, expected);
    assert_eq!(bob.count("INBOX").await?, 1);
    dovecot.stop().await
}
