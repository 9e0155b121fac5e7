//! Log-ins of clients in different networks, at different processes.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_tests::jail::unpacked;
use postino_tests::process::binary;
use postino_tests::program::{run, run_with};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, Postino};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// An office, in which somebody guesses.
const OFFICE: &str = "192.0.2.66";
const HOME: &str = "198.51.100.7";
/// A password that is good from there, too.
const SECRET: &str = "open-sesame";

/// Where a client can log in.
#[derive(Debug, Clone, Copy)]
enum Server {
    Imap(SocketAddr),
    Pop3(SocketAddr),
    Submission(SocketAddr),
}

/// What a log-in came to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Answer {
    Welcome,
    Wrong,
    Later,
}

struct Client(BufReader<TcpStream>);

impl Client {
    /// Connects; `from` is the address that a proxy would tell, if there is one.
    async fn connect(server: SocketAddr, from: Option<&str>) -> Result<Self> {
        let mut client = Self(BufReader::new(TcpStream::connect(server).await?));
        if let Some(from) = from {
            let header = format!("PROXY TCP4 {from} 127.0.0.1 4711 {}", server.port());
            client.send(&header).await?;
        }
        client.answer().await?;
        Ok(client)
    }

    async fn send(&mut self, line: &str) -> Result<()> {
        let line = format!("{line}\r\n");
        Ok(self.0.get_mut().write_all(line.as_bytes()).await?)
    }

    /// Sends a line, and gives the last line of the answer.
    async fn say(&mut self, line: &str) -> Result<String> {
        self.send(line).await?;
        self.answer().await
    }

    async fn answer(&mut self) -> Result<String> {
        loop {
            let mut answer = String::new();
            let read = self.0.read_line(&mut answer);
            let read = timeout(seconds(60), read).await.context("no answer")??;
            ensure!(read > 0, "the server hung up");
            // SMTP: more lines follow.
            if answer.as_bytes().get(3) != Some(&b'-') || answer.starts_with('-') {
                return Ok(answer);
            }
        }
    }
}

async fn log_in(server: Server, from: &str, user: &str, password: &str) -> Result<Answer> {
    log_in_by(server, Some(from), user, password).await
}

async fn log_in_by(
    server: Server,
    from: Option<&str>,
    user: &str,
    password: &str,
) -> Result<Answer> {
    let (_, answer) = enter(server, from, user, password).await?;
    Ok(answer)
}

/// Logs in, and stays.
async fn enter(
    server: Server,
    from: Option<&str>,
    user: &str,
    password: &str,
) -> Result<(Client, Answer)> {
    let (client, answer, answers) = match server {
        Server::Imap(address) => {
            let mut client = Client::connect(address, from).await?;
            let answer = client.say(&format!("a LOGIN {user} {password}")).await?;
            let answers = [
                "a OK ",
                "a NO [AUTHENTICATIONFAILED] ",
                "a NO [UNAVAILABLE] ",
            ];
            (client, answer, answers)
        }
        Server::Pop3(address) => {
            let mut client = Client::connect(address, from).await?;
            client.say(&format!("USER {user}")).await?;
            let answer = client.say(&format!("PASS {password}")).await?;
            let answers = ["+OK ", "-ERR [AUTH] ", "-ERR [SYS/TEMP] "];
            (client, answer, answers)
        }
        Server::Submission(address) => {
            let mut client = Client::connect(address, from).await?;
            client.say("EHLO client.test").await?;
            let token = STANDARD.encode(format!("\0{user}\0{password}"));
            let answer = client.say(&format!("AUTH PLAIN {token}")).await?;
            (client, answer, ["235 2.7.0 ", "535 5.7.8 ", "454 4.7.0 "])
        }
    };
    let found = answers.iter().position(|start| answer.starts_with(start));
    let found = found.with_context(|| format!("{server:?}: {answer:?}"))?;
    let answer = [Answer::Welcome, Answer::Wrong, Answer::Later][found];
    Ok((client, answer))
}

/// The addresses that the manual's filter finds in a log, by the real `fail2ban-regex`.
async fn banned(log: &str) -> Result<Vec<String>> {
    let manual = include_str!("../../../deploy/docs/login-log.md");
    let filter = manual
        .split("```")
        .find_map(|it| it.strip_prefix("ini\n[Definition]"));
    let (package, directory) = (unpacked("fail2ban")?, tempfile::tempdir()?);
    let path = |name: &str| directory.path().join(name).display().to_string();
    let (log_file, filter_file) = (path("postino.log"), path("postino.conf"));
    std::fs::write(
        &filter_file,
        format!("[Definition]{}", filter.context("a filter")?),
    )?;
    std::fs::write(&log_file, log)?;
    let modules = format!(
        "PYTHONPATH={}/usr/lib/python3/dist-packages",
        package.display()
    );
    let program = format!("{}/usr/bin/fail2ban-regex", package.display());
    // Debian's fail2ban imports modules that later versions of Python have removed.
    let arguments: [&str; 8] = [
        &modules,
        "/usr/bin/python3",
        "-B",
        &program,
        "-o",
        "ip",
        &log_file,
        &filter_file,
    ];
    let found = run("env", &arguments).await?.success()?;
    Ok(found.lines().map(str::to_owned).collect())
}

/// Every refused password gets its own client banned, and no other line or text does.
async fn check_filter(cluster: &Cluster, submission: SocketAddr) -> Result<()> {
    let (forger, victim) = ("198.18.0.1", "203.0.113.9");
    let forged = format!(
        "postino_credential::authenticator: log-in refused client.address={victim} \
         error=authentication failed protocol=\"imap\""
    );
    let account = format!("\"x client.address={victim}\"@example.org");
    cluster
        .command(&["account", "add", &account, "--one-time"])
        .await?
        .success()?;
    let names = [
        forged.clone(),
        format!("x\n2027-01-01T00:00:00.000000Z  INFO {forged}\n"),
        account,
    ];
    for name in &names {
        let answer = log_in(Server::Submission(submission), forger, name, "x").await?;
        assert_ne!(answer, Answer::Welcome);
    }
    let mut client = Client::connect(submission, Some(forger)).await?;
    client.say(&format!("EHLO {forged}")).await?;
    client.say(&format!("MAIL FROM:<{forged}>")).await?;
    client.say("QUIT").await?;

    let log = ["access-1", "access-2", "ingress-1"]
        .map(|it| cluster.log(it))
        .concat();
    let refusals = log.lines().filter(|it| !it.contains(" tracking: "));
    let refusals = refusals.filter_map(|it| it.split_once("log-in refused client.address="));
    let clients = Vec::from_iter(refusals.filter_map(|(_, rest)| rest.split(' ').next()));
    assert!(
        [OFFICE, forger].iter().all(|it| clients.contains(it)),
        "{log}"
    );
    assert!(!clients.contains(&victim), "{log}");
    // From the journal, each line has the time, the host and the process in front.
    let prefixed = log
        .lines()
        .map(|it| format!("Jan 31 08:00:00 mx1 postino[7]: {it}\n"));
    let all = log.clone() + &String::from_iter(prefixed);
    assert_eq!(banned(&all).await?, clients.repeat(2));
    Ok(())
}

#[tokio::test]
async fn guessers_wait_at_every_process_and_others_do_not() -> Result<()> {
    let cluster = Cluster::builder()
        .stores(3)
        .set("net.proxy_protocol_from", "127.0.0.0/8")
        .set("auth.plaintext", "always")
        .set("auth.throttle.network_failures", 4)
        .set("auth.throttle.first_wait", "10m")
        .set("access.imap.login_failure_delay", "0s")
        .set("access.pop3.login_failure_delay", "0s")
        .set("ingress.login_failure_delay", "0s")
        .set("store_client.call_timeout", "3s")
        .set("store_client.attempt_timeout", "3s")
        .start()
        .await?;
    cluster.add("access", 2).await?;
    let servers = [
        Server::Imap(cluster.address("access-1", "imap")?),
        Server::Pop3(cluster.address("access-2", "pop3")?),
        Server::Submission(cluster.address("ingress-1", "submission")?),
        Server::Imap(cluster.address("access-2", "imap")?),
    ];
    for server in servers {
        let demo = log_in(server, HOME, ALICE, PASSWORD).await?;
        assert_eq!(demo, Answer::Wrong, "{server:?}");
    }
    let store = format!("http://{}", cluster.address("store-1", "admin")?);
    for user in [ALICE, BOB] {
        let passwd = [
            "account",
            "passwd",
            user,
            "--password-stdin",
            "--endpoint",
            &store,
        ];
        let changed = run_with(&binary()?.to_string_lossy(), &passwd, SECRET.as_bytes()).await?;
        changed.success()?;
    }
    // Bob works in the office.
    let bob = log_in(servers[0], OFFICE, BOB, SECRET).await?;
    assert_eq!(bob, Answer::Welcome);
    // Hashes of Alice's two end in the same 16 bits.
    let guesses = [
        (ALICE, "guess-21"),
        ("nobody@example.org", "guess-21"),
        (ALICE, "guess-273"),
        ("x@elsewhere.test", "guess-21"),
    ];
    for (server, (user, password)) in servers.into_iter().zip(guesses) {
        let guess = log_in(server, OFFICE, user, password).await?;
        assert_eq!(guess, Answer::Wrong, "{server:?}");
    }
    // By IMAP, POP3 and SMTP.
    for process in ["access-1", "access-2", "ingress-1"] {
        let line = format!("log-in refused client.address={OFFICE}");
        let log = cluster.log(process);
        assert!(log.contains(&line) && !log.contains("guess-"), "{log}");
    }
    for server in servers {
        // Right or wrong, known or not: the answer says nothing.
        for (user, password) in [(ALICE, SECRET), (ALICE, "x"), ("nobody@example.org", "x")] {
            let refused = log_in(server, OFFICE, user, password).await?;
            assert_eq!(refused, Answer::Later, "{server:?} {user} {password}");
        }
        let home = log_in(server, HOME, ALICE, SECRET).await?;
        assert_eq!(home, Answer::Welcome, "{server:?}");
        // POP3 lets one session in at a time, and the last one may not have ended yet.
        if !matches!(server, Server::Pop3(_)) {
            let bob = log_in(server, OFFICE, BOB, SECRET).await?;
            assert_eq!(bob, Answer::Welcome, "{server:?}");
        }
    }

    for (process, protocol) in [
        ("access-1", "imap"),
        ("access-2", "pop3"),
        ("ingress-1", "smtp"),
    ] {
        let (log, fields) = (
            cluster.log(process),
            format!("protocol={protocol:?} user={ALICE:?}"),
        );
        for line in [
            format!("log-in accepted client.address={HOME} {fields}\n"),
            format!(
                "log-in refused client.address={OFFICE} error=too many failed logins {fields}\n"
            ),
        ] {
            assert!(
                log.contains(&line) && !log.contains("nobody@"),
                "{line}{log}"
            );
        }
    }

    // The operator sees each protocol's attempts, and lets the office into Alice's account only.
    let is_listed = async || {
        let listed = cluster.command(&["account", "logins", ALICE, "--json"]);
        let listed = listed.await.ok()?.success().ok()?;
        let listed: serde_json::Value = serde_json::from_str(&listed).ok()?;
        let rows = listed["logins"].as_array()?;
        let has = |protocol: &str, client: &str, outcome: &str| {
            rows.iter().any(|row| {
                row["protocol"] == protocol
                    && row["client"] == client
                    && row["outcome"] == outcome
                    && row["wait_seconds"].is_u64() == (client == OFFICE)
            })
        };
        let has_both = |it: &str| has(it, OFFICE, "throttled") && has(it, HOME, "accepted");
        ["imap", "pop3", "smtp"]
            .into_iter()
            .all(has_both)
            .then_some(())
    };
    until("the logins are listed", seconds(30), is_listed).await?;
    let lifted = cluster.command(&["account", "unthrottle", ALICE]).await?;
    assert!(lifted.success()?.starts_with(&format!("{OFFICE} may")));
    let alice = log_in(servers[0], OFFICE, ALICE, SECRET).await?;
    let nobody = log_in(servers[0], OFFICE, "nobody@example.org", "x").await?;
    assert_eq!((alice, nobody), (Answer::Welcome, Answer::Later));

    check_filter(&cluster, cluster.address("ingress-1", "submission")?).await?;

    // Without a store nobody knows whether a password is wrong.
    for store in ["store-1", "store-2", "store-3"] {
        cluster.kill(store).await?;
    }
    for server in servers {
        for password in [SECRET, "wrong"] {
            // What was read of the store counts for a second.
            until("nobody can tell", seconds(30), async || {
                let answer = log_in(server, "203.0.113.1", ALICE, password).await;
                matches!(answer, Ok(Answer::Later)).then_some(())
            })
            .await?;
            let answer = log_in(server, "203.0.113.1", ALICE, password).await?;
            assert_eq!(answer, Answer::Later, "{server:?}");
        }
    }

    // The accepted logins have outlasted the kill.
    tokio::try_join!(
        cluster.start("store-1"),
        cluster.start("store-2"),
        cluster.start("store-3")
    )?;
    let listed = until("the logins after a restart", seconds(60), async || {
        let listed = cluster.command(&["account", "logins", ALICE]).await;
        listed.ok()?.success().ok()
    });
    let listed = listed.await?;
    for protocol in ["imap", "pop3", "smtp"] {
        let is_own = |row: &str| {
            [protocol, HOME, "accepted"]
                .iter()
                .all(|it| row.contains(it))
        };
        assert!(listed.lines().any(is_own), "{listed}");
    }
    Ok(())
}

/// What the page for users answers to a form: the status, and the page.
async fn page(postino: &Postino, fields: &[&str]) -> Result<(u16, String)> {
    let url = format!("https://{}/", postino.address("account"));
    let mut arguments = vec!["-sSk", "--max-time", "60", "-w", "\n%{http_code}", &url];
    for field in fields {
        arguments.extend(["--data-urlencode", field]);
    }
    let printed = run("curl", &arguments).await?.success()?;
    let (page, status) = printed.rsplit_once('\n').context("a status")?;
    Ok((status.parse()?, page.to_owned()))
}

#[tokio::test]
async fn users_change_their_password_and_have_one_for_each_program() -> Result<()> {
    let postino = Postino::builder()
        .set("listen.account", "127.0.0.1:0")
        .set("access.login_recheck", "0s")
        .set("access.imap.login_failure_delay", "0s")
        .start()
        .await?;
    let imap = Server::Imap(postino.address("imap"));
    let submission = Server::Submission(postino.address("submission"));
    let opens = async |password: &str| {
        let answer = log_in_by(imap, None, ALICE, password).await?;
        anyhow::Ok(answer == Answer::Welcome)
    };

    // By the operator, once the shard has risen to the level that knows them.
    let add = ["account", "app-password", "add", ALICE, "phone"];
    let phone = until("an app password", seconds(30), async || {
        postino.command(&add).await.ok()?.success().ok()
    });
    let phone = phone.await?.trim().to_owned();
    assert!(opens(&phone).await?);
    assert!(opens(&phone.replace('-', "").to_uppercase()).await?);
    let sends = log_in_by(submission, None, ALICE, &phone).await?;
    assert_eq!(sends, Answer::Welcome);
    let again = postino.command(&add).await?;
    assert!(
        again.code == 1 && again.stderr.contains("with this name"),
        "{again:?}"
    );

    // By herself. Only the main password is good for that.
    let (address, main) = (format!("address={ALICE}"), format!("password={PASSWORD}"));
    let (address, main) = (address.as_str(), main.as_str());
    let (status, form) = page(&postino, &[]).await?;
    assert!(
        status == 200 && form.contains("<form method=\"post\""),
        "{form}"
    );
    let list = "action=list";
    for wrong in ["wrong", &phone] {
        let password = format!("password={wrong}");
        let (status, _) = page(&postino, &[address, &password, list]).await?;
        assert_eq!(status, 403);
    }
    let refused = "log-in refused client.address=127.0.0.1";
    assert!(postino.output().contains(refused));
    let laptop = [address, main, "name=laptop", "action=add"];
    let (status, made) = page(&postino, &laptop).await?;
    assert_eq!(status, 200, "{made}");
    let laptop = made
        .split("<code>")
        .nth(1)
        .and_then(|rest| rest.split('<').next());
    let laptop = laptop.context("an app password")?;
    let (_, listed) = page(&postino, &[address, main, list]).await?;
    assert!(
        listed.contains("<li>phone, ") && listed.contains("<li>laptop, "),
        "{listed}"
    );
    assert!(!listed.contains(laptop) && !listed.contains(PASSWORD));

    let new = [
        "new=correct horse",
        "again=correct horse",
        "action=set-password",
    ];
    let short = ["new=horse", "again=horse", "action=set-password"];
    let (status, told) = page(&postino, &[&[address, main][..], &short].concat()).await?;
    assert!(status == 400 && told.contains("8 characters"), "{told}");
    let weak = ["new=iloveyou1", "again=iloveyou1", "action=set-password"];
    let (status, told) = page(&postino, &[&[address, main][..], &weak].concat()).await?;
    assert!(status == 400 && told.contains("too common"), "{told}");
    let (status, told) = page(&postino, &[&[address, main][..], &new].concat()).await?;
    assert_eq!(status, 200, "{told}");
    assert!(!opens(PASSWORD).await?, "it was void when the page said so");
    assert!(opens("\"correct horse\"").await? && opens(laptop).await?);

    let (mut reader, _) = enter(imap, None, ALICE, &phone).await?;
    let (mut sender, _) = enter(submission, None, ALICE, &phone).await?;
    let (mut other, _) = enter(imap, None, ALICE, laptop).await?;
    let revoke = [
        address,
        "password=correct horse",
        "name=phone",
        "action=revoke",
    ];
    assert_eq!(page(&postino, &revoke).await?.0, 200);
    assert!(!opens(&phone).await?);
    // Nor does it help to be connected.
    assert!(reader.say("b NOOP").await?.starts_with("* BYE "));
    let mail = format!("MAIL FROM:<{ALICE}>");
    assert!(sender.say(&mail).await?.starts_with("421 "));
    assert!(other.say("b NOOP").await?.starts_with("b OK "));
    assert!(opens(laptop).await?);
    assert_eq!(page(&postino, &revoke).await?.0, 400, "it is gone");

    // A one-time password is good only for choosing another.
    postino.until_risen().await?;
    let once = postino
        .done(&["account", "passwd", BOB, "--one-time"])
        .await?;
    let (bob, once) = (
        format!("address={BOB}"),
        format!("password={}", once.trim()),
    );
    let (bob, once) = (bob.as_str(), once.as_str());
    let app_password = [bob, once, "name=laptop", "action=add"];
    assert_eq!(page(&postino, &app_password).await?.0, 403);
    let change = [&[bob, once][..], &new].concat();
    assert_eq!(page(&postino, &change).await?.0, 200);
    assert_eq!(page(&postino, &change).await?.0, 403);
    let chosen = log_in_by(imap, None, BOB, "\"correct horse\"").await?;
    assert_eq!(chosen, Answer::Welcome);

    let listed = postino.done(&["account", "app-password", "list", ALICE, "--json"]);
    let listed: serde_json::Value = serde_json::from_str(&listed.await?)?;
    assert_eq!(listed[0]["name"], "laptop");
    assert_eq!(listed.as_array().map(Vec::len), Some(1));
    let revoke = ["account", "app-password", "revoke", ALICE, "laptop"];
    postino.done(&revoke).await?;
    assert!(!opens(laptop).await?);
    Ok(())
}
