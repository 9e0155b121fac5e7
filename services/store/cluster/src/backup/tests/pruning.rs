//! Listing and pruning a directory.

use std::fs;
use std::path::Path;

use postino_client::Channels;
use postino_config::GrpcConfig;

use super::super::{BackupError, Location, Retention, State, list, prune};
use super::fixture::*;

async fn states(root: &Path) -> Vec<(String, State)> {
    let all = list(&Location::Directory(root.to_owned())).await.unwrap();
    all.into_iter()
        .map(|backup| (backup.name, backup.state))
        .collect()
}

/// Without a cluster.
async fn keep(root: &Path, count: u32) -> Result<Vec<String>, BackupError> {
    let (channels, root) = (
        Channels::new(GrpcConfig::default()),
        Location::Directory(root.to_owned()),
    );
    prune(
        &channels,
        &[],
        &root,
        Retention::new(Some(count), None),
        QUIET,
    )
    .await
}

#[tokio::test]
async fn prune_deletes_old_backups_of_any_format_and_nothing_else() {
    let root = tempfile::tempdir().unwrap();
    let (root, rows) = (root.path(), [email(1), body(1, 10)]);
    incremental(&root.join("old"), 1);
    incremental(&root.join("x.damaged"), 9);
    take(&root.join("b"), None, Some(&keys(&[1])), &rows, 2);
    take(
        &root.join("a"),
        Some(&root.join("b")),
        Some(&keys(&[1])),
        &rows,
        3,
    );
    let foreign = [
        "app/manifest.json",
        "b/notes.txt",
        "photos/shard-0001",
        "readme",
    ];
    for name in foreign {
        fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
        fs::write(root.join(name), "{}").unwrap();
    }
    std::os::unix::fs::symlink(root.join("a"), root.join("latest")).unwrap();
    let expected = [
        ("app", State::Unreadable),
        ("old", State::Complete),
        ("b", State::Complete),
        ("a", State::Complete),
        ("x.damaged", State::Damaged),
    ];
    assert_eq!(
        states(root).await,
        expected.map(|(name, state)| (name.to_owned(), state))
    );

    assert_eq!(keep(root, 0).await.unwrap(), ["old", "b"]);
    assert!(!root.join("old").exists());
    assert_eq!(files(&root.join("b")), ["notes.txt"]);
    assert!(foreign.iter().all(|name| root.join(name).exists()));
    check(&root.join("a"), Some(&keys(&[1]))).unwrap();
}

#[tokio::test]
async fn a_running_backup_keeps_its_base_and_an_abandoned_one_waits_for_its_pin() {
    let root = tempfile::tempdir().unwrap();
    let (root, rows) = (root.path(), [email(1), body(1, 10)]);
    take(&root.join("base"), None, None, &rows, 1);
    let running = Run::begin(&root.join("slow"), Some(&root.join("base")), None).unwrap();
    take(
        &root.join("then"),
        None,
        None,
        &rows,
        postino_clock::now_ms(),
    );
    assert_eq!(keep(root, 1).await.unwrap(), [""; 0]);

    drop(running);
    for _ in 0..2 {
        let pinned = keep(root, 1).await.unwrap_err();
        assert!(
            pinned.to_string().contains("its pin is not released"),
            "{pinned}"
        );
        assert_eq!(files(&root.join("slow")), ["deleted.json", "origin.json"]);
        assert!(!root.join("base").exists());
    }
    assert!(Run::begin(&root.join("slow"), None, None).is_err());
}

#[tokio::test]
async fn a_prune_that_crashed_after_the_tombstone_is_completed() {
    let root = tempfile::tempdir().unwrap();
    let (root, rows) = (root.path(), [email(1), body(1, 10)]);
    take(&root.join("a"), None, None, &rows, 1);
    take(&root.join("b"), None, None, &rows, 2);
    fs::write(
        root.join("a/deleted.json"),
        r#"{"pin":"","may_hold_packs":false}"#,
    )
    .unwrap();
    let refused = Run::begin(&root.join("c"), Some(&root.join("a")), None)
        .err()
        .unwrap();
    assert!(refused.to_string().contains("being deleted"), "{refused}");
    fs::remove_dir_all(root.join("c")).unwrap();
    keep(root, 5).await.unwrap();
    assert_eq!(states(root).await, [("b".to_owned(), State::Complete)]);
    assert!(!root.join("a").exists());
}

#[tokio::test]
async fn backups_from_the_future_do_not_displace_the_newest() {
    let root = tempfile::tempdir().unwrap();
    let (root, rows) = (root.path(), [email(1), body(1, 10)]);
    let now_ms = postino_clock::now_ms();
    for (name, taken_ms) in [
        ("a", 1),
        ("b", now_ms),
        ("c", 2 * now_ms),
        ("d", 3 * now_ms),
    ] {
        take(&root.join(name), None, None, &rows, taken_ms);
    }
    assert_eq!(keep(root, 2).await.unwrap(), [""; 0]);
    assert_eq!(keep(root, 1).await.unwrap(), ["a"]);
}
