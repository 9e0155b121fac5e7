//! The warnings and refusals at the end of a move. These steps continue the test in `paths`.

use anyhow::Result;
use postino_tests::BOB;
use postino_tests::dav::Site;

use super::{ALL, STAYER};

/// Runs a command that must succeed, and returns its warnings.
pub(super) async fn warnings(site: &Site, line: &str) -> Result<String> {
    let words = Vec::from_iter(line.split_whitespace());
    let output = site.cluster.command(&words).await?;
    assert_eq!(output.code, 0, "{line}: {}", output.stderr);
    Ok(output.stderr)
}

pub(super) async fn commands_name_the_mail_that_they_miss(site: &Site) -> Result<()> {
    let warning = "until you run postino account switch";
    for line in [
        "hold add new@split.test --reason case",
        "account vacation set new@split.test Away",
        "account forward set new@split.test bob@example.org",
        "discovery search --account new@split.test",
        "discovery remove --domain split.test --subject none",
    ] {
        let printed = warnings(site, line).await?;
        assert!(printed.contains(warning), "{line}: {printed}");
    }
    let switch = "account switch new@split.test --dry-run --for postfix";
    let printed = warnings(site, switch).await?;
    let named = "new@split.test forwards to bob@example.org. If Postfix's virtual_alias_maps";
    assert!(printed.contains(named), "{printed}");
    let table = format!("{switch}-virtual");
    let table = site.run(&Vec::from_iter(table.split(' '))).await?;
    assert!(
        table
            .trim_end()
            .ends_with("\nnew@split.test new@split.test"),
        "{table}"
    );
    for line in [
        "account secure new@split.test --dry-run",
        "account offboard new@split.test --to u0@split.test --dry-run",
    ] {
        let words = Vec::from_iter(line.split(' '));
        let output = site.cluster.command(&words).await?;
        assert!(output.text().contains(warning), "{line}: {output:?}");
    }
    for line in [
        "account forward clear new@split.test",
        "account vacation off new@split.test",
        "hold lift new@split.test",
        "account vacation set bob@example.org Away",
        "discovery search --account bob@example.org",
    ] {
        let printed = warnings(site, line).await?;
        assert!(!printed.contains(warning), "{line}: {printed}");
    }
    Ok(())
}

pub(super) async fn renames_name_what_the_old_server_needs(site: &Site) -> Result<()> {
    for (line, expected) in [
        (
            "account rename renamed@split.test karl@split.test",
            "still goes to u1@split.test",
        ),
        (
            "account switch karl@split.test",
            "karl@split.test is u1@split.test at the old server",
        ),
        (
            "account switch karl@split.test --back --dry-run",
            "renamed@split.test (now karl@split.test)",
        ),
    ] {
        let printed = warnings(site, line).await?;
        assert!(printed.contains(expected), "{line}: {printed}");
    }
    Ok(())
}

pub(super) async fn off_names_the_targets_that_would_lose_mail(site: &Site) -> Result<()> {
    warnings(site, "account disable new@split.test").await?;
    let listed = site.run(&["account", "list"]).await?;
    assert!(listed.contains("disabled,waiting"), "{listed}");
    for line in [
        "account switch new@split.test hire@split.test",
        "alias add far@example.org u0+a@split.test info@in.split.test postmaster@split.test u9+a@in.split.test",
    ] {
        warnings(site, line).await?;
    }
    let off = ["domain", "split", "split.test", "off"];
    let refused = site.cluster.command(&off).await?;
    assert_ne!(refused.code, 0);
    let forced = warnings(site, "domain split split.test off --force").await?;
    let stayer = format!(
        "{STAYER} does not exist here, and is a target of account {BOB}, alias info@split.test, group {ALL}"
    );
    for printed in [refused.stderr, forced] {
        assert!(printed.contains(&stayer), "{printed}");
        assert!(printed.contains("u9+a@in.split.test does not"), "{printed}");
        assert_eq!(printed.matches("not exist here").count(), 2, "{printed}");
    }
    let shown = site.run(&off[..3]).await?;
    assert!(shown.contains("is off"), "{shown}");
    Ok(())
}
