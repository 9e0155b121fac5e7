//! A retention rule deletes what its dry run shows, and that mail is recoverable.

use postino_tests::letter::{fresh_id, letter};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB};
use serde_json::json;

use super::*;

const CAROL: &str = "carol@other.test";
/// Messages in Alice's Trash: more than one command deletes.
const MANY: usize = 300;

#[tokio::test]
async fn a_rule_deletes_by_domain_role_and_age() -> Result<()> {
    let cluster = start(Cluster::builder().tls()).await?;
    done(&cluster, "domain add other.test").await?;
    add_account(&cluster, CAROL).await?;
    for (user, count) in [(CAROL, 1), (BOB, 1), (ALICE, MANY)] {
        fill(&cluster, user, count).await?;
    }
    done(&cluster, &format!("hold add {BOB} --reason case-7")).await?;
    refused(
        &cluster,
        "retention set none.test trash 1d",
        "no such domain",
    )
    .await?;
    refused(&cluster, "retention set example.org trash 0s", "1 second").await?;

    let all_shown = async || {
        let shown = rows(&cluster, "retention set example.org trash 1s --dry-run")
            .await
            .ok()?;
        let shown = shown
            .iter()
            .map(|it| json!([it["address"], it["mailbox"], it["messages"]]));
        shown
            .eq([json!([ALICE, "Trash", MANY]), json!([BOB, "Trash", 1])])
            .then_some(())
    };
    until("the dry run shows all of Trash", seconds(120), all_shown).await?;
    assert!(rows(&cluster, "retention list").await?.is_empty());
    assert_eq!(counts(&cluster, ALICE).await?, [1, 1, MANY]);

    // The messages in Junk have an old date, but have only just arrived.
    done(&cluster, "retention set example.org junk 30d").await?;
    assert!(
        rows(&cluster, "retention preview example.org")
            .await?
            .is_empty()
    );
    done(&cluster, "retention set example.org trash 1s").await?;
    for user in [ALICE, BOB] {
        let emptied = async || counts(&cluster, user).await.ok().filter(|it| it[2] == 0);
        assert_eq!(
            until("Trash is emptied", seconds(120), emptied).await?,
            [1, 1, 0]
        );
    }
    assert_eq!(counts(&cluster, CAROL).await?, [1, 1, 1]);

    let remove = "retention remove example.org trash";
    done(&cluster, remove).await?;
    refused(&cluster, remove, "no retention rule").await?;
    for (user, count) in [(ALICE, MANY), (BOB, 1)] {
        done(&cluster, &format!("account recover {user}")).await?;
        assert_eq!(counts(&cluster, user).await?, [1, 1, count]);
    }

    done(&cluster, "retention set other.test sent 1d").await?;
    done(&cluster, &format!("account remove {CAROL}")).await?;
    done(&cluster, "domain remove other.test").await?;
    let left = json!({ "domain": "example.org", "role": "junk", "age": "30d" });
    assert_eq!(rows(&cluster, "retention list").await?, [left]);
    let actions = [
        ("SetRetention", "junk"),
        ("RemoveRetention", "trash"),
        ("RecoverMail", BOB),
    ];
    audited(&cluster, &actions).await?;
    cluster.down().await
}

async fn fill(cluster: &Cluster, user: &str, trash: usize) -> Result<()> {
    let mut session = login(cluster, user).await?;
    let old = "Junk \"01-Jan-2001 00:00:00 +0000\"";
    for mailbox in ["INBOX", old].into_iter().chain(vec!["Trash"; trash]) {
        session
            .append(mailbox, &letter(&fresh_id(), BOB, user, 500))
            .await?;
    }
    Ok(())
}

/// The numbers of messages in INBOX, Junk and Trash.
async fn counts(cluster: &Cluster, user: &str) -> Result<[usize; 3]> {
    let mut session = login(cluster, user).await?;
    let trash = session.count("Trash").await?;
    Ok([
        session.count("INBOX").await?,
        session.count("Junk").await?,
        trash,
    ])
}
