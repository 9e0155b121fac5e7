//! Delivery in pages, while processes are killed and members change.

use super::*;

/// More than routing reads in one call.
const ACCOUNTS: usize = 1_020;

fn users(numbers: std::ops::Range<usize>, suffix: &str) -> String {
    Vec::from_iter(numbers.map(|n| format!("u{n}{suffix}"))).join(" ")
}

async fn until_copies(cluster: &Cluster, copies: u64) -> Result<()> {
    let enough =
        async || (counts(cluster).await.ok()?.values().sum::<u64>() >= copies).then_some(());
    until(&format!("{copies} copies"), seconds(180), enough).await
}

#[tokio::test]
async fn each_member_gets_one_copy_whichever_process_is_killed() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    // Slow pages of 100 members.
    let builder = Cluster::builder()
        .set("store.recipients_limit", 100)
        .set("ingress.max_targets", 100)
        .set("ingress.max_recipients", 100)
        .set("routing.alias_targets", 100)
        .set("queue.settle_delay", "400ms");
    let cluster = start(builder, &dns, ACCOUNTS).await?;
    for line in [
        &format!("group add inner% {}", users(10..1_015, "%")),
        &format!("group add first% bob% inner% {}", users(0..15, "%")),
        &format!("group add second% {}", users(900..ACCOUNTS, "%")),
        "group member add inner% first%",
        "account forward set u1% u1018% inner%",
    ] {
        run(&cluster, line).await?;
    }
    let mut known = counts(&cluster).await?;
    send(&cluster, ALICE, "first% second% u20% FIRST+tag%").await?;

    until_copies(&cluster, 2).await?;
    cluster.kill("queue-1").await?;
    // Bob is on the first page. Without him, a cursor that counts members would skip one.
    run(&cluster, "group member remove first% bob%").await?;
    cluster.kill("routing-1").await?;
    cluster.start("routing-1").await?;
    cluster.start("queue-1").await?;
    for (copies, shard) in [(300, 1), (600, 2)] {
        until_copies(&cluster, copies).await?;
        let leader = until("a leader", seconds(60), async || {
            cluster.leader(shard).await.ok()
        })
        .await?;
        cluster.kill(&leader).await?;
        cluster.start(&leader).await?;
    }
    gain(
        &cluster,
        &mut known,
        &format!("bob {}", users(0..ACCOUNTS, "")),
    )
    .await?;
    cluster.down().await
}
