//! `postino spam`, and training from imported mail, on three stores.

use std::fs;
use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result};
use postino_tests::dns::Dns;
use postino_tests::imap::Imap;
use postino_tests::program::{Output, run};
use postino_tests::status::{list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};
use serde_json::{Value, json};

const SPAM: &str = "cheap pills casino winner bonus lottery prize jackpot unclaimed miracle offer";
const HAM: &str = "minutes meeting agenda budget review schedule draft project quarter team notes";

/// A message from these words. Each number gives other content.
fn message(words: &str, number: usize) -> String {
    let mut words: Vec<&str> = words.split(' ').collect();
    let subject = words.remove(number % words.len());
    let unique = String::from_iter(
        number
            .to_string()
            .bytes()
            .map(|digit| char::from(digit - b'0' + b'a')),
    );
    format!(
        "From: ann@a.test\nSubject: {subject}\n\n{} code{unique}\n",
        words.join(" ")
    )
}

fn mbox(words: &str, numbers: Range<usize>) -> String {
    let entry = |number| {
        format!(
            "From ann@a.test Mon Mar  2 10:00:00 2020\n{}\n",
            message(words, number)
        )
    };
    numbers.map(entry).collect()
}

/// An account with 5 messages in Junk, 7 that are read, and 9 that are unread, deleted or sent.
fn write_maildir(top: &Path) -> Result<()> {
    for (folder, words, numbers, flags) in [
        (".Junk", SPAM, 300..305, ""),
        ("", HAM, 300..304, "S"),
        (".Work", HAM, 304..307, "S"),
        ("", HAM, 307..309, ""),
        (".Trash", SPAM, 305..308, "S"),
        (".Sent", HAM, 309..313, "S"),
    ] {
        let folder = top.join(folder).join("cur");
        fs::create_dir_all(&folder)?;
        for number in numbers {
            fs::write(
                folder.join(format!("{number}.1.host:2,{flags}")),
                message(words, number),
            )?;
        }
    }
    Ok(())
}

/// Runs a command whose words are separated by spaces. `~` is the cluster's directory.
pub(crate) async fn command(cluster: &Cluster, line: &str) -> Result<Output> {
    let directory = cluster.path().to_string_lossy();
    let words = Vec::from_iter(line.split(' ').map(|word| word.replace('~', &directory)));
    cluster
        .command_at("store-2", &Vec::from_iter(words.iter().map(String::as_str)))
        .await
}

/// The JSON result of a command that must succeed.
pub(crate) async fn result(cluster: &Cluster, line: &str) -> Result<Value> {
    let output = command(cluster, &format!("{line} --json")).await?;
    Ok(serde_json::from_str(
        &output.success().context(line.to_owned())?,
    )?)
}

/// Checks that a command fails with this exit code and text.
pub(crate) async fn refused(
    cluster: &Cluster,
    line: &str,
    code: i32,
    text: &str,
) -> Result<Output> {
    let output = command(cluster, line).await?;
    assert!(
        output.code == code && output.stderr.contains(text),
        "{line}: {} {}",
        output.code,
        output.stderr
    );
    Ok(output)
}

/// Three stores with mutual TLS at feature level 9.
pub(crate) async fn start(dns: &Dns) -> Result<Cluster> {
    let builder = Cluster::builder()
        .without_quota_warnings()
        .stores(3)
        .tls()
        .set("routing.dns", dns.address());
    let cluster = builder.start().await?;
    until_status(&cluster, "store-2", "feature level 9", |status| {
        let shards = list(status, "shards");
        !shards.is_empty() && shards.iter().all(|it| it["level"].as_u64() >= Some(9))
    })
    .await?;
    Ok(cluster)
}

fn counts(of: &Value) -> Value {
    json!([of["spam"], of["ham"]])
}

#[tokio::test]
async fn the_filter_is_trained_from_imports_and_files_and_explains_its_verdicts() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    let cluster = start(&dns).await?;
    write_maildir(&cluster.path().join("Maildir"))?;
    for (name, text) in [
        ("spam.mbox", mbox(SPAM, 0..210)),
        ("ham.mbox", mbox(HAM, 0..210).replace('\n', "\r\n")),
        ("new-spam.eml", message(SPAM, 900)),
        ("new-ham.eml", message(HAM, 900)),
        ("mail.pst", "!BDN".to_owned()),
    ] {
        fs::write(cluster.path().join(name), text)?;
    }
    run(
        "gzip",
        &[&cluster.path().join("spam.mbox").to_string_lossy()],
    )
    .await?
    .success()?;
    bad_input_trains_nothing(&cluster).await?;
    an_import_trains_on_request(&cluster).await?;
    files_train_the_filter_while_it_is_off(&cluster).await?;
    trace_gives_the_reason(&cluster).await?;

    let state = result(&cluster, "spam reset").await?;
    assert_eq!(
        (counts(&state), &state["ready"]),
        (json!([0, 0]), &json!(false))
    );
    let tested = result(&cluster, "spam test ~/new-spam.eml").await?;
    assert_eq!(tested[0]["verdict"], "unknown");
    Ok(())
}

async fn bad_input_trains_nothing(cluster: &Cluster) -> Result<()> {
    for (line, code, text) in [
        ("spam train", 2, "--spam"),
        (
            "spam train --spam ~/spam.mbox.gz --ham ~/missing",
            1,
            "missing: No such file",
        ),
        (
            "spam train --spam ~/spam.mbox.gz --ham ~/mail.pst",
            1,
            "readpst",
        ),
        (
            "spam train --account nobody@example.org",
            1,
            "no such account",
        ),
        ("spam test -", 1, "- is empty"),
    ] {
        refused(cluster, line, code, text).await?;
    }
    let both = result(cluster, "spam train --spam ~/ham.mbox --ham ~/ham.mbox").await?;
    assert_eq!(both["left_out"]["both_labels"], 420);
    let whole = result(
        cluster,
        "spam train --spam ~/Maildir --ham ~/Maildir --dry-run",
    )
    .await?;
    assert_eq!(counts(&whole), json!([5, 9]));
    let status = command(cluster, "spam status").await?.success()?;
    assert!(
        status.contains("on, with 0 spam and 0 ham samples"),
        "{status}"
    );
    Ok(())
}

async fn an_import_trains_on_request(cluster: &Cluster) -> Result<()> {
    let import = format!("import {ALICE} ~/Maildir");
    let offered = command(cluster, &import).await?;
    let offer = format!("spam train --account {ALICE}");
    assert!(
        offered.code == 0 && offered.stderr.contains(&offer),
        "{}",
        offered.stderr
    );
    assert_eq!(
        counts(&result(cluster, "spam status").await?),
        json!([0, 0])
    );

    let trained = result(cluster, &format!("{import} --train-spam")).await?;
    assert_eq!(
        counts(&trained["spam_training"]["filter"]),
        json!([5, 7]),
        "{trained:#}"
    );
    let again = result(cluster, &format!("{offer} --no-wait")).await?;
    assert_eq!([&again["added"], &again["known"]], [0, 12]);
    Ok(())
}

async fn files_train_the_filter_while_it_is_off(cluster: &Cluster) -> Result<()> {
    result(cluster, "spam disable").await?;
    let train = "spam train --spam ~/spam.mbox.gz --ham ~/ham.mbox";
    let state = &result(cluster, train).await?["filter"];
    assert_eq!(counts(state), json!([215, 217]));
    assert_eq!([&state["ready"], &state["enabled"]], [true, false]);
    let partly = refused(
        cluster,
        &format!("{train} ~/mail.pst"),
        1,
        "1 file could not be read",
    )
    .await?;
    assert!(
        partly.text().contains("0 new, 420 known"),
        "{}",
        partly.text()
    );

    let tested = result(cluster, "spam test ~/new-spam.eml ~/new-ham.eml").await?;
    assert_eq!(
        [&tested[0]["verdict"], &tested[1]["verdict"]],
        ["junk", "no"]
    );
    let tokens = tested[0]["tokens"].to_string();
    assert!(
        SPAM.split(' ').any(|word| tokens.contains(word)),
        "{tokens}"
    );
    let all = result(cluster, "spam test ~/ham.mbox").await?;
    let verdicts = all
        .as_array()
        .context("rows")?
        .iter()
        .map(|row| &row["verdict"]);
    assert_eq!(Vec::from_iter(verdicts), ["no"; 210]);
    result(cluster, "spam enable").await?;
    Ok(())
}

async fn trace_gives_the_reason(cluster: &Cluster) -> Result<()> {
    let (server, spam) = (cluster.smtp()?, message(SPAM, 900).replace('\n', "\r\n"));
    let id = until("ingress has the model", seconds(120), async || {
        let id = smtp::send(server, "ann@a.test", &[BOB], spam.as_bytes())
            .await
            .ok()?;
        cluster.until_queue_is_empty(seconds(60)).await.ok()?;
        let trace = command(cluster, &format!("trace {id}")).await.ok()?.text();
        (trace.contains("into Junk") && trace.contains("reasons=content")).then_some(id)
    })
    .await?;
    let trace = result(cluster, &format!("trace {id}")).await?;
    let verdict = list(&trace, "events")
        .iter()
        .find_map(|it| it["spam"].as_str());
    assert!(
        verdict.is_some_and(|it| it.starts_with("junk; score=")),
        "{trace:#}"
    );
    until(
        "the tracking history has the reason",
        seconds(60),
        async || {
            let found = command(cluster, &format!("trace --queue-id {id}"))
                .await
                .ok()?
                .text();
            found
                .lines()
                .any(|it| it.contains("in Junk") && it.contains("reasons=content"))
                .then_some(())
        },
    )
    .await?;

    let junk = Imap::login(cluster.imap()?, BOB, PASSWORD)
        .await?
        .count("Junk")
        .await?;
    let all = result(cluster, "spam train --all-accounts --dry-run").await?;
    assert_eq!(counts(&all), json!([5, 7]));
    assert_eq!(all["left_out"]["own_verdicts"], junk);
    Ok(())
}
