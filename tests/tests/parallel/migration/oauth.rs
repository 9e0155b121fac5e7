//! `postino migrate imap` with XOAUTH2, against Dovecot's OAuth and a mock identity provider.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use anyhow::Result;
use postino_tests::imap::Imap;
use postino_tests::port::Port;
use postino_tests::{ALICE, PASSWORD, Postino};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::migration::dovecot::Dovecot;

/// As long as Microsoft's.
fn token() -> String {
    "valid".repeat(400)
}

/// Answers one request: for a token (RFC 6749 section 4.4), or about one (RFC 7662).
async fn provide(stream: TcpStream) -> Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while stream.read_line(&mut head).await? > 2 {}
    let head = head.to_lowercase();
    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut form = vec![0; length.unwrap_or("0").parse()?];
    stream.read_exact(&mut form).await?;
    let form = String::from_utf8(form)?;
    let has = |field: &str| form.split('&').any(|it| it == field);
    let grant = [
        "grant_type=client_credentials",
        "client_id=app",
        "client_secret=right",
        "scope=imap",
    ];
    let (status, body) = match head.starts_with("post /token") {
        true if grant.into_iter().all(has) => (
            200,
            format!(r#"{{"token_type":"Bearer","access_token":"{}"}}"#, token()),
        ),
        true => (401, r#"{"error":"invalid_client"}"#.to_owned()),
        false => {
            let active = has(&format!("token={}", token()));
            (200, format!(r#"{{"active":"{active}","email":"{ALICE}"}}"#))
        }
    };
    let response = format!(
        "HTTP/1.1 {status} Done\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n{body}",
        body.len()
    );
    Ok(stream.write_all(response.as_bytes()).await?)
}

#[tokio::test]
async fn tokens_come_from_client_credentials_or_a_file() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let provider = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(provide(stream));
        }
    });
    let directory = tempfile::tempdir()?;
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755))?;
    let (dir, managesieve) = (directory.path().display(), Port::reserve()?);
    let oauth = format!(
        "introspection_mode = post\nintrospection_url = http://{provider}/introspect\n\
         username_attribute = email\nactive_attribute = active\nactive_value = true\n"
    );
    fs::write(format!("{dir}/oauth.conf"), oauth)?;
    let settings = format!(
        "auth_mechanisms = plain xoauth2\nauth_failure_delay = 0\nprotocols = imap sieve\n\
         service anvil {{\nunix_listener anvil-auth-penalty {{\nmode = 0\n}}\n}}\n\
         service managesieve-login {{\ninet_listener sieve {{\nport = {}\n}}\n}}\n\
         passdb {{\ndriver = oauth2\nmechanisms = xoauth2\nargs = {dir}/oauth.conf\n}}\n",
        managesieve.number()
    );
    let users = format!("{ALICE}:{{PLAIN}}old\n");
    let (mut dovecot, postino) =
        tokio::try_join!(Dovecot::start(&users, &settings), Postino::start())?;
    let mut old = Imap::login(dovecot.imap, ALICE, "old").await?;
    for (name, content) in [
        ("right", "right\n".to_owned()),
        ("wrong", "wrong-secret\n".to_owned()),
        (ALICE, format!("{}\r\n", token())),
        ("accounts", format!("{ALICE},wrong-secret\n")),
    ] {
        fs::write(format!("{dir}/{name}"), content)?;
    }
    let client = format!(
        "--oauth-token-url http://{provider}/token --oauth-client-id app --oauth-scope imap \
         --oauth-client-secret-file {dir}"
    );
    for (flags, code, text) in [
        (
            format!("--accounts {dir}/accounts"),
            1,
            "offers XOAUTH2: see --oauth",
        ),
        (format!("{client}/wrong"), 1, "invalid_client"),
        (
            format!("--oauth-token-file {dir}/wrong"),
            1,
            "check the token's scope",
        ),
        (format!("--oauth-token-file {dir}/absent"), 1, "absent: "),
        (format!("{client}/right"), 0, "copied: 5,"),
        (
            format!("--oauth-token-file {dir}/{{user}}"),
            0,
            "copied: 1,",
        ),
    ] {
        old.append("INBOX", b"Subject: a\r\n\r\n").await?;
        let command = format!(
            "migrate imap 127.0.0.1 {ALICE} --port {} --sieve-port {} --tls none --state {dir}/state {flags}",
            dovecot.imap.port(),
            managesieve.number()
        );
        let output = postino
            .command(&command.split(' ').collect::<Vec<_>>())
            .await?;
        let printed = output.text() + &output.stderr;
        assert!(
            output.code == code && printed.contains(text),
            "{flags}: {printed}"
        );
        for absent in ["wrong-secret", "validvalid", "no ManageSieve"] {
            assert!(!printed.contains(absent), "{printed}");
        }
    }
    let mut new = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    assert_eq!(new.count("INBOX").await?, 6);
    dovecot.stop().await
}
