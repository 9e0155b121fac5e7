//! `account rename`, `domain rename`, `account name` and `account add --shared`.

use super::*;

const ANNA: &str = "anna@example.org";

#[tokio::test]
async fn renames_keep_everything_of_an_account() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    let cluster = start(&dns).await?;
    let script = |folder| {
        format!(
            r#"require "fileinto"; if header :is "subject" "{folder}" {{ fileinto "{folder}"; }}"#
        )
    };
    std::fs::write(cluster.path().join("own.sieve"), script("Drafts"))?;
    std::fs::write(cluster.path().join("domain.sieve"), script("Trash"))?;
    run_all(
        &cluster,
        &[
            "sieve put alice@example.org ~/own.sieve --activate",
            "alias add sales@example.org alice@example.org",
            "group add staff@example.org alice@example.org --senders anyone",
            "admin grant alice@example.org --domain example.org",
            "hold add alice@example.org --reason case",
            "account name alice@example.org Ännchen",
        ],
    )
    .await?;
    shared_account(&cluster).await?;
    tokio::try_join!(archives::add(&cluster), shared_logins::check(&cluster))?;
    rename_account(&cluster).await?;
    rename_domain(&cluster).await
}

async fn shared_account(cluster: &Cluster) -> Result<()> {
    let desk = "desk@example.org";
    result(cluster, "account add desk@example.org --shared --name Desk").await?;
    refused(
        cluster,
        "account add desk@example.org --shared",
        1,
        "exists",
    )
    .await?;
    for line in [
        "account enable desk@example.org",
        "admin grant desk@example.org --global",
    ] {
        refused(cluster, line, 1, "has no login").await?;
    }
    refused(
        cluster,
        "account name desk@example.org a\u{1b}b",
        1,
        "control characters",
    )
    .await?;
    assert_eq!(login_code(cluster, desk, "{EXTERNAL}").await?, 535);
    deliver(cluster, "hello", &[desk]).await?;
    let listed = row(cluster, "account list", desk).await?;
    assert_eq!(
        json!([listed["name"], listed["shared"], listed["used_messages"]]),
        json!(["Desk", true, 1])
    );
    Ok(())
}

async fn uids(cluster: &Cluster, user: &str) -> Result<String> {
    let mut imap = Imap::login(cluster.imap()?, user, PASSWORD).await?;
    let status = imap
        .ok("STATUS INBOX (UIDVALIDITY UIDNEXT MESSAGES)")
        .await?;
    Ok(status.find("UIDVALIDITY").context("a status")?.text.clone())
}

async fn rename_account(cluster: &Cluster) -> Result<()> {
    deliver(cluster, "before", &[ALICE]).await?;
    result(
        cluster,
        "account forward set alice@example.org desk@example.org",
    )
    .await?;
    for (new, why) in [
        (BOB, "in use"),
        ("staff@example.org", "in use"),
        ("a@nowhere.test", "not hosted"),
        ("a+b@example.org", "+tag"),
    ] {
        refused(cluster, &format!("account rename {ALICE} {new}"), 1, why).await?;
    }
    let before = uids(cluster, ALICE).await?;
    let mut session = Smtp::greet(cluster.address("ingress-1", "submission")?).await?;
    assert_eq!(session.authenticate(ALICE, PASSWORD).await?.code, 235);
    run_all(
        cluster,
        &["account rename alice@example.org anna@example.org"; 2],
    )
    .await?;

    // The hold covers the session that has the old name.
    let sent = session
        .transaction(ALICE, &[BOB], &message(ALICE, "old-session"))
        .await?;
    assert_eq!(sent.code, 250, "{sent:?}");
    let found = result(cluster, "discovery search --account anna@example.org").await?;
    assert!(found.to_string().contains("old-session"), "{found}");

    assert_eq!(uids(cluster, ANNA).await?, before);
    assert_eq!(login_code(cluster, ALICE, PASSWORD).await?, 535);
    assert_eq!(
        row(cluster, "alias list", "sales@example.org").await?["targets"],
        json!([ANNA])
    );
    deliver(
        cluster,
        "Drafts",
        &[ANNA, "alice+tag@example.org", "staff@example.org"],
    )
    .await?;
    let mut imap = Imap::login(cluster.imap()?, ANNA, PASSWORD).await?;
    assert_eq!(imap.count("Drafts").await?, 3);
    assert_eq!(
        row(cluster, "account list", "desk@example.org").await?["used_messages"],
        4
    );
    Ok(())
}

async fn rename_domain(cluster: &Cluster) -> Result<()> {
    // More than one page.
    let line = |n| format!("u{n}@example.org:{{SHA}}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n");
    std::fs::write(
        cluster.path().join("passwd"),
        String::from_iter((0..300).map(line)),
    )?;
    run_all(
        cluster,
        &[
            "account import ~/passwd",
            "account remove bob@example.org",
            "retention set example.org junk 30d",
            "sieve put --domain example.org --before ~/domain.sieve",
            "queue suspend --sender u1@example.org",
            "queue suspend --sender example.org --domain far.test",
            "domain add other.test",
            "alias add far@other.test anna@example.org",
            "domain alias add other.test example.org",
        ],
    )
    .await?;
    refused(
        cluster,
        "domain rename example.org other.test",
        1,
        "of its own",
    )
    .await?;
    let (anna, before) = ("anna@new.test", uids(cluster, ANNA).await?);
    for _ in 0..2 {
        assert_eq!(
            result(cluster, "domain rename example.org new.test").await?["addresses"],
            306
        );
    }
    assert_eq!(uids(cluster, anna).await?, before);
    assert_eq!(login_code(cluster, "u99@new.test", "password").await?, 235);
    deliver(cluster, "Trash", &[ALICE, "staff@example.org"]).await?;

    // Nothing depends on the old domain.
    run_all(
        cluster,
        &["domain remove example.org", "account restore bob@new.test"],
    )
    .await?;
    deliver(
        cluster,
        "Trash",
        &["far@other.test", "sales@other.test", "staff@new.test"],
    )
    .await?;
    let mut imap = Imap::login(cluster.imap()?, anna, PASSWORD).await?;
    assert_eq!(imap.count("Trash").await?, 5);
    let mut imap = Imap::login(cluster.imap()?, "bob@new.test", PASSWORD).await?;
    assert_eq!(imap.count("INBOX").await?, 1);
    assert_eq!(
        row(cluster, "account list", "desk@new.test").await?["used_messages"],
        9
    );
    assert_eq!(row(cluster, "account list", anna).await?["name"], "Ännchen");
    assert_eq!(
        row(cluster, "admin list", anna).await?["domains"],
        json!(["new.test"])
    );
    assert_eq!(row(cluster, "hold list", anna).await?["reason"], "case");
    assert_eq!(
        result(cluster, "retention list").await?[0]["domain"],
        "new.test"
    );
    assert_eq!(
        result(cluster, "domain dkim list new.test").await?[0]["state"],
        "active"
    );
    // This fails for a sender that is not suspended.
    result(cluster, "queue resume --sender u1@new.test").await?;
    result(cluster, "queue resume --sender new.test --domain far.test").await?;
    Ok(())
}
