//! Checks the search index that the small mailboxes of an account share.

use anyhow::{Context, Result, ensure};
use postino_proto::store::v1::{FindTextRequest, ListMailboxesRequest, TextNeedle, TextScope};
use postino_proto::uid_set;

use crate::imap::Imap;
use crate::wait::{seconds, until};
use crate::{Cluster, PASSWORD, store};

/// Has a store build a user's shared index, and compares its matches for a word with those of IMAP's SEARCH.
/// Adds four mailboxes with that word, which are enough for an index.
pub async fn check_pool(cluster: &Cluster, user: &str, word: &str) -> Result<()> {
    let mut imap = Imap::login(cluster.imap()?, user, PASSWORD).await?;
    let message = format!("Subject: pooled\r\n\r\n{word}\r\n");
    for name in ["pool1", "pool2", "pool3", "pool4"] {
        // An earlier check may have created it.
        imap.command(&format!("CREATE {name}")).await?;
        let response = imap.append(name, message.as_bytes()).await?;
        ensure!(response.tagged.starts_with("OK"), "{}", response.tagged);
    }
    let (client, account) = store::connect(cluster, user).await?;
    let request = FindTextRequest {
        account: Some(account),
        needles: vec![TextNeedle {
            scope: TextScope::Body.into(),
            text: word.to_owned(),
            field: String::new(),
        }],
        small_mailboxes: true,
        ..FindTextRequest::default()
    };
    let indexed = async || {
        let found = client.find_text(request.clone()).await.ok()?;
        let is_indexed = found.small_mailboxes.iter().all(|it| !it.uids.is_empty());
        is_indexed.then_some(found)
    };
    let found = until("the small mailboxes are indexed", seconds(60), indexed).await?;
    let matches = found.matches.first().context("the word's matches")?;
    let possible = uid_set::decode(&matches.possible)?;
    let certain = uid_set::decode(&matches.certain)?;
    ensure!(certain.len() >= 4, "{} certain matches", certain.len());

    let request = ListMailboxesRequest {
        account: Some(account),
        ..ListMailboxesRequest::default()
    };
    let listed = client.list_mailboxes(request).await?.mailboxes;
    for small in &found.small_mailboxes {
        let state = listed.iter().find(|it| it.mailbox == small.mailbox);
        let name = &state.context("a listed mailbox")?.name;
        imap.ok(&format!("EXAMINE \"{name}\"")).await?;
        let response = imap.ok(&format!("UID SEARCH BODY {word}")).await?;
        let line = response.find("SEARCH").context("a SEARCH response")?;
        let words = line.text.split_whitespace();
        let hits: Vec<u32> = words.filter_map(|it| it.parse().ok()).collect();
        for (number, uid) in (small.first_number..).zip(&small.uids) {
            let is_right = match hits.contains(uid) {
                true => possible.contains(number),
                false => !certain.contains(number),
            };
            ensure!(is_right, "the index is wrong about UID {uid} of {name}");
        }
    }
    Ok(())
}
