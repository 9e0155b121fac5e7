//! Migration from a real Cyrus.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use anyhow::{Context, Result};
use postino_tests::imap::Imap;
use postino_tests::jail::unpacked;
use postino_tests::port::Port;
use postino_tests::process::Process;
use postino_tests::program::{run, run_with};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, PASSWORD, Postino};
use tempfile::TempDir;

use crate::migration::roles::roles;
use crate::migration::uids::{flagged_uids, uid_state};

const OLD: &str = "old-secret";

/// Starts Cyrus with Debian's namespaces and the users `cyrus`, `alice` and `bob`.
async fn start(directory: &TempDir, port: &Port) -> Result<Process> {
    let dir = directory.path().display().to_string();
    fs::set_permissions(&dir, fs::Permissions::from_mode(0o755))?;
    // Cyrus drops its privileges, and may then be unable to reach the unpacked packages.
    for package in ["cyrus-common", "cyrus-imapd"] {
        let from = unpacked(package)?.join("usr/lib").display().to_string();
        run("cp", &["-a", &from, &dir]).await?.success()?;
    }
    for name in ["conf/db", "conf/socket", "spool", "sieve"] {
        fs::create_dir_all(format!("{dir}/{name}"))?;
    }
    let settings = format!(
        "configdirectory: {dir}/conf\ndefaultpartition: default\npartition-default: {dir}/spool\n\
         sievedir: {dir}/sieve\ncyrus_user: mail\ncyrus_group: mail\nadmins: cyrus\nservername: localhost\n\
         altnamespace: no\nunixhierarchysep: no\nallowplaintext: yes\nsasl_mech_list: PLAIN\n\
         sasl_pwcheck_method: auxprop\nsasl_auxprop_plugin: sasldb\nsasl_sasldb_path: {dir}/sasldb\n"
    );
    fs::write(format!("{dir}/imapd.conf"), settings)?;
    let services = format!(
        "SERVICES {{\nimap cmd=\"{dir}/lib/cyrus/bin/imapd -C {dir}/imapd.conf\" listen=\"{}\" proto=tcp4\n}}\n",
        port.address()
    );
    fs::write(format!("{dir}/cyrus.conf"), services)?;
    for user in ["cyrus", "alice", "bob"] {
        let arguments = [
            "-p",
            "-c",
            "-f",
            &format!("{dir}/sasldb"),
            "-u",
            "localhost",
            user,
        ];
        let added = run_with("/usr/sbin/saslpasswd2", &arguments, OLD.as_bytes());
        added.await?.success()?;
    }
    run("chown", &["-R", "mail:mail", &dir]).await?.success()?;
    let libraries = format!("{dir}/lib/{}-linux-gnu", std::env::consts::ARCH);
    let mut master = Command::new(format!("{dir}/lib/cyrus/bin/master"));
    master.env("LD_LIBRARY_PATH", libraries).arg("-D");
    for (flag, file) in [("-C", "imapd.conf"), ("-M", "cyrus.conf"), ("-p", "pid")] {
        master.args([flag, &format!("{dir}/{file}")]);
    }
    let process = Process::start(&mut master, &directory.path().join("log"))?;
    let greeted = async || Imap::connect(port.address()).await.ok();
    let greeted = until("Cyrus greets", seconds(60), greeted).await;
    greeted.with_context(|| process.output())?;
    Ok(process)
}

#[tokio::test]
async fn only_the_users_own_folders_come_from_cyrus() -> Result<()> {
    let (directory, port) = (TempDir::with_prefix("postino-cyrus-")?, Port::reserve()?);
    let (mut cyrus, postino) = tokio::try_join!(start(&directory, &port), Postino::start())?;
    postino.until_risen().await?;
    let mut admin = Imap::login(port.address(), "cyrus", OLD).await?;
    for name in ["user.alice", "user.bob", "news", "news.local"] {
        admin.ok(&format!("CREATE {name}")).await?;
    }
    admin.ok("SETACL user.bob alice lr").await?;
    let mut old = Imap::login(port.address(), "alice", OLD).await?;
    old.ok("CREATE INBOX.Outgoing (USE (\\Sent))").await?;
    old.ok("CREATE INBOX.news.2020").await?;
    let folders = [
        ("INBOX", "INBOX"),
        ("INBOX.Outgoing", "Outgoing"),
        ("INBOX.news.2020", "news/2020"),
    ];
    for (folder, _) in folders {
        for flags in ["\\Deleted", "\\Seen $Work"] {
            let message = format!("Subject: {folder}\r\n\r\ntext\r\n");
            old.append(&format!("{folder} ({flags})"), message.as_bytes())
                .await?;
        }
        old.ok(&format!("SELECT {folder}")).await?;
        old.ok("CLOSE").await?;
    }
    assert!(old.ok("LIST \"\" *").await?.find("news.local").is_some());

    let dir = directory.path().display();
    fs::write(format!("{dir}/accounts"), format!("{ALICE},,alice\n"))?;
    fs::write(format!("{dir}/password"), OLD)?;
    let command = format!(
        "migrate imap 127.0.0.1 --port {} --tls none --no-sieve --state {dir}/state \
         --accounts {dir}/accounts --master-user cyrus --master-password-file {dir}/password",
        port.number()
    );
    let text = postino
        .done(&command.split(' ').collect::<Vec<_>>())
        .await?;
    for name in ["user.bob", "news", "news.local"] {
        assert!(
            text.contains(&format!(" {name}: not copied: a shared")),
            "{text}"
        );
    }
    let mut new = Imap::login(postino.imap(), ALICE, PASSWORD).await?;
    for (from, to) in folders {
        assert_eq!(
            uid_state(&mut new, to).await?,
            uid_state(&mut old, from).await?
        );
        assert_eq!(
            flagged_uids(&mut new, to).await?,
            flagged_uids(&mut old, from).await?
        );
        assert_eq!(new.messages(to).await?, old.messages(from).await?);
    }
    let expected = "Archive \\Archive, Drafts \\Drafts, INBOX, Junk \\Junk, Outgoing \\Sent, Trash \\Trash, news, news/2020";
    assert_eq!(roles(&mut new).await?, expected);

    // No account brings a public folder's mail.
    admin.ok("SETACL news cyrus lrsi").await?;
    admin
        .append("news", b"Subject: news\r\n\r\ntext\r\n")
        .await?;
    let mut arguments = Vec::from_iter(command.split(' '));
    let output = postino.command(&arguments).await?;
    assert_eq!(output.code, 1, "{output:?}");
    let printed = output.text() + &output.stderr;
    assert!(
        printed.contains("news: public folders have mail"),
        "{printed}"
    );
    arguments.push("--no-public-folders");
    postino.done(&arguments).await?;

    let spool = postino
        .command(&["import", ALICE, &format!("{dir}/spool")])
        .await?;
    assert_eq!(spool.code, 1);
    assert!(spool.stderr.contains("a Cyrus mail spool"), "{spool:?}");
    assert_eq!(roles(&mut new).await?, expected);
    cyrus.stop(seconds(30)).await.map(drop)
}
