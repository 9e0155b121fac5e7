//! `postino migrate imap` against a real Dovecot.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use postino_tests::imap::{Imap, inbox};
use postino_tests::pki::Ca;
use postino_tests::port::Port;
use postino_tests::{ALICE, BOB, PASSWORD, Postino, smtp};
use serde_json::Value;
use tempfile::TempDir;

use crate::migration::dovecot::Dovecot;
use crate::migration::uids::{flagged_uids, uid_state, uidls};

const OLD: &str = "old-pässword";
const MASTER: &str = "master-secret";
/// A folder below a `\Noselect` parent, on the source and in Postino.
const NESTED: (&str, &str) = (
    r#""INBOX.Work.Entw&APw-rfe \"a\"""#,
    r#""Work/Entw&APw-rfe \"a\"""#,
);

/// Dovecot with the prefix `INBOX.`, TLS and a master user, and an empty Postino.
struct Site {
    dovecot: Dovecot,
    postino: Postino,
    imaps: u16,
    managesieve: u16,
    _ports: [Port; 2],
    ca: Ca,
    files: TempDir,
}

impl Site {
    async fn start() -> Result<Self> {
        let files = TempDir::new()?;
        fs::set_permissions(files.path(), fs::Permissions::from_mode(0o755))?;
        let dir = files.path().display();
        fs::write(
            format!("{dir}/masters"),
            format!("root:{{PLAIN}}{MASTER}\n"),
        )?;
        fs::write(format!("{dir}/master"), format!("{MASTER}\n"))?;
        let ca = Ca::new().await?;
        let issued = ca.issue(&["localhost"]).await?;
        let ports = [Port::reserve()?, Port::reserve()?];
        let [imaps, managesieve] = ports.each_ref().map(Port::number);
        let settings = format!(
            "ssl = yes\nssl_cert = <{}\nssl_key = <{}\nauth_master_user_separator = *\n\
             auth_failure_delay = 0\nservice anvil {{\nunix_listener anvil-auth-penalty {{\nmode = 0\n}}\n}}\n\
             service imap-login {{\ninet_listener imaps {{\nport = {imaps}\n}}\n}}\n\
             protocols = imap pop3 sieve\n\
             service managesieve-login {{\ninet_listener sieve {{\nport = {managesieve}\n}}\n}}\n\
             plugin {{\nsieve = file:~/sieve;active=~/.dovecot.sieve\n}}\n\
             passdb {{\ndriver = passwd-file\nargs = {dir}/masters\nmaster = yes\n}}\n\
             namespace inbox {{\nprefix = INBOX.\nseparator = .\n\
             mailbox Old {{\nauto = create\nspecial_use = \\Archive\n}}\n\
             mailbox Everything {{\nauto = create\nspecial_use = \\All\n}}\n}}\n",
            issued.chain.display(),
            issued.key.display(),
        );
        let users = format!("{ALICE}:{{PLAIN}}{OLD}\n{BOB}:{{PLAIN}}bob-old\n");
        let (dovecot, postino) =
            tokio::try_join!(Dovecot::start(&users, &settings), Postino::start())?;
        postino.until_risen().await?;
        Ok(Self {
            dovecot,
            postino,
            imaps,
            managesieve,
            _ports: ports,
            ca,
            files,
        })
    }

    fn file(&self, name: &str) -> String {
        self.files.path().join(name).display().to_string()
    }

    /// Logs in to Dovecot as an account, through the master user.
    async fn old(&self, address: &str) -> Result<Imap> {
        let mut client = Imap::connect(self.dovecot.imap).await?;
        client
            .ok(&format!("LOGIN \"{address}*root\" {MASTER}"))
            .await?;
        Ok(client)
    }

    /// Migrates over implicit TLS with the master user.
    async fn migrate(&self, more: &str, code: i32) -> Result<Value> {
        let (port, ca, password) = (self.imaps, self.ca.file(), self.file("master"));
        let flags = format!(
            "--port {port} --ca-file {} --master-user root --master-password-file {password} {more}",
            ca.display()
        );
        self.run(&flags, code).await
    }

    async fn run(&self, flags: &str, code: i32) -> Result<Value> {
        let (state, managesieve) = (self.file("state"), self.managesieve.to_string());
        let mut arguments = vec!["migrate", "imap", "localhost", "--json", "--state", &state];
        arguments.extend(flags.split_whitespace());
        if !flags.contains("--sieve-port") {
            arguments.extend(["--sieve-port", &managesieve]);
        }
        let output = self.postino.command(&arguments).await?;
        let printed = output.text() + &output.stderr;
        ensure!(output.code == code, "{flags}: {printed}");
        for password in [OLD, MASTER, "wrong-secret"] {
            ensure!(!printed.contains(password), "{printed}");
        }
        Ok(serde_json::from_slice(&output.stdout)?)
    }
}

fn message(subject: &str, lines: usize) -> Vec<u8> {
    let body = "0123456789 0123456789 0123456789\r\n".repeat(lines);
    format!("From: a@example.net\r\nSubject: {subject}\r\n\r\n{body}").into_bytes()
}

/// One of Alice's folders in a report.
fn folder<'a>(report: &'a Value, name: &str) -> &'a Value {
    let mut folders = report["accounts"][0]["folders"]
        .as_array()
        .into_iter()
        .flatten();
    let found = folders.find(|folder| folder["folder"] == name);
    found.unwrap_or_else(|| panic!("no {name} in {report:#}"))
}

async fn subjects(client: &mut Imap, mailbox: &str) -> Result<Vec<String>> {
    let subject = |message: Vec<u8>| {
        let text = String::from_utf8_lossy(&message);
        let found = text.lines().find_map(|line| line.strip_prefix("Subject: "));
        found.unwrap_or_default().to_owned()
    };
    Ok(client
        .messages(mailbox)
        .await?
        .into_iter()
        .map(subject)
        .collect())
}

/// Sets the permissions of the INBOX file with this subject.
fn chmod(maildir: &Path, subject: &str, mode: u32) -> Result<()> {
    let entries = fs::read_dir(maildir.join("cur"))?.chain(fs::read_dir(maildir.join("new"))?);
    let header = format!("Subject: {subject}\n");
    let mut paths = entries.flatten().map(|entry| entry.path());
    let path = paths.find(|path| fs::read_to_string(path).is_ok_and(|text| text.contains(&header)));
    let path = path.context("no such message")?;
    Ok(fs::set_permissions(path, fs::Permissions::from_mode(mode))?)
}

#[tokio::test]
async fn accounts_are_copied_and_repeated_runs_pick_up_changes() -> Result<()> {
    let mut site = Site::start().await?;
    let mut old = site.old(ALICE).await?;
    let dated = r#"INBOX (\Seen $Work) "05-Mar-2019 10:11:12 +0000""#;
    old.append("INBOX (\\Deleted)", &message("gap", 1)).await?;
    old.append(dated, &message("two", 1)).await?;
    old.append("INBOX", &message("large", 70_000)).await?;
    old.append("INBOX", &message("four", 1)).await?;
    old.append("INBOX", &message("five", 1)).await?;
    old.ok(&format!("CREATE {}", NESTED.0)).await?;
    old.ok(&format!("SUBSCRIBE {}", NESTED.0)).await?;
    for subject in ["twin", "twin", "else"] {
        old.append(NESTED.0, &message(subject, 1)).await?;
    }
    old.append("INBOX.Everything", &message("view", 1)).await?;
    old.ok("SELECT INBOX").await?;
    old.ok("EXPUNGE").await?;
    site.old(BOB)
        .await?
        .append("INBOX", &message("bob", 1))
        .await?;
    let mut new = Imap::login(site.postino.imap(), ALICE, PASSWORD).await?;

    assert_eq!(site.migrate("--dry-run", 0).await?["copied"], 8);
    assert_eq!(new.count("INBOX").await?, 0);
    assert!(!Path::new(&site.file("state")).exists());

    let report = site.migrate("", 0).await?;
    assert_eq!(report["copied"], 8);
    assert_eq!(folder(&report, "INBOX.Everything")["mailbox"], Value::Null);
    for (from, to) in [("INBOX", "INBOX"), NESTED] {
        assert_eq!(
            uid_state(&mut new, to).await?,
            uid_state(&mut old, from).await?
        );
        assert_eq!(
            flagged_uids(&mut new, to).await?,
            flagged_uids(&mut old, from).await?
        );
        assert!(new.messages(to).await? == old.messages(from).await?, "{to}");
    }
    let listed = new.ok("LIST \"\" *").await?;
    assert!(
        listed
            .find("\\Archive")
            .is_some_and(|line| line.text.contains("Old"))
    );
    assert!(new.ok("LSUB \"\" *").await?.find("Work/Entw").is_some());
    new.ok("SELECT INBOX").await?;
    let date = new.ok("UID FETCH 2 INTERNALDATE").await?;
    assert!(date.find("5-Mar-2019 10:11:12 +0000").is_some());
    assert_eq!(
        uidls(site.postino.address("pop3"), ALICE, PASSWORD).await?,
        uidls(site.dovecot.pop3, ALICE, OLD).await?
    );

    // Both sides change, and both assign UID 6. A copied message is not read again.
    let maildir = site.dovecot.maildir(ALICE);
    chmod(&maildir, "large", 0)?;
    smtp::send(
        site.postino.smtp(),
        "a@example.net",
        &[ALICE],
        &message("direct", 1),
    )
    .await?;
    inbox(site.postino.imap(), ALICE, PASSWORD, 5).await?;
    new.ok("UID STORE 2 +FLAGS (\\Flagged)").await?;
    new.ok("UID MOVE 4 Trash").await?;
    old.append("INBOX", &message("late", 1)).await?;
    old.ok("SELECT INBOX").await?;
    old.ok("UID STORE 2 FLAGS (\\Answered $Work)").await?;
    old.ok("UID STORE 5 FLAGS (\\Deleted)").await?;
    old.ok("EXPUNGE").await?;
    assert_eq!(site.migrate("--master-separator *", 0).await?["copied"], 1);
    let kept = subjects(&mut new, "INBOX").await?;
    assert_eq!(kept, ["two", "large", "five", "direct", "late"]);
    let flags = flagged_uids(&mut new, "INBOX").await?.remove(0);
    let has = ["\\Answered", "\\Flagged", "$Work", "\\Seen"].map(|flag| flags.contains(flag));
    assert_eq!(has, [true, true, true, false], "{flags}");
    chmod(&maildir, "large", 0o600)?;

    // The nested folder gets a new UIDVALIDITY, loses one message and gains one of the same size.
    old.ok(&format!("DELETE {}", NESTED.0)).await?;
    old.ok(&format!("CREATE {}", NESTED.0)).await?;
    for subject in ["more", "twin", "twin"] {
        old.append(NESTED.0, &message(subject, 1)).await?;
    }
    // It could have moved to INBOX, so its copy stays while INBOX is incomplete.
    old.append("INBOX", &message("stuck", 1)).await?;
    chmod(&maildir, "stuck", 0)?;
    assert_eq!(site.migrate("--expunge", 1).await?["copied"], 1);
    assert_eq!(new.count(NESTED.1).await?, 4);
    old.ok("SELECT INBOX").await?;
    old.ok("STORE * FLAGS (\\Deleted)").await?;
    old.ok("EXPUNGE").await?;
    assert_eq!(site.migrate("--expunge", 0).await?["copied"], 0);
    assert_eq!(
        subjects(&mut new, NESTED.1).await?,
        ["twin", "twin", "more"]
    );
    assert_eq!(
        subjects(&mut new, "INBOX").await?,
        ["two", "large", "direct", "late"]
    );

    // Without the state nothing is duplicated or deleted. Only the moved message comes back.
    fs::remove_dir_all(site.file("state"))?;
    let report = site.migrate("--expunge", 0).await?;
    assert_eq!(folder(&report, "INBOX")["known"], 3);
    assert_eq!(new.count(NESTED.1).await?, 3);
    let kept = subjects(&mut new, "INBOX").await?;
    assert_eq!(kept, ["two", "large", "direct", "late", "four"]);
    site.dovecot.stop().await
}

#[tokio::test]
async fn failures_are_reported_and_stop_nothing_else() -> Result<()> {
    let mut site = Site::start().await?;
    let mut old = site.old(ALICE).await?;
    for subject in ["one", "unreadable", "three"] {
        old.append("INBOX", &message(subject, 1)).await?;
    }
    let maildir = site.dovecot.maildir(ALICE);
    chmod(&maildir, "unreadable", 0)?;
    let accounts = site.file("accounts.csv");
    fs::write(
        &accounts,
        format!("wrong-secret,{BOB}\n{BOB},wrong-secret\n{ALICE},{OLD}\n"),
    )?;
    let login = format!("--accounts {accounts} --port {}", site.dovecot.imap.port());

    let untrusted = site.run(&format!("{login} --tls starttls"), 1).await?;
    assert!(
        untrusted["error"].to_string().contains("TLS handshake"),
        "{untrusted}"
    );

    let flags = format!(
        "{login} --tls starttls --ca-file {}",
        site.ca.file().display()
    );
    let report = site.run(&flags, 1).await?;
    assert!(
        report["copied"] == 2 && report["skipped"] == 1,
        "{report:#}"
    );
    assert_eq!(
        folder(&report, "INBOX")["skipped_messages"][0]["message"],
        "UID 2"
    );
    assert!(
        report["accounts"][1]["error"]
            .to_string()
            .contains("refused the login")
    );
    assert!(report["rejected"][0].to_string().contains("line 1"));

    // The retried message takes no UID from a newer one.
    chmod(&maildir, "unreadable", 0o600)?;
    old.append("INBOX", &message("four", 1)).await?;
    let report = site.run(&format!("{ALICE} {login} --tls none"), 0).await?;
    assert_eq!(report["copied"], 2);
    let mut new = Imap::login(site.postino.imap(), ALICE, PASSWORD).await?;
    assert_eq!(
        subjects(&mut new, "INBOX").await?,
        ["one", "three", "four", "unreadable"]
    );
    site.dovecot.stop().await
}

#[tokio::test]
async fn a_repeated_migration_after_a_quota_refusal_keeps_all_uids() -> Result<()> {
    let site = Site::start().await?;
    let mut old = site.old(ALICE).await?;
    for (subject, lines) in [("one", 1), ("two", 500), ("three", 1)] {
        old.append("INBOX", &message(subject, lines)).await?;
    }
    for (quota, code, copied, kept) in [("4KiB", 1, 1, None), ("none", 0, 2, Some(true))] {
        site.postino
            .done(&["account", "quota", ALICE, quota])
            .await?;
        let report = site.migrate(ALICE, code).await?;
        let inbox = folder(&report, "INBOX");
        assert_eq!(inbox["copied"], copied, "{inbox}");
        assert_eq!(inbox["uids_kept"].as_bool(), kept, "{inbox}");
    }
    let mut new = Imap::login(site.postino.imap(), ALICE, PASSWORD).await?;
    assert_eq!(
        uid_state(&mut new, "INBOX").await?,
        uid_state(&mut old, "INBOX").await?
    );
    assert_eq!(subjects(&mut new, "INBOX").await?, ["one", "two", "three"]);
    Ok(())
}

#[tokio::test]
async fn sieve_scripts_follow_the_source() -> Result<()> {
    let site = Site::start().await?;
    let home = site.dovecot.maildir(ALICE).with_file_name("");
    fs::create_dir_all(home.join("sieve"))?;
    for directory in [home.clone(), home.join("sieve")] {
        fs::set_permissions(directory, fs::Permissions::from_mode(0o777))?;
    }
    let write = |name: &str, text: &str| fs::write(home.join(format!("sieve/{name}.sieve")), text);
    write("main", "keep;\n")?;
    write("notify", "require \"vnd.dovecot.pipe\";\n")?;
    write("large", &"# comment\n".repeat(20_000))?;
    std::os::unix::fs::symlink("sieve/main.sieve", home.join(".dovecot.sieve"))?;
    let active = async || site.postino.done(&["sieve", "get", ALICE]).await;

    site.migrate(&format!("{ALICE} --dry-run"), 1).await?;
    assert!(active().await.is_err());
    let report = site.migrate(ALICE, 1).await?;
    let scripts = &report["accounts"][0]["scripts"];
    for (script, cause) in [
        (&scripts[0], "large: the script is over"),
        (&scripts[1], "vnd.dovecot.pipe"),
    ] {
        assert!(script["cause"].to_string().contains(cause), "{report:#}");
    }
    assert_eq!(active().await?, "keep;\n");

    write("notify", "stop;\n")?;
    write("large", "stop;\n")?;
    write("main", "discard;\n")?;
    site.migrate(ALICE, 0).await?;
    assert_eq!(active().await?, "discard;\n");
    fs::write(site.file("main.sieve"), "# edited\n")?;
    site.postino
        .done(&["sieve", "put", ALICE, &site.file("main.sieve")])
        .await?;
    site.migrate(ALICE, 0).await?;
    assert_eq!(active().await?, "# edited\n");
    // Both sides have changed, so the source's script is left out.
    write("main", "stop;\n")?;
    site.migrate(ALICE, 1).await?;
    assert_eq!(active().await?, "# edited\n");

    // The IMAP port stands in for a server without ManageSieve.
    let report = site
        .migrate(
            &format!("{ALICE} --sieve-port {}", site.dovecot.imap.port()),
            1,
        )
        .await?;
    assert!(
        report["notes"][0].to_string().contains("no ManageSieve"),
        "{report:#}"
    );
    Ok(())
}
