//! Sync tokens, and answers of many pages.

use postino_tests::dav::{CALDAV, document, event};

use super::*;

pub(super) fn request(token: &str, limit: usize) -> String {
    format!(
        "<sync-collection><sync-token>{token}</sync-token><sync-level>1</sync-level>\
         <limit><nresults>{limit}</nresults></limit><prop><C:calendar-data/></prop></sync-collection>"
    )
}

/// Returns the changes, and advances the token.
async fn sync(user: &Dav, path: &str, token: &mut String, limit: usize) -> Result<Vec<String>> {
    let found = user.report(path, &request(token, limit)).await?;
    *token = value(&found, (DAV, "sync-token"))?.to_owned();
    Ok(names(&found))
}

async fn assert_invalid(user: &Dav, path: &str, token: &str) -> Result<()> {
    assert_eq!(
        outcome(user, "REPORT", path, &[], &document(&request(token, 9))).await?,
        "403 valid-sync-token"
    );
    Ok(())
}

async fn put(user: &Dav, path: &str, names: &[&str]) -> Result<()> {
    for name in names {
        user.put(&format!("{path}{name}"), &event(name, NOON))
            .await?;
    }
    Ok(())
}

pub(super) async fn changes(alice: &Dav) -> Result<()> {
    let (path, token) = (&calendar(alice, "sync").await?, &mut String::new());
    let delete = async |name: &str| alice.delete(&format!("{path}{name}")).await;
    put(alice, path, &["a", "b", "c", "gone"]).await?;
    delete("gone").await?;
    assert_eq!(sync(alice, path, token, 2).await?, ["a", "b", "sync 507"]);
    delete("a").await?;
    assert_eq!(sync(alice, path, token, 2).await?, ["a 404", "c"]);
    assert!(sync(alice, path, token, 2).await?.is_empty());
    let found = alice.propfind(path, "0", "<sync-token/>").await?;
    assert_eq!(value(&found, (DAV, "sync-token"))?, token);

    delete("b").await?;
    put(alice, path, &["b"]).await?;
    assert_eq!(sync(alice, path, token, 9).await?, ["b"]);

    alice.delete(path).await?;
    calendar(alice, "sync").await?;
    assert_invalid(alice, path, token).await?;
    assert_invalid(alice, path, "other").await
}

/// The objects fill more than one page of the store, and more than one chunk of the response.
pub(super) async fn many_pages(alice: &Dav) -> Result<()> {
    let path = calendar(alice, "large").await?;
    let lines = format!("{NOON}\nDESCRIPTION:{}", "x".repeat(600_000));
    let paths: Vec<_> = (0..5).map(|n| format!("{path}{n}")).collect();
    for path in &paths {
        alice.put(path, &event(path, &lines)).await?;
    }
    for report in [request("", 9), multiget(&paths)] {
        let found = alice.report(&path, &report).await?;
        assert_eq!(hrefs(&found), paths);
        assert!(
            value(&found.children()[4], (CALDAV, "calendar-data"))? == event(&paths[4], &lines)
        );
    }
    Ok(())
}

pub(super) async fn restore(site: &Site, alice: &Dav) -> Result<()> {
    let (path, token) = (&calendar(alice, "restored").await?, &mut String::new());
    put(alice, path, &["a", "b"]).await?;
    let backup = site.cluster.path().join("backup");
    site.run(&["backup", "create", &backup.to_string_lossy()])
        .await?;
    put(alice, path, &["lost"]).await?;
    sync(alice, path, token, 9).await?;
    site.cluster.down().await?;

    let restored = Site::start_with(Cluster::builder().restore(&backup)).await?;
    let alice = &restored.dav(ALICE);
    put(alice, path, &["c"]).await?;
    assert_invalid(alice, path, token).await?;
    token.clear();
    assert_eq!(sync(alice, path, token, 1).await?, ["a", "restored 507"]);
    assert_eq!(sync(alice, path, token, 9).await?, ["b", "c"]);
    Ok(())
}
