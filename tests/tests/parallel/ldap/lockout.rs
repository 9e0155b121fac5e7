//! Neither an old phone nor guessing makes OpenLDAP's password policy lock a user.

use std::ops::Range;

use anyhow::{Context, Result};
use futures::future::try_join_all;
use postino_tests::jmap::{Reply, basic, http};
use postino_tests::wait::{seconds, until};
use serde_json::json;

use super::slapd::{Slapd, set, user};
use super::{SECRET, SYNC, Site};

const PAT: &str = "pat@example.org";
const HOME: &str = "198.51.100.7";
const NEW: &str = "In-the-directory-2";
const POLICY: &str = "dn: cn=policy,o=test\nobjectClass: device\nobjectClass: pwdPolicy\n\
    pwdAttribute: userPassword\npwdLockout: TRUE\npwdMaxFailure: 10";

async fn request(site: &Site, from: &str, proof: (&str, &str), body: &str) -> Result<Reply> {
    let headers = [
        ("X-Forwarded-For", from),
        ("Content-Type", "application/json"),
        proof,
    ];
    let method = if body.is_empty() { "GET" } else { "POST" };
    let web = site.0.address("access-1", "web")?;
    http(web, method, "/api/session", &headers, body.as_bytes()).await
}

/// The status of a login that the access process checks.
async fn client(site: &Site, from: &str, password: &str) -> Result<u16> {
    let proof = basic(PAT, password);
    Ok(request(site, from, ("Authorization", &proof), "")
        .await?
        .status)
}

/// A login that one of the stores checks.
async fn browser(site: &Site, from: &str, password: &str, cookie: &str) -> Result<Reply> {
    let body = json!({"address": PAT, "password": password}).to_string();
    request(site, from, ("Cookie", cookie), &body).await
}

/// Guesses at the same time in several processes, by default each from its own network.
async fn guess(site: &Site, guesses: Range<u32>, from: Option<&str>) -> Result<()> {
    let one = async |n: u32| {
        let (own, guess) = (format!("2001:db8:{n}::1"), format!("guess-{n}"));
        let from = from.unwrap_or(&own);
        let status = match n % 2 {
            0 => client(site, from, &guess).await?,
            _ => browser(site, from, &guess, "").await?.status,
        };
        assert!([401, 429].contains(&status), "{status}");
        anyhow::Ok(())
    };
    try_join_all(guesses.map(one)).await.map(drop)
}

pub(super) async fn scenario(site: &Site, slapd: &Slapd) -> Result<()> {
    let pat = user(
        "pat",
        &format!("mail: {PAT}\npwdPolicySubentry: cn=policy,o=test"),
    );
    slapd.change(&[POLICY.to_owned(), pat]).await?;
    site.done(SYNC).await?;
    let failures = async || slapd.count("pat", "pwdFailureTime").await;
    let login = browser(site, HOME, SECRET, "").await?;
    let mut cookies = login
        .headers
        .iter()
        .filter(|(name, _)| name == "set-cookie");
    let cookie = cookies
        .nth(1)
        .and_then(|(_, value)| value.split(';').next());
    let cookie = cookie.with_context(|| login.text())?;

    let phone = async || {
        let statuses = try_join_all((0..20).map(|_| client(site, HOME, "old"))).await?;
        assert_eq!(statuses, [401; 20]);
        anyhow::Ok(())
    };
    phone().await?;
    assert_eq!(failures().await?, 1);
    guess(site, 0..12, None).await?;
    assert_eq!(failures().await?, 4);

    let stores = ["store-1", "store-2", "store-3"];
    for store in stores {
        site.0.kill(store).await?;
    }
    try_join_all(stores.map(|store| site.0.start(store))).await?;
    site.settle().await?;
    guess(site, 12..18, None).await?;
    assert_eq!(client(site, "203.0.113.1", SECRET).await?, 429);
    let report = site.json(&format!("account logins {PAT}")).await?;
    assert!(
        report["account_wait_seconds"].as_u64() > Some(1800),
        "{report}"
    );
    assert_eq!(failures().await?, 4);
    phone().await?;
    assert!(failures().await? <= 5, "at most one retry is due");
    assert_eq!(client(site, HOME, SECRET).await?, 200);
    assert_eq!(failures().await?, 0);

    // A known browser's typo is bound too, but a known network leaves the last bind to the accepted password.
    guess(site, 18..24, None).await?;
    assert_eq!(browser(site, "203.0.113.2", NEW, cookie).await?.status, 401);
    assert_eq!(failures().await?, 5);
    guess(site, 24..30, Some(HOME)).await?;
    assert_eq!(failures().await?, 7);
    assert_eq!(
        client(site, "203.0.113.3", SECRET).await?,
        200,
        "a phone at a new address"
    );

    slapd.change(&[set("pat", "userPassword", &[NEW])]).await?;
    let works = async || (client(site, HOME, NEW).await.ok()? == 200).then_some(());
    // Sooner than the retry that is due anyway.
    until("the rejected password has become right", seconds(20), works).await?;
    // The next scenario expects no pending change.
    site.done(SYNC).await.map(drop)
}
