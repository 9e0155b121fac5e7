//! `account import --mirror` and `alias import --mirror`, on one server.

mod histories;
mod sql;

use anyhow::{Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::program::{Output, run_with};
use postino_tests::smtp::Smtp;
use postino_tests::{BOB, PASSWORD, Postino, process};
use serde_json::{Value, json};

/// Writes a file beside the data directory, and returns its path.
fn write(postino: &Postino, name: &str, text: &str) -> Result<String> {
    let path = postino.data().with_file_name(name);
    std::fs::write(&path, text)?;
    Ok(path.to_string_lossy().into_owned())
}

/// Runs a command. `~/` stands for the directory of [`write`].
async fn command(postino: &Postino, line: &str) -> Result<Output> {
    let line = line.replace("~/", &postino.data().with_file_name("").to_string_lossy());
    postino.command(&Vec::from_iter(line.split(' '))).await
}

/// Runs a command that must end with `code` and print each of `parts`.
async fn expect(postino: &Postino, line: &str, code: i32, parts: &[&str]) -> Result<()> {
    let output = command(postino, line).await?;
    let said = output.text() + &output.stderr;
    let is_said = parts.iter().all(|part| said.contains(part));
    ensure!(
        output.code == code && is_said,
        "{line}: exit {}: {said}",
        output.code
    );
    Ok(())
}

/// Who gets an address's mail, sorted.
async fn recipients(postino: &Postino, address: &str) -> Result<Vec<String>> {
    let shown = postino
        .done(&["address", "show", address, "--json"])
        .await?;
    let mut shown: Value = serde_json::from_str(&shown)?;
    let mut all: Vec<String> = serde_json::from_value(shown["recipients"].take())?;
    all.sort();
    all.dedup();
    Ok(all)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mirrored_files_become_the_truth_within_bounds() -> Result<()> {
    let builder = Postino::builder()
        .set("access.login_recheck", "0s")
        .set("access.imap.login_failure_delay", "0s");
    let postino = builder.start().await?;
    postino.until_risen().await?;
    // Each part has its own domains.
    tokio::try_join!(
        Box::pin(histories::end_like_their_last_version(&postino)),
        Box::pin(sql::the_manuals_queries_import(&postino)),
        Box::pin(changes_in_postino_stay(&postino)),
        Box::pin(doubtful_files_remove_nothing(&postino)),
        Box::pin(targets_at_other_servers_stay(&postino)),
        Box::pin(a_cut_file_bounces_no_mail(&postino)),
    )?;
    Ok(())
}

async fn changes_in_postino_stay(postino: &Postino) -> Result<()> {
    let users = |password: &str| {
        let line = |user| format!("{user}@own.test:{{PLAIN}}{password}\n");
        let text = String::from_iter(["ann", "ben", "cy", "dan"].map(line));
        write(
            postino,
            "own",
            &format!("eve@own.test:{{PLAIN}}same-password\n{text}"),
        )
    };
    users("first-password")?;
    let manifest = format!(
        "[[accounts]]\naddress = 'ben@own.test'\npassword_hash = '{{PLAIN}}{PASSWORD}'\nupdate_password = true"
    );
    write(postino, "own.toml", &manifest)?;
    for line in [
        "domain add own.test",
        "account import ~/own",
        "apply ~/own.toml",
        "account disable cy@own.test",
        "account rename dan@own.test daniel@own.test",
    ] {
        expect(postino, line, 0, &[]).await?;
    }
    let mut session = Imap::login(postino.imap(), "eve@own.test", "same-password").await?;
    users("second-password")?;
    let parts = [
        "ann@own.test exists already, and its password differs",
        "eve@own.test exists already and stays",
    ];
    expect(postino, "account import ~/own", 1, &parts).await?;
    let parts = [
        "changed account ann@own.test, new password",
        "the password of ben@own.test differs, and stays",
        "cy@own.test was not disabled by an import",
        "dan@own.test is an alias, and stays",
        "daniel@own.test has no valid entry",
        "stay as they are: ",
    ];
    expect(postino, "account import ~/own --mirror", 1, &parts).await?;
    session.ok("SELECT INBOX").await?;
    Imap::login(postino.imap(), "ann@own.test", "second-password").await?;
    Imap::login(postino.imap(), "ben@own.test", PASSWORD).await?;
    write(postino, "own.virtual", "own.test anything\n")?;
    expect(postino, "alias import ~/own.virtual --mirror", 0, &[]).await?;
    assert_eq!(
        recipients(postino, "dan@own.test").await?,
        ["daniel@own.test"]
    );
    Ok(())
}

async fn targets_at_other_servers_stay(postino: &Postino) -> Result<()> {
    expect(postino, "domain add sends.test", 0, &[]).await?;
    expect(postino, "domain send-only sends.test on", 0, &[]).await?;
    write(
        postino,
        "sent",
        "on.test anything\na@on.test col@sends.test\n",
    )?;
    expect(postino, "alias import ~/sent", 0, &[]).await?;
    assert_eq!(recipients(postino, "a@on.test").await?, ["col@sends.test"]);
    let added = command(postino, "alias add b@on.test col@sends.test").await?;
    ensure!(added.code == 0 && added.stderr.is_empty(), "{added:?}");
    write(postino, "sent", "a@on.test tickets@on.test\n")?;
    let parts = [
        "a@on.test -> tickets@on.test",
        "only if it has an address route",
    ];
    expect(postino, "alias import ~/sent --mirror --yes", 0, &parts).await
}

/// The reply codes to RCPT for local parts in cut.test.
async fn replies<const N: usize>(postino: &Postino, names: [&str; N]) -> Result<[u16; N]> {
    let (mut smtp, mut codes) = (Smtp::greet(postino.smtp()).await?, [0; N]);
    smtp.expect("MAIL FROM:<x@far.test>", 250).await?;
    for (code, name) in codes.iter_mut().zip(names) {
        *code = smtp
            .command(&format!("RCPT TO:<{name}@cut.test>"))
            .await?
            .code;
    }
    Ok(codes)
}

async fn a_cut_file_bounces_no_mail(postino: &Postino) -> Result<()> {
    let first = format!("cut.test anything\na@cut.test {BOB}\n");
    let rest = format!("b@cut.test {BOB}\nc@cut.test x@far.test\n");
    write(postino, "whole", &format!("{first}{rest}"))?;
    write(postino, "start", &first)?;
    expect(postino, "alias import ~/whole", 0, &[]).await?;
    expect(postino, &format!("alias add own@cut.test {BOB}"), 0, &[]).await?;
    let mirror = "alias import ~/start --mirror";
    let parts = [
        "removed 2",
        "own@cut.test has no entry, and stays",
        "deferred for five days",
    ];
    expect(postino, mirror, 0, &parts).await?;
    let codes = replies(postino, ["a", "b", "b+tag", "c", "own"]).await?;
    assert_eq!(codes, [250, 451, 451, 451, 250]);
    let shown = command(postino, "address show b@cut.test").await?;
    ensure!(shown.text().contains("deferred"), "{shown:?}");

    // The whole file brings them back, and marks them again.
    expect(postino, "alias import ~/whole --mirror", 0, &["added 2"]).await?;
    assert_eq!(replies(postino, ["b"]).await?, [250]);
    expect(postino, mirror, 0, &["removed 2"]).await?;
    let parts = ["removed deferral of b@cut.test"];
    expect(postino, &format!("{mirror} --yes"), 0, &parts).await?;
    assert_eq!(replies(postino, ["b", "c", "own"]).await?, [550, 550, 250]);
    Ok(())
}

async fn doubtful_files_remove_nothing(postino: &Postino) -> Result<()> {
    let lists = String::from_iter((0..30).map(|n| format!("list{n}@doubt.test x@far.test\n")));
    let first = "doubt.test anything\ntarget.test anything\nkept@target.test x@far.test\n";
    write(postino, "doubt", &format!("{first}{lists}"))?;
    expect(postino, "alias import ~/doubt", 0, &[]).await?;
    let few = write(postino, "few", "list0@doubt.test kept@target.test\n")?;
    write(postino, "other", "list0@doubt.test y@far.test\n")?;
    write(postino, "empty", "# no entry\n")?;
    write(postino, "error", "ERROR 1045 (28000): Access denied\n")?;
    write(postino, "cut", "list1@doubt.test x@far.te")?;
    for (files, code, part) in [
        (
            "~/few --dry-run",
            0,
            "list1@doubt.test still forwards to x@far.test",
        ),
        ("~/few ~/empty --mirror --yes", 1, "has no valid entry"),
        ("~/few ~/error --mirror --yes", 1, "no valid entry (line 1"),
        ("~/few ~/absent --mirror --yes", 1, "absent"),
        ("~/few ~/cut --mirror", 1, "may be truncated"),
        ("~/few ~/cut --mirror --yes --dry-run", 0, "x@far.te"),
        ("~/few --mirror", 1, "would remove 29 of 30"),
        (
            "~/few --mirror --dry-run",
            0,
            "would remove alias list1@doubt.test",
        ),
        ("~/few ~/few --dry-run", 0, "would change 1"),
        ("~/few ~/other --dry-run", 0, "is already in line 1 of /"),
    ] {
        expect(postino, &format!("alias import {files}"), code, &[part]).await?;
    }
    let (binary, data) = (process::binary()?, postino.data());
    let (binary, data) = (binary.display(), data.display());
    let line = format!("'{binary}' alias import '{few}' --mirror --data '{data}'");
    // script(1) runs the command on a pseudo-terminal.
    let asked = run_with("script", &["-qec", &line, "/dev/null"], b"n\n")
        .await?
        .text();
    assert!(asked.contains("Remove 29 entries?"), "{asked}");

    let report = command(postino, "alias import ~/few --mirror --yes --json")
        .await?
        .success()?;
    let report: Value = serde_json::from_str(&report)?;
    assert_eq!(
        json!([report["changed"], report["removed"]]),
        json!([1, 29])
    );
    assert_eq!(
        recipients(postino, "list0@doubt.test").await?,
        ["x@far.test"]
    );
    Ok(())
}
