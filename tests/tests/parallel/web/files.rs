//! MTA-STS, autoconfig and autodiscover.

use std::net::TcpListener;

use anyhow::{Context, Result};
use postino_tests::Postino;
use postino_tests::dns::Dns;
use postino_tests::program::python;
use postino_tests::wait::{seconds, until};
use serde_json::{Value, json};

use crate::web::{curl, metric};

const POLICY: &str = "/.well-known/mta-sts.txt";
const AUTOCONFIG: &str = "/mail/config-v1.1.xml";
const AUTODISCOVER: &str = "/autodiscover/autodiscover.xml";
const HOSTNAME: [&str; 2] = ["--hostname", "mail.example.org"];

async fn ask(postino: &Postino, host: &str, path: &str, more: &[&str]) -> Result<(u16, String)> {
    let url = format!("http://{}{path}", postino.address("web"));
    curl(&url, &[&["-H", &format!("Host: {host}")], more].concat()).await
}

/// The texts of all elements with this name, as Python's parser reads them.
async fn texts(xml: &str, name: &str) -> Result<String> {
    let script = "import sys, xml.etree.ElementTree as E\n\
        print(*(e.text for e in E.fromstring(sys.argv[1]).findall('.//{*}' + sys.argv[2])), end='')";
    python(script, &[xml, name]).await
}

#[tokio::test]
async fn mail_clients_get_settings_for_hosted_domains_only() -> Result<()> {
    // `dev` starts although its default port is taken.
    let _taken = TcpListener::bind("127.0.0.1:2480");
    let start = || {
        let postino = Postino::builder().arguments(HOSTNAME);
        let postino = postino.set("public.ports.submission", 2587);
        postino.set("web.imap_hostname", "imap.example.org").start()
    };
    let mut postino = start().await?;
    // Another test may have held the port and released it since.
    let _holder = match postino.address("web").port() {
        2480 => Some(std::mem::replace(&mut postino, start().await?)),
        _ => None,
    };
    let get = async |host, path: &str| ask(&postino, host, path, &[]).await;
    let (status, file) = get("autoconfig.example.org", AUTOCONFIG).await?;
    assert_eq!(status, 200);
    let hosts = "imap.example.org mail.example.org mail.example.org mail.example.org";
    assert_eq!(texts(&file, "hostname").await?, hosts);
    assert_eq!(texts(&file, "port").await?, "993 995 465 2587");
    let well_known = format!("/.well-known/autoconfig{AUTOCONFIG}");
    assert_eq!(
        get("Example.org:443", &well_known).await?,
        (200, file.clone())
    );
    for user in ["alice", "nobody", "%3Cx%3E"] {
        let path = format!("{AUTOCONFIG}?emailaddress={user}%40example.org");
        assert_eq!(get("mail.example.org", &path).await?, (200, file.clone()));
    }
    let foreign = format!("{AUTOCONFIG}?emailaddress=a@other.test");
    for (host, path) in [
        ("autoconfig.other.test", AUTOCONFIG),
        ("autoconfig.example.org", &foreign),
        ("mta-sts.other.test", POLICY),
        ("example.org", POLICY),
        ("example.org", "/.well-known/acme-challenge/token"),
        ("example.org", "/metrics"),
    ] {
        assert_eq!(get(host, path).await?.0, 404, "{host}{path}");
    }

    let discover = async |address: &str| {
        let body = format!(
            "<Autodiscover><Request><EMailAddress>{address}</EMailAddress></Request></Autodiscover>"
        );
        ask(
            &postino,
            "autodiscover.example.org",
            AUTODISCOVER,
            &["--data-raw", &body],
        )
        .await
    };
    let (status, alice) = discover("alice@example.org").await?;
    assert_eq!(status, 200);
    assert_eq!(texts(&alice, "Port").await?, "993 995 465");
    assert_eq!(
        discover("nobody@example.org").await?,
        (200, alice.replace("alice", "nobody"))
    );
    let (_, odd) = discover("\"&lt;a&gt;&amp;\"@example.org").await?;
    assert_eq!(
        texts(&odd, "LoginName").await?,
        ["\"<a>&\"@example.org"; 3].join(" ")
    );
    assert_eq!(discover("alice@other.test").await?.0, 404);
    let (status, error) = discover("<").await?;
    assert_eq!(
        (status, texts(&error, "ErrorCode").await?.as_str()),
        (400, "600")
    );
    assert_eq!(discover(&"a".repeat(17 << 10)).await?.0, 413);
    let done = r#"postino_access_web_requests_total{request="autodiscover",outcome="done"}"#;
    assert_eq!(metric(postino.address("http"), done).await, Some(3));
    Ok(())
}

#[tokio::test]
async fn outlook_and_apple_mail_find_their_settings() -> Result<()> {
    let postino = Postino::builder().arguments(HOSTNAME).start().await?;
    let get = async |path: &str| ask(&postino, "autoconfig.example.org", path, &[]).await;
    let locator = "/autodiscover/autodiscover.json";
    let url = format!("https://autodiscover.example.org{AUTODISCOVER}");
    for query in [
        "?Email=nobody%40example.org&Protocol=AutodiscoverV1",
        "/v1.0/alice@example.org?protocol=autodiscoverv1&RedirectCount=1",
    ] {
        let (status, answer) = get(&format!("{locator}{query}")).await?;
        let expected = json!({"Protocol": "AutodiscoverV1", "Url": url});
        assert_eq!((status, serde_json::from_str(&answer)?), (200, expected));
    }
    let (status, error) = get(&format!("{locator}?Protocol=ActiveSync")).await?;
    assert!(
        status == 400 && error.contains("InvalidProtocol"),
        "{error}"
    );
    assert_eq!(get(&format!("{locator}/v1.0/a@other.test")).await?.0, 404);

    let script = "import plistlib, sys, uuid\n\
        profile = plistlib.loads(sys.argv[1].encode()); [mail, *dav] = profile['PayloadContent']\n\
        hosts = [it[key + 'DAVHostName'] for it, key in zip(dav, ('Cal', 'Card'))]\n\
        assert hosts == ['mail.example.org'] * 2\n\
        assert dav[0].get('CalDAVUsername') == dav[1].get('CardDAVUsername') == mail.get('EmailAddress')\n\
        assert uuid.UUID(profile['PayloadUUID']) != uuid.UUID(mail['PayloadUUID'])\n\
        keys = 'Username', 'HostName', 'PortNumber', 'UseSSL'\n\
        print(*(mail.get(way + 'MailServer' + key) for way in ('Incoming', 'Outgoing') for key in keys))";
    let apple = "/mail/apple.mobileconfig";
    for (query, user) in [
        ("", "None"),
        ("?emailaddress=a%26b@example.org", "a&b@example.org"),
    ] {
        let (_, profile) = get(&format!("{apple}{query}")).await?;
        let expected = format!("{user} mail.example.org 993 True {user} mail.example.org 465 True");
        assert_eq!(python(script, &[&profile]).await?.trim(), expected);
    }
    for (address, status) in [("a@other.test", 404), ("%3C@example.org", 400)] {
        assert_eq!(
            get(&format!("{apple}?emailaddress={address}")).await?.0,
            status
        );
    }
    Ok(())
}

#[tokio::test]
async fn the_txt_record_changes_with_the_policy() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let config = directory.path().join("postino.toml");
    std::fs::write(&config, "")?;
    let builder = Postino::builder().arguments(HOSTNAME);
    let builder = builder.arguments([
        "--web",
        "127.0.0.1:0",
        "--config",
        &config.to_string_lossy(),
    ]);
    let mut postino = builder.start().await?;
    let policy = async |postino: &Postino| ask(postino, "mta-sts.example.org", POLICY, &[]).await;
    let expected = "version: STSv1\r\nmode: testing\r\nmx: mail.example.org\r\nmax_age: 604800\r\n";
    assert_eq!(policy(&postino).await?, (200, expected.to_owned()));

    let print = ["domain", "dns", "example.org", "--address", "192.0.2.1"];
    let records = postino.done(&[&print[..], &["--json"]].concat()).await?;
    let records: Vec<Value> = serde_json::from_str(&records)?;
    for label in ["mta-sts", "autoconfig", "autodiscover"] {
        let name = format!("{label}.example.org");
        let alias = json!({ "name": name, "type": "CNAME", "value": "mail.example.org." });
        assert!(records.contains(&alias), "{records:?}");
    }
    let jmap = [&print[..], &["--json", "--jmap-hostname", "web.test"]].concat();
    let with_jmap: Vec<Value> = serde_json::from_str(&postino.done(&jmap).await?)?;
    let added = with_jmap.iter().filter(|one| !records.contains(one));
    let (host, path) = (("SRV", "0 1 443 web.test."), ("TXT", "path=/dav/"));
    let services = [
        ("jmap", host),
        ("caldavs", host),
        ("caldavs", path),
        ("carddavs", host),
        ("carddavs", path),
    ];
    let services = services.map(|(name, (kind, value))| {
        let name = format!("_{name}._tcp.example.org");
        json!({ "name": name, "type": kind, "value": value })
    });
    assert_eq!(added.cloned().collect::<Vec<_>>(), services);
    let zone = postino.done(&print).await?;
    let lines = zone.lines().filter(|line| line.contains(" IN "));
    // An address record serves as well as a CNAME.
    let mut lines: Vec<_> = lines
        .filter(|line| !line.starts_with("autoconfig"))
        .collect();
    lines.push("autoconfig.example.org. A 192.0.2.1");
    let dns = Dns::start(&lines).await?;
    let server = dns.address().to_string();
    let check = ["domain", "check", "example.org", "--dns", &server];
    postino.done(&check).await?;
    // Another domain gets the server's name as its MX, and a host without an address is pointed out.
    postino.done(&["domain", "add", "second.test"]).await?;
    let second = postino.done(&["domain", "dns", "second.test"]).await?;
    assert!(second.contains("MX   10 mail.example.org."), "{second}");
    let other_host = [&check[..], &["--hostname", "mx.example.org"]].concat();
    let warning = postino.command(&other_host).await?.stderr;
    assert!(
        warning.contains("mx.example.org has no A or AAAA"),
        "{warning}"
    );

    postino.stop().await?;
    let settings = "[web]\nhostname = 'web.example.org'\n\
        [web.mta_sts]\nmode = 'enforce'\nmx = ['*.example.org', 'mx.other.test']\nmax_age = '1d'";
    std::fs::write(&config, settings)?;
    postino.start_again().await?;
    let expected = "version: STSv1\r\nmode: enforce\r\nmx: *.example.org\r\nmx: mx.other.test\r\nmax_age: 86400\r\n";
    assert_eq!(policy(&postino).await?.1, expected);
    let outdated = async || {
        let checked = postino.command(&check).await.ok()?;
        (checked.code == 1).then(|| checked.text())
    };
    let advice = until("the records are outdated", seconds(30), outdated).await?;
    for part in [
        "BAD   TXT _mta-sts.example.org: found \"v=STSv1; id=",
        "BAD   CNAME mta-sts.example.org: found mail.example.org.",
        "BAD   CNAME autoconfig.example.org: found 192.0.2.1",
    ] {
        advice
            .find(part)
            .with_context(|| format!("{part} in {advice}"))?;
    }
    let other = postino
        .command(&[&print[..], &["--hostname", "example.org"]].concat())
        .await?;
    assert!(
        other.stderr.contains("not the MX host example.org"),
        "{other:?}"
    );
    Ok(())
}
