//! Text search in an account with many small mailboxes.

use anyhow::{Context, Result, ensure};
use postino_tests::Cluster;
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, http};
use postino_tests::wait::{seconds, until};
use serde_json::json;

use crate::jmap::pods::{move_alice, start};

const FOLDERS: usize = 24;

async fn append(imap: &mut Imap, mailbox: &str, subject: &str, body: &str) -> Result<()> {
    let message = format!("Subject: {subject}\r\n\r\n{body}\r\n");
    let response = imap.append(mailbox, message.as_bytes()).await?;
    ensure!(response.tagged.starts_with("OK"), "{}", response.tagged);
    Ok(())
}

/// The sorted subjects of the emails that contain a text.
async fn subjects(jmap: &Jmap, text: &str) -> Result<Vec<String>> {
    let found = jmap
        .call("Email/query", json!({"filter": {"text": text}}))
        .await?;
    let arguments = json!({"ids": found["ids"], "properties": ["subject"]});
    let emails = jmap.call("Email/get", arguments).await?;
    let mut subjects = Vec::new();
    for email in emails["list"].as_array().context("a list")? {
        subjects.push(email["subject"].as_str().context("a subject")?.to_owned());
    }
    subjects.sort();
    Ok(subjects)
}

/// The successful calls of `FindText` and of `Fetch`, on all stores.
async fn calls(cluster: &Cluster) -> Option<[u64; 2]> {
    let mut counts = [0_u64; 2];
    for store in ["store-1", "store-2", "store-3"] {
        let address = cluster.address(store, "http").ok()?;
        let page = http(address, "GET", "/metrics", &[], b"")
            .await
            .ok()?
            .text();
        for (method, count) in ["FindText", "Fetch"].iter().zip(&mut counts) {
            let labels = format!("method=\"{method}\",code=\"OK\"");
            for line in page.lines() {
                if line.starts_with("postino_grpc_requests_total") && line.contains(&labels) {
                    *count += line.rsplit_once(' ')?.1.parse::<u64>().ok()?;
                }
            }
        }
    }
    Some(counts)
}

/// Waits until a search takes one lookup, and reads no mail.
async fn until_indexed(cluster: &Cluster, jmap: &Jmap) -> Result<()> {
    let is_indexed = async || {
        let [lookups, fetches] = calls(cluster).await?;
        let query = json!({"filter": {"text": "absent"}});
        jmap.call("Email/query", query).await.ok()?;
        (calls(cluster).await? == [lookups + 1, fetches]).then_some(())
    };
    until("a search reads no mail", seconds(60), is_indexed).await
}

#[tokio::test]
async fn a_repeated_search_of_many_small_mailboxes_reads_no_mail() -> Result<()> {
    let (cluster, mut alice, other) = start(Cluster::builder().stores(3)).await?;
    let (jmap, imap) = (&alice.jmap, &mut alice.imap);
    for folder in 0..FOLDERS {
        let name = format!("f{folder}");
        imap.ok(&format!("CREATE {name}")).await?;
        append(imap, &name, "first", "hay").await?;
        let body = if folder % 10 == 3 { "a needle" } else { "hay" };
        append(imap, &name, &name, body).await?;
    }
    assert_eq!(subjects(jmap, "needle").await?, ["f13", "f23", "f3"]);
    until_indexed(&cluster, jmap).await?;
    assert_eq!(subjects(&other, "needle").await?, ["f13", "f23", "f3"]);

    // New mail, a move, an expunge and a deleted mailbox, none of which the index has seen.
    append(imap, "f0", "new", "more needles").await?;
    for command in [
        "SELECT f3",
        "MOVE 2 f4",
        "SELECT f13",
        "STORE 2 +FLAGS (\\Deleted)",
        "CLOSE",
        "DELETE f22",
    ] {
        imap.ok(command).await?;
    }
    assert_eq!(subjects(jmap, "needle").await?, ["f23", "f3", "new"]);

    // Enough new mail to have the index written again. Two each, because a read of one message is no call.
    for name in ["f5", "f6", "f7", "f8"].repeat(2) {
        append(imap, name, "later", "straw").await?;
    }
    until_indexed(&cluster, jmap).await?;
    assert_eq!(subjects(jmap, "needle").await?, ["f23", "f3", "new"]);
    assert_eq!(subjects(jmap, "straw").await?, ["later"; 8]);

    move_alice(&cluster).await?;
    until_indexed(&cluster, jmap).await?;
    assert_eq!(subjects(jmap, "needle").await?, ["f23", "f3", "new"]);
    Ok(())
}
