//! Logins across processes, with mutual TLS between them.

use anyhow::{Context, Result};
use postino_tests::imap::Imap;
use postino_tests::status::{HIGHEST, list, until_status};
use postino_tests::{BOB, Cluster, PASSWORD};
use serde_json::Value;

use super::totp::enrol;
use super::{JMAP, SESSION, User, login, problem};

#[tokio::test]
async fn a_login_works_in_every_process_and_moves_with_its_account() -> Result<()> {
    let builder = Cluster::builder().tls().set("store.shards", 2);
    let cluster = builder.set("listen.web", "127.0.0.1:0").start().await?;
    cluster.add("access", 2).await?;
    until_status(&cluster, "store-1", "the newest level", |status| {
        let shards = list(status, "shards");
        let is_up = |shard: &Value| shard["level"].as_u64() >= Some(HIGHEST);
        !shards.is_empty() && shards.iter().all(is_up)
    })
    .await?;
    let one = cluster.address("access-1", "web")?;
    let two = cluster.address("access-2", "web")?;
    let bob = User::log_in(one, BOB, PASSWORD).await?;
    assert_eq!(bob.at(two).status(JMAP).await?, 200);
    // Outside dev, the console is off.
    assert_eq!(bob.status("/api/admin/domains").await?, 404);
    let (_, recovery) = enrol(&bob.at(two)).await?;
    assert!(Imap::login(cluster.imap()?, BOB, PASSWORD).await.is_err());
    for store in ["store-1", "store-2", "store-3"] {
        let grant = cluster.command_at(store, &["admin", "grant", BOB, "--global"]);
        grant.await?.success()?;
    }

    let accounts = cluster.command(&["account", "list", "--json"]).await?;
    let accounts: Vec<Value> = serde_json::from_str(&accounts.success()?)?;
    let row = accounts.iter().find(|row| row["address"] == BOB);
    let to = if row.context("Bob")?["shard"] == 1 {
        "2"
    } else {
        "1"
    };
    let command = ["account", "move", BOB, "--to", to, "--wait"];
    cluster.command(&command).await?.success()?;
    assert_eq!(bob.get(SESSION).await?.json()["admin"]["global"], true);
    assert_eq!(
        problem(&login(two, BOB, PASSWORD, "").await?),
        "401 code-required"
    );
    User::of(two, &login(two, BOB, PASSWORD, &recovery[0]).await?)?;
    assert_eq!(login(one, BOB, PASSWORD, &recovery[0]).await?.status, 401);

    assert_eq!(bob.at(two).status(JMAP).await?, 200);
    assert_eq!(bob.delete(SESSION).await?, 204);
    assert_eq!(bob.at(two).status(JMAP).await?, 401);
    Ok(())
}
