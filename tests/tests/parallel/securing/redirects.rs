//! Redirects and forwarding to outside addresses, of a disabled account and in a domain that forbids them.

use anyhow::Result;
use postino_tests::BOB;
use serde_json::json;

use super::Office;

const UNA: &str = "una@example.org";

/// Sends Una a message. Returns how many more far.test, Una and Bob then have, and the trace.
async fn reaches(office: &Office) -> Result<([u64; 3], String)> {
    let count = async || -> Result<[u64; 3]> {
        let (una, bob) = tokio::try_join!(office.messages(UNA), office.messages(BOB))?;
        Ok([office.far.accepted() as u64, una, bob])
    };
    let before = count().await?;
    let id = office.send(UNA).await?;
    office.settle().await?;
    let after = count().await?;
    let more = [0, 1, 2].map(|it| after[it] - before[it]);
    Ok((more, office.done(&format!("trace {id}")).await?))
}

pub(super) async fn stop_at_the_boundary(office: &Office) -> Result<()> {
    office.add(UNA).await?;
    let script = r#"require "enotify"; notify "mailto:phone@far.test";
        redirect "home@far.test"; redirect "bob@example.org";"#;
    office.activate(UNA, script).await?;
    let shown = office.done(&format!("account forward show {UNA}")).await?;
    assert!(
        shown.contains("\"main\" redirects to home@far.test"),
        "{shown}"
    );
    assert!(shown.contains("notifies phone@far.test"), "{shown}");
    assert!(!shown.contains("does not forward"), "{shown}");

    office.done(&format!("account disable {UNA}")).await?;
    let (more, trace) = reaches(office).await?;
    assert_eq!(more, [0, 1, 1], "{trace}");
    assert!(
        trace.contains("not sent: the account is disabled"),
        "{trace}"
    );
    office.done(&format!("account enable {UNA}")).await?;
    assert_eq!(reaches(office).await?.0, [2, 0, 1]);

    let forward = format!("account forward set {UNA} old@far.test --no-copy");
    office.done(&forward).await?;
    office.done("account forward forbid example.org").await?;
    let refusal = office.done(&forward).await.err();
    assert!(
        format!("{refusal:?}").contains("forbids forwarding"),
        "{refusal:?}"
    );
    let why = "the domain forbids forwarding to outside addresses";
    let row = |by: &str, target: &str| json!({"address": UNA, "by": by, "target": target, "outside": true, "suspended": why});
    assert_eq!(
        office.json("account forward list --outside").await?,
        json!([
            row("forward", "old@far.test"),
            row("redirect", "home@far.test"),
            row("notify", "phone@far.test"),
        ])
    );
    assert_eq!(reaches(office).await?.0, [0, 1, 1]);

    // The domain's own script is not confined, and setting it keeps the policy.
    let journal = office.site.cluster.path().join("journal.sieve");
    let script = r#"require ["copy", "envelope"];
        if envelope "to" "una@example.org" { redirect :copy "journal@far.test"; }"#;
    std::fs::write(&journal, script)?;
    let put = format!(
        "sieve put --domain example.org --before {}",
        journal.display()
    );
    office.done(&put).await?;
    assert_eq!(reaches(office).await?.0, [1, 1, 1]);
    office
        .done("sieve remove --domain example.org --before")
        .await?;

    office.done("account forward allow example.org").await?;
    assert_eq!(reaches(office).await?.0, [1, 0, 0]);
    Ok(())
}
