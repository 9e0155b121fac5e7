//! A delegate's own mail while the owner's shard is down. Each shard has one replica, on a store of its own.

use anyhow::{Context, Result};
use postino_tests::wait::{seconds, until};
use serde_json::Value;

use super::sessions::hear;
use super::{Site, append, expect};

#[tokio::test]
async fn list_and_notify_work_while_an_owner_is_down() -> Result<()> {
    let site = Site::start(1).await?;
    let plans = site.share("Plans", "lr").await?;
    let (bob, phone) = (&mut site.bob().await?, &mut site.bob().await?);
    expect(bob, "LIST \"\" *", &plans).await?;

    let accounts: Vec<Value> = serde_json::from_str(&site.done("account list --json").await?)?;
    let shard = u32::try_from(accounts[0]["shard"].as_u64().context("a shard")?)?;
    let alone = until(
        "the owner's shard has its own store",
        seconds(120),
        async || {
            let leader = async |shard| site.0.leader(shard).await.ok();
            let others = [leader(0).await?, leader(3 - shard).await?];
            leader(shard).await.filter(|store| !others.contains(store))
        },
    );
    site.0.kill(&alone.await?).await?;

    let notify = "NOTIFY SET (subtree (INBOX \"Other Users\") (MessageNew MessageExpunge))";
    let (listed, _) = tokio::try_join!(expect(bob, "LIST \"\" *", "INBOX"), phone.ok(notify))?;
    assert!(!listed.contains(&plans), "{listed}");
    append(bob, "INBOX").await?;
    hear(phone, "STATUS INBOX (MESSAGES 1 ").await.map(drop)
}
