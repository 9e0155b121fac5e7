//! Account import.

use anyhow::{Context, Result};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use postino_tests::BOB;
use postino_tests::imap::Imap;
use serde_json::{Value, json};

use super::scope::{OLGA, olga};
use super::{Api, Bench};
use crate::jmap::client::text;

const IMPORT: &str = "POST /accounts/import";
const STRONG: &str = "quiet marble lantern 47";

/// Sends a file with `options`.
async fn import(api: &Api, file: &str, mut options: Value) -> Result<Value> {
    options["file"] = BASE64_STANDARD.encode(file).into();
    api.call(IMPORT, options).await
}

fn lines(rows: &Value) -> Vec<u64> {
    let rows = rows.as_array().into_iter().flatten();
    rows.filter_map(|row| row["line"].as_u64()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preview_changes_nothing_and_the_import_does_what_it_showed() -> Result<()> {
    let bench = Bench::start().await?;
    let (alice, olga) = (&bench.alice, olga(&bench).await?);
    // The hash is SHA-1 of "secret".
    let file = format!(
        "email,password,quota,active\n\
         ann,{STRONG},1G,yes\n\
         ben,{{SHA}}5en6G6MezRroT3XKqkdPOmY/BfQ=,,yes\n\
         cem,,,yes\n\
         dan,{STRONG},,no\n\
         eva,password,,yes\n\
         {OLGA},{STRONG},,yes\n\
         {BOB},{STRONG},,yes\n\
         new@example.org,{STRONG},,yes\n\
         new@absent.test,{STRONG},,yes\n"
    );
    let mut options = json!({"domain": "other.test", "generatePasswords": true, "dryRun": true});
    let preview = import(&olga, &file, options.clone()).await?;
    assert_eq!(lines(&preview["accounts"]), [2, 3, 4, 5], "{preview}");
    assert_eq!(lines(&preview["skipped"]), [6, 7, 8, 9, 10]);
    // She cannot tell another's account, another's domain and a foreign domain apart.
    let reason = |at: usize| &preview["skipped"][at]["reason"];
    assert_eq!([reason(2), reason(3)], [reason(4); 2]);
    assert!(!preview.to_string().contains(STRONG));
    assert_eq!(olga.column("/accounts", "address").await?, [OLGA]);

    options["dryRun"] = false.into();
    let mut done = import(&olga, &file, options.clone()).await?;
    let generated = text(&done["accounts"][2]["generatedPassword"].take())?;
    assert_eq!(done, preview);
    let log_in = async |name: &str, password: &str| {
        let address = format!("{name}@other.test");
        Imap::login(bench.postino.imap(), &address, password).await
    };
    for (name, password) in [
        ("ann", STRONG),
        ("ben", "secret"),
        ("cem", generated.as_str()),
    ] {
        log_in(name, password).await.context(name)?;
    }
    assert!(log_in("dan", STRONG).await.is_err());
    let ann = olga.get("/accounts/ann@other.test").await?;
    assert_eq!(ann["quota"]["bytes"], 1 << 30);
    let by = alice.column("/audit?q=dan@other", "administrator").await?;
    assert_eq!(by, [OLGA; 2]);
    assert_eq!(import(&olga, &file, options).await?["accounts"], json!([]));

    let file = "Display name,Email address,Recipient type\nVan,van@other.test,EquipmentMailbox";
    let room = import(&olga, file, json!({})).await?;
    assert!(room["accounts"][0]["password"].is_null(), "{room}");
    let van = olga.get("/accounts/van@other.test").await?;
    assert!(van["name"] == "Van" && van["room"] == true, "{van}");

    // Made by passlib from "old-pässword", and by Django.
    let mailu =
        "$bcrypt-sha256$v=2,t=2b,r=4$f0E2EyO89PT2ZtHtXULE3O$0T2yhcCwghWIcSw9w8QBUB1svTDE9ka";
    let django =
        "pbkdf2_sha256$1000000$gJZHSvEDH3S3xj0OKS95nU$YlIFsVOCsqgixbMH6HKTMKRa1ehi6v4aac6CZMJiAYo=";
    let file = format!("email;password\nmia@other.test;{mailu}\ndjango@other.test;{django}");
    let hashes = import(&olga, &file, json!({})).await?;
    assert_eq!(lines(&hashes["skipped"]), [3], "{hashes}");
    assert!(!hashes.to_string().contains('$'), "{hashes}");
    log_in("mia", "old-pässword").await?;

    let names = import(
        alice,
        "email,name\nnora@example.org,Nora Example",
        json!({}),
    )
    .await?;
    assert_eq!(names["refusal"]["remedy"], "generatePasswords", "{names}");
    let long = format!("email,password\n{}", "x,y\n".repeat(10_001));
    let long = import(alice, &long, json!({})).await?;
    assert!(text(&long["refusal"]["reason"])?.contains("10000 rows"));
    let raw = alice.send(IMPORT, &json!({"file": "a@b,c"})).await?;
    assert_eq!(raw.status, 400);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn batches_report_each_line_once() -> Result<()> {
    let bench = Bench::start().await?;
    // The first batch ends with line 53, which is skipped like line 10.
    let row = |line: u64| match line {
        10 | 53 | 55 => "nobody@absent.test,\n".to_owned(),
        _ => format!("u{line}@example.org,\n"),
    };
    let file = format!("email,password\n{}", String::from_iter((2..=56).map(row)));
    let (mut after, mut batches, mut skipped) = (Value::Null, Vec::new(), Vec::new());
    while batches.is_empty() || !after.is_null() {
        let options = json!({"generatePasswords": true, "after": after});
        let mut report = import(&bench.alice, &file, options).await?;
        batches.push(lines(&report["accounts"]).len());
        skipped.extend(lines(&report["skipped"]));
        after = report["next"].take();
    }
    assert_eq!((batches, skipped), (vec![50, 2], vec![10, 53, 55]));
    assert_eq!(
        bench.alice.get("/domains/example.org").await?["accounts"],
        54
    );

    // A preview stops at the domain's account limit, as the import would.
    let limit = ["domain", "limits", "example.org", "--accounts", "55"];
    bench.postino.done(&limit).await?;
    let file = "email,password\nlast@example.org,\nover@example.org,\n";
    let options = json!({"generatePasswords": true, "dryRun": true});
    let preview = import(&bench.alice, file, options).await?;
    assert_eq!(lines(&preview["accounts"]), [2], "{preview}");
    assert!(text(&preview["skipped"][0]["reason"])?.contains("account limit of 55"));
    Ok(())
}
