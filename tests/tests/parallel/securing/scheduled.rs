//! The sender and the grant of a scheduled message are checked when it is due.

use anyhow::Result;
use futures::future::try_join_all;
use postino_tests::{ALICE, BOB};

use super::Office;

const DESK: &str = "desk@example.org";
const REVOKED: &str = "revoked@example.org";
const DISABLED: &str = "disabled@example.org";
const REMOVED: &str = "removed@example.org";
const LEAVER: &str = "leaver@example.org";
const RENAMED: &str = "renamed@example.org";

pub(super) async fn is_checked_at_release(office: &Office) -> Result<()> {
    let users = [REVOKED, DISABLED, REMOVED, LEAVER, RENAMED];
    try_join_all(users.map(|it| office.add(it))).await?;
    office.done(&format!("account add {DESK} --shared")).await?;
    for user in [REVOKED, DISABLED, RENAMED] {
        office
            .done(&format!("share add {DESK} {user} --send-as"))
            .await?;
    }
    // No message is due before the changes, however slow they are.
    let cluster = &office.site.cluster;
    cluster.stop("queue-1").await?;
    let senders = users.into_iter().zip([DESK, DESK, REMOVED, LEAVER, DESK]);
    try_join_all(senders.map(|(user, from)| office.schedule(user, from, 5))).await?;
    let changes = [
        format!("share remove {DESK} {REVOKED}"),
        format!("account disable {DISABLED}"),
        format!("account remove {REMOVED} --yes"),
        format!("account offboard {LEAVER} --to {BOB}"),
        format!("account rename {RENAMED} new@example.org"),
    ];
    try_join_all(changes.iter().map(|it| office.done(it))).await?;
    office.add(REMOVED).await?;

    let watched = [ALICE, DESK, REVOKED, DISABLED, REMOVED, LEAVER];
    let count = || try_join_all(watched.map(|it| office.messages(it)));
    let (before, sent) = (count().await?, office.far.accepted());
    cluster.start("queue-1").await?;
    office.settle().await?;
    let after = count().await?;
    let more = Vec::from_iter(after.iter().zip(before).map(|(new, old)| new - old));
    assert_eq!(office.far.accepted() - sent, 1, "only the renamed user's");
    // The desk has one sent copy, and the DSN of the disabled user. The new holder of an address has nothing.
    assert_eq!(more, [1, 2, 1, 0, 0, 1]);
    let dsn = office
        .imap(REVOKED)
        .await?
        .messages("INBOX")
        .await?
        .concat();
    let dsn = String::from_utf8(dsn)?
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert!(
        dsn.contains("5.7.1") && dsn.contains("may no longer send from"),
        "{dsn}"
    );
    Ok(())
}
