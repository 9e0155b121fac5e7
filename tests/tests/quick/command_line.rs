//! The `show` commands, and the variables that select the system.

use anyhow::Result;
use postino_tests::program::{Output, run};
use postino_tests::{Postino, process};
use serde_json::{Value, json};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

async fn shown(postino: &Postino, line: &str) -> Result<Value> {
    let text = postino.done(&words(&format!("{line} --json"))).await?;
    Ok(serde_json::from_str(&text)?)
}

fn assert_has(found: &Value, expected: &Value) {
    for (name, value) in expected.as_object().into_iter().flatten() {
        assert_eq!(&found[name], value, "{name}: {found:#}");
    }
}

fn has_line(text: &str, expected: &str) -> bool {
    text.lines()
        .any(|line| line.split_whitespace().eq(words(expected)))
}

#[tokio::test]
async fn accounts_and_domains_are_shown() -> Result<()> {
    let postino = Postino::start().await?;
    for line in [
        "domain add a.test",
        "domain add z.test",
        "domain alias add a.test example.org",
        "account name bob@example.org Bob",
        "account quota bob@example.org 1GiB",
        "account forward set bob@example.org alice@example.org --no-copy",
        "account app-password add bob@example.org phone",
        "admin grant bob@example.org --domain example.org",
        "alias add alice@a.test bob@example.org",
        "alias add sales@example.org bob+sales@example.org alice@example.org",
        "alias add @example.org alice@example.org",
        "alias add info@z.test bob@a.test",
        "group add staff@example.org bob@example.org",
        "hold add bob@example.org --reason case",
        "account disable bob@example.org",
    ] {
        postino.done(&words(line)).await?;
    }
    let bob = shown(&postino, "account show BOB@Example.org").await?;
    assert_has(&bob, &shown(&postino, "account list").await?[1]);
    let expected = json!({
        "address": "bob@example.org", "name": "Bob", "state": "disabled", "quota_size": "1 GiB",
        "used_messages": 0, "forward": ["alice@example.org"], "keeps_copy": false,
        "aliases": ["alice@a.test", "bob@a.test", "info@z.test", "sales@example.org"],
        "groups": ["staff@example.org"], "administers": ["example.org"], "legal_hold": true,
    });
    assert_has(&bob, &expected);
    assert_eq!(bob["app_passwords"][0]["name"], "phone");
    let text = postino
        .done(&words("account show alice@example.org"))
        .await?;
    for line in [
        "aliases @example.org, sales@example.org",
        "administers *",
        "groups none",
    ] {
        assert!(has_line(&text, line), "{line}: {text}");
    }

    let domain = shown(&postino, "domain show Example.ORG").await?;
    let expected = json!({
        "domain": "example.org", "alias_of": "", "domain_aliases": ["a.test"], "accounts": 2,
        "aliases": 1, "groups": 1, "catch_all": ["alice@example.org"], "split": false,
        "send_only": false, "suspended": false,
        "administrators": ["bob@example.org"],
        "dkim_keys": shown(&postino, "domain dkim list example.org").await?,
        "limits": shown(&postino, "domain limits example.org").await?,
    });
    assert_eq!(domain, expected);
    let text = postino.done(&words("domain show a.test")).await?;
    for line in [
        "alias_of example.org",
        "accounts 0",
        "aliases 1",
        "catch_all alice@example.org",
    ] {
        assert!(has_line(&text, line), "{line}: {text}");
    }

    for (line, error) in [
        ("account show nobody@example.org", "no such account"),
        ("account show sales@example.org", "is an alias"),
        ("account show staff@example.org", "is a group"),
        ("account show bob", "bob: "),
        ("domain show b.test", "no such domain"),
        ("alias add staff@example.org bob@example.org", "is a group"),
        (
            "alias add bob@example.org alice@example.org",
            "is an account",
        ),
    ] {
        let refused = postino.command(&words(line)).await?;
        assert!(
            refused.code == 1 && refused.stderr.contains(error),
            "{line}: {refused:?}"
        );
    }

    postino.done(&words("hold remove bob@example.org")).await?;
    assert_eq!(
        shown(&postino, "account show bob@example.org").await?["legal_hold"],
        false
    );
    Ok(())
}

/// Runs the binary in an empty directory, with only these of the two variables.
async fn with(variables: &[&str], arguments: &[&str]) -> Result<Output> {
    let (binary, empty) = (process::binary()?, tempfile::tempdir()?);
    let (binary, directory) = (binary.to_string_lossy(), empty.path().to_string_lossy());
    let unset = [
        "-C",
        &directory,
        "-u",
        "POSTINO_DATA",
        "-u",
        "POSTINO_ENDPOINT",
    ];
    run(
        "env",
        &[&unset[..], variables, &[&binary], arguments].concat(),
    )
    .await
}

#[tokio::test]
async fn variables_select_the_system_unless_a_flag_does() -> Result<()> {
    // The server has the variables too, and ignores them.
    let wrong = ["POSTINO_DATA=missing", "POSTINO_ENDPOINT=no url"];
    let wrapper = ["env", wrong[0], wrong[1]];
    let postino = Postino::builder().by(&wrapper).start().await?;
    let directory = postino.data().to_string_lossy();
    let url = format!("http://{}", postino.address("admin"));
    let (data, endpoint) = (
        format!("POSTINO_DATA={directory}"),
        format!("POSTINO_ENDPOINT={url}"),
    );
    let (data, endpoint) = (data.as_str(), endpoint.as_str());
    let cases: [(&[&str], &[&str]); 7] = [
        (&[data], &[]),
        (&[endpoint], &[]),
        (&[data, "POSTINO_ENDPOINT="], &[]),
        (&wrong[..1], &["--endpoint", &url]),
        (&wrong[1..], &["--data", &directory]),
        (&wrong, &["--endpoint", &url]),
        (&wrong, &["--data", &directory]),
    ];
    for (variables, flags) in cases {
        let listed = with(variables, &[&["domain", "list"], flags].concat()).await?;
        assert!(listed.success()?.contains("example.org"));
    }
    let both = with(&[data, endpoint], &["domain", "list"]).await?;
    assert!(
        both.code == 1 && both.stderr.contains("both set"),
        "{both:?}"
    );

    let scratch = tempfile::tempdir()?;
    let backup = scratch.path().join("backup");
    let backup = backup.to_string_lossy();
    with(&[data], &["backup", "create", &backup])
        .await?
        .success()?;
    let one = [
        "restore",
        &backup,
        "--account",
        "bob@example.org",
        "--dry-run",
    ];
    with(&[endpoint], &one).await?.success()?;
    for variable in [data, endpoint] {
        let formed = with(&[variable], &["cluster", "init"]).await?;
        assert_eq!(formed.stderr, "");
        assert!(formed.success()?.contains("1 nodes"));
    }
    // The default directory keeps its precedence.
    std::fs::create_dir(scratch.path().join("postino-data"))?;
    let (beside, binary) = (scratch.path().to_string_lossy(), process::binary()?);
    let binary = binary.to_string_lossy();
    let init = ["-C", &beside, data, &binary, "cluster", "init"];
    let refused = run("env", &init).await?.stderr;
    assert!(refused.contains("system in postino-data"), "{refused}");
    // The target of these is a new node, not the system that the variables name.
    for line in [
        &["restore", &backup][..],
        &["cluster", "join", &url],
        &["cluster", "init", &url],
    ] {
        for variable in [data, endpoint] {
            let refused = with(&[variable], line).await?;
            for part in ["do not apply", "no running system in postino-data"] {
                assert!(refused.stderr.contains(part), "{line:?}: {refused:?}");
            }
        }
    }
    Ok(())
}
