//! Stopped readers and uploaders delay no other user.

use anyhow::{Context, Result, bail};
use postino_client::{Channel, Channels};
use postino_config::{ByteSize, GrpcConfig};
use postino_proto::admin::v1::mailboxes_client::MailboxesClient;
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{Account, ListMailboxesRequest, ListMessagesRequest, LookupRequest};
use postino_telemetry::Role;
use postino_tests::imap::{self, Imap};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};

/// Three stores. One unread stream fills the window of a connection.
async fn cluster() -> Result<Cluster> {
    let builder = Cluster::builder().stores(3);
    let builder = builder.set("grpc.stream_window", "64KiB");
    let builder = builder.set("grpc.connection_window", "64KiB");
    builder.set("store.messages_page", 10).start().await
}

/// Fills Bob's INBOX with `2^doublings` copies of one message.
async fn fill(cluster: &Cluster, flags: &str, size: usize, doublings: u32) -> Result<()> {
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    let message = letter(&fresh_id(), ALICE, BOB, size);
    bob.append(&format!("INBOX ({flags})"), &message).await?;
    bob.ok("SELECT INBOX").await?;
    for _ in 0..doublings {
        bob.ok("COPY 1:* INBOX").await?;
        bob.ok("NOOP").await?;
    }
    assert_eq!(bob.count("INBOX").await?, 1_usize << doublings);
    Ok(())
}

/// Alice gets her first message, logs in, selects her INBOX and reads it.
async fn alice_is_served(cluster: &Cluster) -> Result<()> {
    let message = letter(&fresh_id(), "carol@example.net", ALICE, 2000);
    smtp::send(cluster.smtp()?, "carol@example.net", &[ALICE], &message).await?;
    let inbox = imap::inbox(cluster.imap()?, ALICE, PASSWORD, 1).await?;
    assert_eq!(inbox.len(), 1);
    Ok(())
}

/// An admin command's new connection to a store.
fn operator(cluster: &Cluster, store: &str) -> Result<MailboxesClient<Channel>> {
    let config = GrpcConfig {
        stream_window: ByteSize::kib(64),
        ..GrpcConfig::default()
    };
    let endpoint = format!("http://{}", cluster.address(store, "admin")?);
    let channel = Channels::new(config).get(&endpoint, Role::Store)?;
    Ok(MailboxesClient::new(channel))
}

#[tokio::test]
async fn a_stopped_export_delays_no_call_between_stores() -> Result<()> {
    const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];
    let cluster = cluster().await?;
    // Keywords make the list of 512 messages 2.5 MB long.
    let keywords: Vec<_> = (0..50).map(|n| format!("k{n:099}")).collect();
    fill(&cluster, &keywords.join(" "), 500, 9).await?;

    let mut first = operator(&cluster, STORES[0])?;
    let address = BOB.to_owned();
    let found = first.lookup(LookupRequest { address }).await?;
    let Some(Entry::Account(entry)) = found.into_inner().entry else {
        bail!("{BOB} has no account");
    };
    let account = Some(Account {
        account: entry.account,
        shard: entry.shard,
    });
    let mailboxes = || ListMailboxesRequest {
        account,
        ..ListMailboxesRequest::default()
    };
    let listed = first.list_mailboxes(mailboxes()).await?.into_inner();
    let inbox = listed.mailboxes.iter().find(|it| it.name == "INBOX");
    let mailbox = inbox.context("no INBOX")?.mailbox;

    // Two of the stores forward the list from the third.
    let mut stopped = Vec::new();
    for store in STORES {
        let request = ListMessagesRequest {
            account,
            mailbox,
            uids: Vec::new(),
            max_body: 0,
        };
        let mut export = operator(&cluster, store)?;
        stopped.push(export.list_messages(request).await?.into_inner());
    }
    alice_is_served(&cluster).await?;
    for store in STORES {
        let mut other = operator(&cluster, store)?;
        for _ in 0..20 {
            let again = other.list_mailboxes(mailboxes()).await?.into_inner();
            assert_eq!(again.mailboxes.len(), listed.mailboxes.len());
        }
    }

    for mut pages in stopped {
        let mut rows = 0;
        while let Some(page) = pages.message().await? {
            rows += page.messages.len();
        }
        assert_eq!(rows, 512);
    }
    cluster.down().await
}

#[tokio::test]
async fn stopped_fetches_and_appends_delay_no_other_user() -> Result<()> {
    let cluster = cluster().await?;
    // 10 MB, more than the buffers of a socket hold.
    fill(&cluster, "\\Seen", 40_000, 8).await?;
    let mut readers = Vec::new();
    for _ in 0..10 {
        let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
        bob.ok("EXAMINE INBOX").await?;
        bob.begin("FETCH 1:* (ENVELOPE BODY.PEEK[])").await?;
        readers.push(bob);
    }
    let large = letter(&fresh_id(), ALICE, BOB, 700_000);
    let (start, rest) = large.split_at(600_000);
    let append = format!("APPEND INBOX {{{}+}}", large.len());
    let mut writers = Vec::new();
    for _ in 0..4 {
        let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
        bob.begin(&append).await?;
        bob.send(start).await?;
        writers.push(bob);
    }

    alice_is_served(&cluster).await?;
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    let appended = alice.append("INBOX", &large).await?;
    assert!(appended.tagged.starts_with("OK"), "{}", appended.tagged);

    // The stopped sessions can continue.
    assert_eq!(readers[0].finish().await?.literals().len(), 256);
    for bob in &mut writers {
        bob.send(&[rest, b"\r\n"].concat()).await?;
    }
    for bob in &mut writers {
        let appended = bob.finish().await?;
        assert!(appended.tagged.starts_with("OK"), "{}", appended.tagged);
    }
    drop(readers);
    cluster.down().await
}
