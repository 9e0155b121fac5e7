//! The objects that a backup needs: their check, and their copies in a backup.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use postino_tests::bucket::{Fault, S3, Share};
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::{Process, binary, read_ports};
use postino_tests::program::{Output, run};
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::site::{PREFIX, Site, slices};

/// Runs a command without a cluster, and with no variables but these.
async fn alone(variables: &[(&str, String)], arguments: &[&str]) -> Result<Output> {
    let variables = variables.iter().map(|(name, it)| format!("{name}={it}"));
    let mut start: Vec<String> = variables.collect();
    start.push(binary()?.display().to_string());
    let start: Vec<&str> = start.iter().map(String::as_str).collect();
    run("env", &[&["-i"], &start[..], arguments].concat()).await
}

/// A store that belongs to no cluster.
struct Empty {
    _process: Process,
    directory: TempDir,
}

impl Empty {
    async fn start(settings: &[(&str, String)]) -> Result<Self> {
        let directory = TempDir::new()?;
        let data = directory.path().join("data");
        let mut serve = Command::new(binary()?);
        serve.args(["serve", "--roles", "store"]);
        serve.args(["--http", "127.0.0.1:0", "--admin", "127.0.0.1:0"]);
        for (key, value) in settings {
            serve.args(["--set", &format!("{key}={value}")]);
        }
        let log = directory.path().join("log");
        let _process = Process::start(serve.arg("--data").arg(&data), &log)?;
        until("a store listens", seconds(60), async || read_ports(&data)).await?;
        Ok(Self {
            _process,
            directory,
        })
    }

    async fn command(&self, arguments: &[&str]) -> Result<Output> {
        let data = self.directory.path().join("data").display().to_string();
        alone(&[], &[arguments, &["--data", &data]].concat()).await
    }
}

/// Appends one more old message, and returns the name of its object.
async fn add_object(site: &Site<'_>, all: &mut Vec<Vec<u8>>, size: usize) -> Result<String> {
    let (before, message) = (site.objects().await?, letter(&fresh_id(), ALICE, BOB, size));
    site.append_old(BOB, "INBOX", &[&message]).await?;
    all.push(message);
    site.until_moved(&slices(all)).await?;
    let mut names = site.objects().await?.into_iter();
    names.find(|it| !before.contains(it)).context("an object")
}

/// The command has exited with 1, has said this, and has not claimed success.
fn fails(output: &Output, words: &str) -> Result<()> {
    let text = output.text() + &output.stderr;
    let claims = ["complete backup", "verified backup", "is restored, with"];
    let claims = claims.iter().any(|claim| text.contains(claim));
    ensure!(
        output.code == 1 && text.contains(words) && !claims,
        "{text}"
    );
    Ok(())
}

fn parsed(output: &Output) -> Result<Value> {
    serde_json::from_slice(&output.stdout).with_context(|| output.stderr.clone())
}

async fn json(site: &Site<'_>, arguments: &[&str]) -> Result<Value> {
    let output = site.done(&[arguments, &["--json"]].concat()).await?;
    Ok(serde_json::from_str(&output)?)
}

#[tokio::test]
async fn a_missing_object_fails_verify_a_series_and_a_restore() -> Result<()> {
    let s3 = S3::start().await?;
    let site = Site::start(&s3, Cluster::builder(), 1, "1h").await?;
    let mut old = Vec::new();
    let lost = add_object(&site, &mut old, 3000).await?;
    let kept = add_object(&site, &mut old, 4000).await?;
    let (root, aside) = (TempDir::new()?, TempDir::new()?);
    let root = &*root.path().to_string_lossy();
    let series = ["backup", "create", root, "--series", "--keep", "1"];
    let first = json(&site, &series).await?;
    let backup = first["directory"].as_str().context("a directory")?;
    let (verify, keys) = (["backup", "verify", backup], s3.environment());
    let with = |flag| ["backup", "verify", backup, flag];
    assert!(site.done(&verify).await?.contains("complete backup"));
    let direct = alone(&keys, &verify).await?.success()?;
    assert!(direct.contains("complete backup"), "{direct}");

    // What was not checked is never called complete.
    let offline = alone(&[], &verify).await?;
    fails(&offline, "cannot be checked")?;
    fails(&offline, "needs credentials")?;
    let skipped = alone(&[], &with("--skip-objects")).await?;
    assert!(skipped.stderr.contains("not checked"), "{}", skipped.stderr);
    assert!(!skipped.success()?.contains("complete"));
    let unconfigured = Empty::start(&[]).await?;
    let refused = unconfigured.command(&["restore", backup]).await?;
    fails(&refused, "has no object_storage.url")?;
    let restore = ["restore", backup, "--skip-objects", "--json"];
    let restored = parsed(&unconfigured.command(&restore).await?)?;
    assert_eq!(restored["objects_checked"], false, "{restored}");
    drop(unconfigured);

    let elsewhere = Empty::start(&s3.settings("empty")).await?;
    let refused = elsewhere
        .command(&["restore", backup, "--no-verify"])
        .await?;
    fails(&refused, "2 objects with 2 bodies are missing")?;
    drop(elsewhere);

    let content = s3.read(&lost).await?;
    s3.delete(&lost).await?;
    let missing = json!([{"object": s3.url(&lost), "state": "missing", "bodies": 1}]);
    let through_cluster = site.cluster.command(&with("--json")).await?;
    for output in [through_cluster, alone(&keys, &with("--json")).await?] {
        let result = parsed(&output)?;
        assert_eq!((output.code, &result["missing_objects"]), (1, &missing));
        assert_eq!(result["complete"], false);
    }
    fails(&site.cluster.command(&series).await?, &lost)?;
    let listed = site.done(&["backup", "list", root]).await?;
    assert_eq!(listed.matches("unverified").count(), 1, "{listed}");
    site.done(&["backup", "prune", root, "--keep", "1"]).await?;
    assert!(Path::new(backup).join("manifest.json").exists());

    // The backup is written, keeps its pin, and has the other object.
    let partial = &*aside.path().to_string_lossy();
    let create = ["backup", "create", partial, "--with-objects"];
    fails(&site.cluster.command(&create).await?, &lost)?;
    let result = parsed(&alone(&keys, &["backup", "verify", partial, "--json"]).await?)?;
    assert_eq!(result["missing_objects"], missing);
    assert_eq!(result["object_bytes"], s3.read(&kept).await?.len());
    let status = json(&site, &["bucket", "status"]).await?;
    assert_eq!(list(&status, "pins").len(), 3, "{status}");

    let new = Empty::start(&s3.settings(PREFIX)).await?;
    fails(&new.command(&["restore", backup]).await?, &lost)?;
    let restore = ["restore", partial, "--skip-damaged", "--json"];
    let restored = new.command(&restore).await?;
    assert_eq!(
        (restored.code, &parsed(&restored)?["missing_objects"]),
        (1, &missing)
    );
    fails(&new.command(&["cluster", "verify"]).await?, &lost)?;

    s3.write(&lost, content[1..].to_vec()).await?;
    fails(&site.cluster.command(&verify).await?, "is damaged")?;
    fails(&alone(&keys, &verify).await?, "is damaged")?;
    s3.write(&lost, content).await?;
    new.command(&["cluster", "verify"]).await?.success()?;
    assert_eq!(list(&json(&site, &series).await?, "pruned").len(), 2);

    // An outage is no loss.
    s3.proxy.inject(Fault::Unavailable, Share::All);
    let down = site.cluster.command(&["backup", "verify", partial]).await?;
    fails(&down, "cannot check")?;
    assert!(!down.stderr.contains("missing"), "{}", down.stderr);
    site.cluster.down().await
}

#[tokio::test]
async fn a_series_prunes_nothing_while_bodies_are_lost() -> Result<()> {
    let original = Cluster::builder().stores(1).set("store.shards", 1);
    let original = original.start().await?;
    let mut imap = Imap::login(original.imap()?, BOB, PASSWORD).await?;
    imap.append("INBOX", &letter(&fresh_id(), ALICE, BOB, 200_000))
        .await?;
    let (backup, root) = (TempDir::new()?, TempDir::new()?);
    let (path, root) = (
        &*backup.path().to_string_lossy(),
        &*root.path().to_string_lossy(),
    );
    original
        .command(&["backup", "create", path])
        .await?
        .success()?;
    original.down().await?;
    let files = fs::read_dir(backup.path().join("chunks/0001"))?.flatten();
    let bodies = files.max_by_key(|file| file.metadata().map_or(0, |it| it.len()));
    fs::remove_file(bodies.context("a chunk")?.path())?;

    let new = Empty::start(&[]).await?;
    let restored = new.command(&["restore", path, "--skip-damaged"]).await?;
    assert_eq!(restored.code, 1, "{}", restored.stderr);
    let series = [
        "backup", "create", root, "--series", "--keep", "1", "--json",
    ];
    for _ in 0..2 {
        fails(&new.command(&series).await?, "recorded as lost")?;
    }
    assert_eq!(fs::read_dir(root)?.count(), 2);
    let result = parsed(
        &new.command(&[&series[..], &["--no-verify"]].concat())
            .await?,
    )?;
    assert_eq!(list(&result, "pruned").len(), 2, "{result}");
    let newest = result["directory"].as_str().context("a directory")?;
    let verified = alone(&[], &["backup", "verify", newest]).await?.success()?;
    assert!(
        verified.contains("had lost") && !verified.contains("complete"),
        "{verified}"
    );
    Ok(())
}

/// The file of a backup that has this content.
fn file_with(backup: &Path, content: &[u8]) -> Result<PathBuf> {
    let files = fs::read_dir(backup.join("chunks/0001"))?.flatten();
    let mut paths = files.map(|file| file.path());
    let found = paths.find(|path| fs::read(path).is_ok_and(|it| it == content));
    found.context("a copy of the object")
}

#[tokio::test]
async fn a_backup_with_its_objects_stands_alone() -> Result<()> {
    let s3 = S3::start().await?;
    let original = Site::start(&s3, s3.with_environment(Cluster::builder()), 1, "1h").await?;
    let (mut old, root) = (Vec::new(), s3.url("backups"));
    let large = add_object(&original, &mut old, 1_500_000).await?;
    let series = [
        "backup",
        "create",
        &root,
        "--series",
        "--with-objects",
        "--keep",
        "1",
    ];
    json(&original, &series).await?;

    // The next backup borrows the first one's copy, which prune then keeps.
    let small = add_object(&original, &mut old, 3000).await?;
    s3.proxy.take_requests();
    let second = json(&original, &series).await?;
    let requests = s3.proxy.take_requests();
    let was_read = |name: &str| {
        requests
            .iter()
            .any(|it| it.method == "GET" && it.key == name)
    };
    assert!(was_read(&small) && !was_read(&large));
    assert_eq!(
        (list(&second, "pruned").len(), &second["bucket_bytes"]),
        (1, &json!(0))
    );
    let in_bucket = second["directory"].as_str().context("a URL")?;

    let directory = TempDir::new()?;
    let (backup, path) = (directory.path(), &*directory.path().to_string_lossy());
    let create = ["backup", "create", path, "--with-objects"];
    original.done(&create).await?;
    let status = json(&original, &["bucket", "status"]).await?;
    assert!(list(&status, "pins").is_empty(), "{status}");

    // With a damaged copy, only --skip-damaged restores, and it finds the original.
    let content = s3.read(&small).await?;
    let copy = file_with(backup, &content)?;
    fs::write(&copy, vec![0; content.len()])?;
    fails(&alone(&[], &["backup", "verify", path]).await?, "checksum")?;
    let new = Empty::start(&s3.settings(PREFIX)).await?;
    fails(&new.command(&["restore", path]).await?, "checksum")?;
    let restore = ["restore", path, "--skip-damaged", "--json"];
    let restored = parsed(&new.command(&restore).await?)?;
    assert_eq!(restored["missing_objects"], json!([]), "{restored}");
    new.command(&["cluster", "verify"]).await?.success()?;
    drop(new);
    let cluster = restored["cluster"].as_str().context("a cluster")?;
    for name in original.objects().await? {
        if name.contains(cluster) {
            s3.delete(&name).await?;
        }
    }

    original.expunge(BOB, "INBOX", "1:*").await?;
    original
        .until_objects("no backup keeps an object", <[_]>::is_empty)
        .await?;

    // An interrupted upload resumes.
    let new = Empty::start(&s3.settings("resumed")).await?;
    fails(
        &new.command(&["restore", path, "--no-verify"]).await?,
        "checksum",
    )?;
    fs::write(&copy, &content)?;
    let resumed = new.command(&["restore", path]).await?;
    let is_resumed = resumed.stderr.contains("resuming") && !resumed.stderr.contains("adopt");
    assert!(is_resumed && resumed.code == 0, "{}", resumed.stderr);
    assert_eq!(s3.list("resumed").await?.len(), 2);
    drop(new);
    let refused = Empty::start(&[]).await?.command(&["restore", path]).await?;
    fails(&refused, "has no object_storage.url")?;

    for (variables, backup) in [(Vec::new(), path), (s3.environment(), in_bucket)] {
        let verified = alone(&variables, &["backup", "verify", backup]).await?;
        assert!(verified.success()?.contains("complete backup"));
    }
    for (backup, into) in [(path, "A"), (in_bucket, "B")] {
        let restore = ["restore", backup, "--account", BOB, "--into", into];
        original.done(&restore).await?;
        let mailbox = format!("{into}/INBOX");
        original.holds(BOB, &mailbox, &slices(&old)).await?;
    }
    original.cluster.down().await?;
    for name in original.objects().await? {
        s3.delete(&name).await?;
    }

    // The new cluster owns its objects, and deletes them without an adoption.
    let restored = Site::start(&s3, Cluster::builder().restore(backup), 1, "1h").await?;
    restored.holds(BOB, "INBOX", &slices(&old)).await?;
    restored.done(&["cluster", "verify"]).await?;
    let names = restored.objects().await?;
    assert!(names.len() == 2 && !names.contains(&large) && !names.contains(&small));
    let status = json(&restored, &["bucket", "status"]).await?;
    assert!(list(&status, "pins").is_empty(), "{status}");
    restored.done(&["retention", "resume"]).await?;
    restored.expunge(BOB, "INBOX", "1:*").await?;
    restored
        .until_objects("its objects are deleted", <[_]>::is_empty)
        .await?;
    restored.cluster.down().await
}
