//! `postino address show`, and the same report in the API.

use anyhow::Result;
use serde_json::{Value, json};

use super::Bench;
use super::account::set_aliases;
use super::scope::{OLGA, olga};

/// The fields of each entry of a list, on one line.
fn lines(list: &Value, fields: [&str; 3]) -> Vec<String> {
    let line = |entry: &Value| fields.map(|it| entry[it].to_string()).join(" ");
    let entries = list.as_array().into_iter().flatten();
    entries.map(|it| line(it).replace('"', "")).collect()
}

fn steps(report: &Value) -> Vec<String> {
    lines(&report["steps"], ["depth", "kind", "address"])
}

fn references(report: &Value) -> Vec<String> {
    lines(&report["references"], ["kind", "from", "to"])
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_shows_its_steps_and_references_within_the_callers_domains() -> Result<()> {
    let bench = Bench::start().await?;
    let (alice, olga) = (&bench.alice, olga(&bench).await?);
    for command in [
        "domain add mirror.test",
        "account forward set bob@example.org x@remote.test",
        "group add team@example.org bob@example.org",
        "group add all@example.org team@example.org",
        "rule add watch --member bob@example.org --tag seen",
        "share add alice@example.org bob@example.org --rights read --send-as",
    ] {
        let arguments = Vec::from_iter(command.split(' '));
        bench.postino.done(&arguments).await?;
    }
    let mirrored = json!({"target": "example.org"});
    alice
        .call("PUT /domains/mirror.test/alias", mirrored)
        .await?;
    let cycle = json!({"add": ["all@example.org"]});
    alice.call("PATCH /groups/team@example.org", cycle).await?;
    let info = [
        "alice+x@mirror.test",
        "all@example.org",
        "loop@example.org",
        "typo@example.org",
    ];
    let aliases: [(&str, &[&str]); 5] = [
        ("info@example.org", &info),
        ("loop@example.org", &["info@example.org"]),
        ("@other.test", &["bob+all@mirror.test"]),
        ("back@example.org", &[OLGA, "secret@remote.test"]),
        ("both@other.test", &["back@example.org", OLGA]),
    ];
    set_aliases(alice, &aliases).await?;

    let show = async |address: &str| -> Result<Value> {
        let arguments = ["address", "show", address, "--json"];
        let shown: Value = serde_json::from_str(&bench.postino.done(&arguments).await?)?;
        let report = alice.get(&format!("/addresses/{address}")).await?;
        assert_eq!(shown["steps"], report["steps"]);
        assert_eq!(shown["references"], report["references"]);
        Ok(shown)
    };
    let report = show("info@example.org").await?;
    let expected = [
        "0 alias info@example.org",
        "1 tag alice+x@mirror.test",
        "2 domain-alias alice@mirror.test",
        "3 mailbox alice@example.org",
        "1 group all@example.org",
        "2 group team@example.org",
        "3 mailbox bob@example.org",
        "4 remote x@remote.test",
        "3 loop all@example.org",
        "1 alias loop@example.org",
        "2 loop info@example.org",
        "1 unknown typo@example.org",
    ];
    assert_eq!(steps(&report), expected);
    let recipients = json!(["alice@example.org", "bob@example.org", "x@remote.test"]);
    assert_eq!(report["recipients"], recipients);
    assert_eq!(
        report["steps"][7]["detail"],
        bench.hop.address().to_string()
    );
    let report = show("typo@example.org").await?;
    assert_eq!(steps(&report), ["0 unknown typo@example.org", "1 refused "]);
    assert_eq!(report["steps"][1]["detail"], "550 5.1.1 no such user here");

    let expected = [
        "domain-alias bob@mirror.test bob@example.org",
        "catch-all @other.test bob+all@mirror.test",
        "group team@example.org bob@example.org",
        "group all@example.org team@example.org",
        "group team@example.org all@example.org",
        "rule watch bob@example.org",
        "share alice@example.org bob@example.org",
        "send-as alice@example.org bob@example.org",
    ];
    assert_eq!(references(&show("bob@example.org").await?), expected);
    let forwarding = ["forwarding bob@example.org x@remote.test"];
    assert_eq!(references(&show("x@remote.test").await?), forwarding);
    let tagged = json!({"address": "news@example.org", "members": ["late+news@late.test"]});
    alice.call("POST /groups", tagged).await?;
    bench.postino.done(&["domain", "add", "late.test"]).await?;
    set_aliases(alice, &[("late@late.test", &["alice@example.org"])]).await?;
    let member = ["group news@example.org late+news@late.test"];
    assert_eq!(references(&show("late@late.test").await?), member);

    // Olga learns neither where example.org sends her mail, nor that it leads back to her.
    let seen = async |local_part: &str| -> Result<Value> {
        let path = format!("/addresses/{local_part}@other.test");
        let report = olga.get(&path).await?;
        for hidden in ["example.org", "mirror.test", "remote.test"] {
            assert!(!report.to_string().contains(hidden), "{report}");
        }
        Ok(report)
    };
    let expected = [
        "0 alias both@other.test",
        "1 hidden ",
        "1 mailbox olga@other.test",
    ];
    assert_eq!(steps(&seen("both").await?), expected);
    let expected = ["0 catch-all typo@other.test", "1 hidden "];
    assert_eq!(steps(&seen("typo").await?), expected);
    let expected = ["alias both@other.test olga@other.test"];
    assert_eq!(references(&seen("olga").await?), expected);
    // Without the catch-all, the oldest account gets the postmaster's mail.
    alice
        .call("DELETE /aliases/@other.test", Value::Null)
        .await?;
    let expected = ["0 postmaster postmaster@other.test", "1 hidden "];
    assert_eq!(steps(&seen("postmaster").await?), expected);

    // Olga sees only the gone target in her own domain.
    let (own, hidden) = ("left@other.test", "left@example.org");
    for address in [own, hidden] {
        let add = ["account", "add", address, "--shared"];
        bench.postino.done(&add).await?;
    }
    set_aliases(alice, &[("desk@other.test", &[OLGA, own, hidden])]).await?;
    for address in [own, hidden] {
        let remove = ["account", "remove", address, "--yes"];
        bench.postino.done(&remove).await?;
    }
    let warns = |report: &Value, target: &str| {
        let warning = format!("desk@other.test: the target {target} is gone");
        report["warnings"].to_string().contains(&warning)
    };
    let report = show("desk@other.test").await?;
    assert!(warns(&report, own) && warns(&report, hidden), "{report}");
    let report = seen("desk").await?;
    assert!(warns(&report, own), "{report}");
    Ok(())
}
