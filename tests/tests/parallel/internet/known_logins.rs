//! The right password works beside old devices and during guessing, on three stores.

use anyhow::{Context, Result, ensure};
use postino_proto::store::v1::known_sources_client::KnownSourcesClient;
use postino_proto::store::v1::{Account, LastLoginRequest};
use postino_tests::jmap::{Reply, basic, http};
use postino_tests::process::binary;
use postino_tests::program::{python, run_with};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::{Value, json};

const HOME: &str = "198.51.100.7";
const OFFICE: &str = "192.0.2.66";
const SECRET: &str = "open-sesame";
const SESSION: &str = "/api/session";
const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];

struct Site(Cluster);

impl Site {
    async fn done(&self, arguments: &[&str]) -> Result<String> {
        self.0.command(arguments).await?.success()
    }

    async fn set_password(&self, user: &str) -> Result<String> {
        let store = format!("--endpoint=http://{}", self.0.address("store-1", "admin")?);
        let passwd = ["account", "passwd", user, "--password-stdin", &store];
        run_with(&binary()?.to_string_lossy(), &passwd, SECRET.as_bytes())
            .await?
            .success()
    }

    /// Three logins, one each by IMAP, POP3 and SMTP. Returns how many succeed.
    async fn sasl(&self, mechanism: &str, from: &str, user: &str, password: &str) -> Result<usize> {
        let imap = self.0.imap()?.to_string();
        let pop3 = self.0.address("access-1", "pop3")?.to_string();
        let smtp = self.0.address("ingress-1", "submission")?.to_string();
        let arguments = [mechanism, user, password, &imap, &pop3, &smtp, from];
        let lines = python(include_str!("../imap/sasl_client.py"), &arguments).await?;
        Ok(lines.lines().filter(|line| line.starts_with("ok")).count())
    }

    async fn request(
        &self,
        method: &str,
        from: &str,
        proof: (&str, &str),
        body: &str,
    ) -> Result<Reply> {
        let headers = [
            ("X-Forwarded-For", from),
            ("Content-Type", "application/json"),
            proof,
        ];
        let web = self.0.address("access-1", "web")?;
        http(web, method, SESSION, &headers, body.as_bytes()).await
    }

    /// The HTTP status of a mail client's login to Bob's account.
    async fn client(&self, from: &str, password: &str) -> Result<u16> {
        let proof = basic(BOB, password);
        Ok(self
            .request("GET", from, ("Authorization", &proof), "")
            .await?
            .status)
    }

    async fn browser(&self, from: &str, user: &str, cookie: &str) -> Result<Reply> {
        let body = json!({"address": user, "password": SECRET}).to_string();
        self.request("POST", from, ("Cookie", cookie), &body).await
    }

    async fn bob(&self) -> Result<Account> {
        let listed = self.done(&["account", "list", "--json"]).await?;
        let rows: Vec<Value> = serde_json::from_str(&listed)?;
        let row = rows.iter().find(|row| row["address"] == BOB);
        let number = |key: &str| {
            row.and_then(|row| row[key].as_u64())
                .context(listed.clone())
        };
        Ok(Account {
            account: number("account")?,
            shard: number("shard")?.try_into()?,
        })
    }

    /// Guesses Bob's password from many networks, until his account is throttled.
    async fn guess(&self) -> Result<()> {
        for n in 0..200 {
            let (from, guess) = (format!("2001:db8:{n}::1"), format!("guess-{n}"));
            if self.client(&from, &guess).await? == 429 {
                return Ok(());
            }
        }
        anyhow::bail!("guessing is not throttled")
    }
}

/// The cookies of the session and of the browser.
fn cookies(login: &Reply) -> Result<(&str, &str)> {
    let set = login
        .headers
        .iter()
        .filter(|(name, _)| name == "set-cookie");
    let mut set = set.filter_map(|(_, value)| value.split(';').next());
    set.next().zip(set.next()).with_context(|| login.text())
}

#[tokio::test]
async fn the_right_password_works_beside_old_devices_and_guessers() -> Result<()> {
    let cluster = Cluster::builder()
        .set("net.proxy_protocol_from", "127.0.0.0/8")
        .set("listen.web", "127.0.0.1:0")
        .set("web.proxies", "127.0.0.0/8")
        .set("auth.plaintext", "always")
        .set("auth.scram", true)
        .set("auth.throttle.network_failures", 3)
        .set("auth.throttle.account_failures", 20)
        .set("auth.throttle.first_wait", "10m")
        .set("access.imap.login_failure_delay", "0s")
        .set("access.pop3.login_failure_delay", "0s")
        .set("ingress.login_failure_delay", "0s")
        // A leader change resets the counts.
        .set("store.placement.automatic", false)
        // Otherwise a recent login is accepted without the throttle.
        .set("auth.cache_ttl", "0s");
    let site = Site(cluster.start().await?);
    an_old_phone_keeps_nobody_out(&site).await?;
    known_sources_outlast_a_move_and_a_restart(&site).await
}

async fn an_old_phone_keeps_nobody_out(site: &Site) -> Result<()> {
    let scram = async |user, password| site.sasl("SCRAM-SHA-256", OFFICE, user, password).await;
    ensure!(
        scram(ALICE, PASSWORD).await? == 0,
        "the demo password works remotely"
    );
    tokio::try_join!(site.set_password(ALICE), site.set_password(BOB))?;
    assert_eq!(scram(ALICE, SECRET).await?, 0, "it could be a lucky guess");
    assert_eq!(scram(BOB, SECRET).await?, 3, "a colleague's first login");
    assert_eq!(site.sasl("LOGIN", OFFICE, ALICE, SECRET).await?, 3);
    // Now her account knows the office.
    assert_eq!(scram(ALICE, PASSWORD).await?, 0);
    assert_eq!(scram(ALICE, SECRET).await?, 3);
    Ok(())
}

async fn known_sources_outlast_a_move_and_a_restart(site: &Site) -> Result<()> {
    let (cluster, bob) = (&site.0, site.bob().await?);
    assert_eq!(site.client(HOME, SECRET).await?, 200);
    let login = site.browser("203.0.113.1", BOB, "").await?;
    let (session, browser) = cookies(&login)?;
    let logout = site.request("DELETE", HOME, ("Cookie", session), "");
    assert_eq!(logout.await?.status, 204);
    let store = format!("http://{}", cluster.address("store-1", "admin")?);
    let store = KnownSourcesClient::connect(store).await?;
    until("the sources are stored", seconds(30), async || {
        let request = LastLoginRequest { account: Some(bob) };
        let stored = store
            .clone()
            .get_login_record(request)
            .await
            .ok()?
            .into_inner();
        (stored.networks.len() == 3 && stored.browsers.len() == 1).then_some(())
    })
    .await?;
    for n in 100..140 {
        assert_eq!(site.client(&format!("203.0.113.{n}"), SECRET).await?, 200);
    }
    site.set_password(BOB).await?;
    let to = (bob.shard % 3 + 1).to_string();
    site.done(&["account", "move", BOB, "--to", &to, "--wait"])
        .await?;
    for store in STORES {
        cluster.kill(store).await?;
    }
    futures::future::try_join_all(STORES.map(|store| cluster.start(store))).await?;
    for shard in 0..=3 {
        cluster.leader(shard).await?;
    }

    site.guess().await?;
    assert_eq!(site.client(HOME, SECRET).await?, 200);
    assert_eq!(site.sasl("SCRAM-SHA-256", OFFICE, BOB, SECRET).await?, 3);
    let other = site.browser("203.0.113.2", ALICE, "").await?;
    for unknown in ["", session, cookies(&other)?.0, cookies(&other)?.1] {
        assert_eq!(site.browser("203.0.113.2", BOB, unknown).await?.status, 429);
    }
    let login = site.browser("203.0.113.3", BOB, browser).await?;
    let (session, renewed) = cookies(&login)?;
    assert_eq!(renewed, browser);
    assert_eq!(site.browser("203.0.113.4", BOB, session).await?.status, 200);

    // Any of these logins may have been an intruder's.
    site.done(&["account", "secure", BOB]).await?;
    site.set_password(BOB).await?;
    site.done(&["account", "enable", BOB]).await?;
    site.guess().await?;
    assert_eq!(site.browser(HOME, BOB, browser).await?.status, 429);
    Ok(())
}
