//! `postino group rename`, during and after an upgrade to its feature level.

use postino_tests::status::HIGHEST;

use super::*;

pub(super) const CAP: &str = "POSTINO_FEATURE_LEVEL";

#[tokio::test]
async fn a_renamed_group_keeps_its_members_senders_and_shares() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    let cluster = start(Cluster::builder().environment(CAP, "9"), &dns, 2).await?;
    for line in [
        "group add late% ann@other.test ben@other.test",
        "domain add other.test",
        "group add staff% bob% u0% --senders members",
        "group add all% staff% u1% --senders anyone",
        "alias add door% staff%",
        "share add alice% staff% --rights read",
        "share add staff% bob% --send-as",
        "queue suspend --sender staff%",
    ] {
        run(&cluster, line).await?;
    }
    refused(&cluster, &full("group rename staff% team%"), 1, "level").await?;
    upgrade(&cluster).await?;

    for (line, text) in [
        ("group rename staff% bob%", "is an account"),
        ("group rename staff% all%", "the group exists"),
        ("group rename all% door%", "is an alias"),
        ("group rename staff% team@unknown.test", "not hosted"),
        ("group rename staff% nonsense", "address"),
        ("group rename staff% staff%", "the same"),
        ("group rename bob% team%", "no group"),
    ] {
        refused(&cluster, &full(line), 1, text).await?;
    }
    // The second call is what a client repeats after a lost answer.
    for _ in 0..2 {
        run(&cluster, "group rename staff% team@other.test").await?;
    }
    let shares = run(&cluster, "share list").await?.to_string();
    assert_eq!(shares.matches("team@other.test").count(), 2, "{shares}");
    let queue = run(&cluster, "queue stats").await?.to_string();
    assert!(queue.contains("team@other.test"), "{queue}");

    let known = &mut counts(&cluster).await?;
    send(&cluster, BOB, "team@other.test staff% door%").await?;
    gain(&cluster, known, "bob u0").await?;
    send(&cluster, BOB, "all%").await?;
    gain(&cluster, known, "bob u0 u1").await?;
    for address in ["team@other.test", "staff%"] {
        let error = send(&cluster, ALICE, address).await.err();
        let error = format!("{:#}", error.context("only members may send")?);
        assert!(error.contains("5.7.1"), "{error}");
    }

    // A later owner of the new address gets no mail for the old one.
    run(&cluster, "group rename team@other.test staff%").await?;
    run(&cluster, "alias remove team@other.test").await?;
    run(&cluster, "group add team@other.test u1% --senders anyone").await?;
    send(&cluster, BOB, "staff% door%").await?;
    gain(&cluster, known, "bob u0").await?;
    older_members_wait_for_confirmation(&cluster).await?;
    cluster.down().await
}

/// The cluster is older than its records of past holders, so it binds no member by itself.
async fn older_members_wait_for_confirmation(cluster: &Cluster) -> Result<()> {
    let (ann, ben) = ("ann@other.test", "ben@other.test");
    for address in [ann, ben] {
        run(cluster, &format!("account add {address} --shared")).await?;
    }
    let row =
        |member: &str| json!({"group": full("late%"), "member": member, "state": "unconfirmed"});
    let unconfirmed = "group list --unconfirmed";
    assert_eq!(
        run(cluster, unconfirmed).await?,
        json!([row(ann), row(ben)])
    );
    let confirmed = run(cluster, &format!("group member add late% {ann}")).await?;
    assert_eq!(confirmed["size"], 2);
    let groups = run(cluster, &format!("group list --member {ann}")).await?;
    assert_eq!(groups[0]["address"], full("late%"));
    assert_eq!(run(cluster, unconfirmed).await?, json!([row(ben)]));

    let removed = cluster.command(&["account", "remove", ben]).await?;
    let warning = full(&format!("the group late% names {ben}"));
    assert!(removed.stderr.contains(&warning), "{}", removed.stderr);
    run(cluster, &format!("group member remove late% {ben}")).await?;
    assert_eq!(run(cluster, unconfirmed).await?, json!([]));
    Ok(())
}

pub(super) async fn upgrade(cluster: &Cluster) -> Result<()> {
    for store in ["store-1", "store-2", "store-3"] {
        cluster.stop(store).await?;
        cluster.start_without(store, CAP).await?;
    }
    until_status(cluster, "store-2", "the highest level", |status| {
        let shards = list(status, "shards");
        shards.len() == 3 && shards.iter().all(|it| it["level"] == HIGHEST)
    })
    .await
    .map(drop)
}
