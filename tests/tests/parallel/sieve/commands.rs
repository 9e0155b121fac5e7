//! `postino sieve`, and scripts in `postino import` and `postino export`.

use std::fs;
use std::os::unix::fs::symlink;

use anyhow::{Result, ensure};
use postino_tests::process::binary;
use postino_tests::program::run;
use postino_tests::{ALICE, BOB, Postino};
use serde_json::{Value, json};
use tempfile::TempDir;

const MESSAGE: &str = "From: ann@example.net\nTo: bob@example.org\nSubject: An invoice\n\nText\n";
const MAIN: &str = "require [\"fileinto\", \"include\"];\n# rule:[Bills]\n\
    if header :contains \"Subject\" \"invoice\" { fileinto \"Bills\"; }\ninclude \"more\";\n";
const MORE: &str = "if address :domain \"From\" \"example.net\" { keep; }\n";

/// A Dovecot home directory, with a message and a bad script beside `sieve/`.
fn home() -> Result<TempDir> {
    let home = TempDir::new()?;
    fs::create_dir(home.path().join("sieve"))?;
    let files = [
        ("sieve/main.sieve", MAIN),
        ("sieve/more.sieve", MORE),
        ("m.eml", MESSAGE),
        ("bad.sieve", "keep;\n  frob;"),
    ];
    for (name, text) in files {
        fs::write(home.path().join(name), text)?;
    }
    symlink("sieve/main.sieve", home.path().join(".dovecot.sieve"))?;
    Ok(home)
}

/// One key of each object in a JSON array.
fn column(rows: &[u8], key: &str) -> Result<Value> {
    let rows: Vec<Value> = serde_json::from_slice(rows)?;
    Ok(rows.iter().map(|row| row[key].clone()).collect())
}

#[tokio::test]
async fn a_script_file_is_tested_without_a_server() -> Result<()> {
    let (home, program) = (home()?, binary()?.display().to_string());
    let path = |name| home.path().join(name).display().to_string();
    let test = async |script, message| {
        run(
            &program,
            &[
                "sieve",
                "test",
                &path(message),
                "--script",
                &path(script),
                "--json",
            ],
        )
        .await
    };
    let shown = test("sieve/main.sieve", "m.eml")
        .await?
        .success()?
        .into_bytes();
    assert_eq!(
        column(&shown, "action")?,
        json!(["fileinto \"Bills\"", "keep"])
    );
    assert_eq!(column(&shown, "line")?, json!([3, 1]));
    assert_eq!(column(&shown, "rule")?[0], "Bills");
    for (script, message, expected) in [
        ("bad.sieve", "m.eml", "bad.sieve:2:3: "),
        ("sieve/main.sieve", "bad.sieve", "not a message"),
    ] {
        let refused = test(script, message).await?;
        ensure!(
            refused.code == 1 && refused.stderr.contains(expected),
            "{}",
            refused.stderr
        );
    }
    fs::remove_file(path("sieve/more.sieve"))?;
    let failed = test("sieve/main.sieve", "m.eml").await?;
    assert_eq!(
        (failed.code, column(&failed.stdout, "action")?),
        (1, json!(["error", "keep"]))
    );
    Ok(())
}

#[tokio::test]
async fn scripts_are_imported_changed_and_exported() -> Result<()> {
    let (home, postino) = (home()?, Postino::start().await?);
    postino.until_risen().await?;
    let dir = home.path().display().to_string();
    let command = async |line: &str| postino.command(&line.split(' ').collect::<Vec<_>>()).await;
    let rows = async |line: &str, key: &str| {
        column(
            command(&format!("{line} --json"))
                .await?
                .success()?
                .as_bytes(),
            key,
        )
    };
    let (import, list) = (
        format!("sieve import {BOB} {dir}"),
        format!("sieve list {BOB}"),
    );

    assert_eq!(rows(&import, "outcome").await?, json!(["copied", "copied"]));
    assert_eq!(rows(&list, "active").await?, json!([true, false]));
    assert_eq!(command(&format!("sieve remove {BOB} main")).await?.code, 1);
    command(&format!("sieve deactivate {BOB}"))
        .await?
        .success()?;
    assert_eq!(rows(&import, "outcome").await?, json!(["known", "known"]));
    assert_eq!(rows(&list, "active").await?, json!([false, false]));
    command(&format!("sieve activate {BOB} main"))
        .await?
        .success()?;

    let (test, stage) = (
        format!("sieve test {dir}/m.eml --account {BOB}"),
        "--domain example.org --before",
    );
    assert_eq!(
        rows(&test, "note").await?,
        json!(["the mailbox does not exist", null])
    );
    fs::write(format!("{dir}/drop.sieve"), "discard;")?;
    let put = command(&format!("sieve put {stage} {dir}/drop.sieve")).await?;
    let rule = "rule add discard-1 --domain example.org --direction incoming,internal --quarantine";
    assert!(put.stderr.contains(rule), "{}", put.stderr);
    put.success()?;
    assert_eq!(
        command(&format!("sieve get {stage}")).await?.success()?,
        "discard;"
    );
    assert_eq!(command(&format!("sieve put {stage} -")).await?.code, 1);
    assert_eq!(rows(&test, "action").await?, json!(["discard"]));
    command(&format!("sieve remove {stage}")).await?.success()?;
    assert_eq!(
        rows("sieve list --domain example.org", "name").await?,
        json!([])
    );

    let out = TempDir::new()?;
    let out = out.path().display();
    command(&format!("export {BOB} {out}")).await?.success()?;
    fs::copy(format!("{dir}/bad.sieve"), format!("{out}/sieve/bad.sieve"))?;
    let imported = command(&format!("import {ALICE} {out}")).await?;
    ensure!(
        imported.code == 1 && imported.stderr.contains("bad:2:3: "),
        "{}",
        imported.stderr
    );
    assert_eq!(
        command(&format!("sieve get {ALICE}")).await?.success()?,
        MAIN
    );
    assert_eq!(
        rows(&format!("sieve list {ALICE}"), "name").await?,
        json!(["main", "more"])
    );
    Ok(())
}
