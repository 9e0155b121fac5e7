//! Every path of a message crossed with every action of a rule, on three stores.

mod site;

use anyhow::{Context, Result, ensure};
use postino_tests::smtp;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD};
use serde_json::json;

use self::site::{
    ARCHIVE, CAROL, FAR, FORWARDS, Mail, OUTSIDER, REDIRECTS, World, message, subject,
};

/// Postfix refuses it.
const NOBODY: &str = "nobody@remote.test";
const STAFF: &str = "staff@example.org";
const FOOTER: &str = "Registered in Ruritania";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Path {
    Incoming,
    Submission,
    Jmap,
    Sendmail,
    Forwarding,
    Group,
    Redirect,
    Invitation,
}

/// Each path, and the recipients at its end. The rules match only the last step to them.
const PATHS: [(Path, &[&str]); 8] = [
    (Path::Incoming, &[BOB]),
    (Path::Submission, &[BOB, FAR]),
    (Path::Jmap, &[BOB, FAR]),
    (Path::Sendmail, &[BOB, FAR]),
    (Path::Forwarding, &[FAR]),
    (Path::Group, &[BOB, FAR]),
    (Path::Redirect, &[BOB, FAR]),
    (Path::Invitation, &[BOB, FAR]),
];

/// The subject word and name of each rule, its action, and the text that it adds to a message.
const ACTIONS: [(&str, &[&str], Option<&str>); 6] = [
    ("refuse", &["--reject=Not from here"], None),
    ("detain", &["--quarantine"], None),
    ("record", &["--copy", ARCHIVE], None),
    (
        "stamp",
        &["--set-header", "X-Checked: yes"],
        Some("\nX-Checked: yes\n"),
    ),
    ("mark", &["--tag", "[Seen]"], Some("\nSubject: [Seen] ")),
    ("close", &["--footer", FOOTER], Some(FOOTER)),
];

fn cases() -> impl Iterator<Item = (Path, &'static [&'static str], &'static str, String)> {
    PATHS.into_iter().flat_map(|(path, targets)| {
        ACTIONS.map(|(word, ..)| (path, targets, word, format!("{path:?}-{word}")))
    })
}

/// Fails with the server's text if the message is refused at once.
async fn send(world: &World, path: Path, title: &str) -> Result<()> {
    match path {
        Path::Incoming => world.receive(&[BOB], &message(OUTSIDER, BOB, title)).await,
        Path::Submission => world.submit(ALICE, &[BOB, FAR], title).await,
        Path::Jmap => world.send_by_jmap(&[BOB, FAR], title).await.map(drop),
        Path::Sendmail => world.sendmail(&[BOB, FAR], title).await,
        Path::Forwarding => world.submit(ALICE, &[FORWARDS], title).await,
        Path::Group => world.submit(ALICE, &[STAFF], title).await,
        Path::Redirect => world.submit(ALICE, &[REDIRECTS], title).await,
        Path::Invitation => world.invite(&[BOB, FAR], title, 2091).await,
    }
}

/// Compares all mailboxes with the table.
fn check(mail: &Mail, is_released: bool) -> Result<()> {
    for (path, targets, word, title) in cases() {
        let is_stopped = word == "refuse" || (word == "detain" && !is_released);
        let reports = mail.of(ARCHIVE, &title);
        ensure!(
            word == "record" || reports.is_empty(),
            "{title}: {reports:#?}"
        );
        for target in targets {
            let copies = mail.of(target, &title);
            ensure!(
                copies.len() == usize::from(!is_stopped),
                "{title} to {target}: {copies:#?}"
            );
            for (other, _, text) in ACTIONS {
                for (copy, text) in copies.iter().zip(text) {
                    let expected = usize::from(other == word);
                    ensure!(
                        copy.matches(text).count() == expected,
                        "{other} in {title}: {copy}"
                    );
                }
            }
            let names_target = |report: &&&str| lines_of(report).contains(&format!(": {target}"));
            let named = reports.iter().filter(names_target).count();
            ensure!(
                named == usize::from(word == "record"),
                "{target} in {title}: {reports:#?}"
            );
        }
        // Nothing that a rule rejects after its acceptance is lost in silence.
        let is_told = match path {
            _ if word != "refuse" => true,
            Path::Forwarding => mail.of(FORWARDS, &title).len() == 1,
            Path::Redirect => mail.of(REDIRECTS, &title).len() == 1,
            Path::Group | Path::Invitation => {
                let mut dsns = mail.of(ALICE, "Undelivered").into_iter();
                dsns.any(|it| it.contains(&title) && it.contains("Not from here"))
            }
            _ => true,
        };
        ensure!(is_told, "{title} is neither kept nor bounced");
    }
    Ok(())
}

/// The text part of a journal report.
fn lines_of(report: &str) -> &str {
    let text = report.split_once("\n\n").map_or("", |(_, body)| body);
    text.split("message/rfc822").next().unwrap_or_default()
}

#[tokio::test]
async fn every_action_applies_on_every_path() -> Result<()> {
    let world = World::start().await?;
    for (word, action, _) in ACTIONS {
        let last_step = ["--recipient", BOB, "--recipient", "*@remote.test"];
        world
            .add_rule(word, &[&last_step[..], action].concat())
            .await?;
    }
    world.add_rule("undelivered", &["--copy", ARCHIVE]).await?;
    world.add_rule("astray", &["--copy", NOBODY]).await?;

    for (path, _, word, title) in cases() {
        let is_direct = matches!(
            path,
            Path::Incoming | Path::Submission | Path::Jmap | Path::Sendmail
        );
        match (
            send(&world, path, &title).await,
            is_direct && word == "refuse",
        ) {
            (Ok(()), false) => {}
            (Err(error), true) if format!("{error:#}").contains("Not from here") => {}
            (outcome, _) => panic!("{title}: {outcome:?}"),
        }
    }
    world.submit(ALICE, &[BOB], "astray").await?;
    world.settled(|mail| check(mail, false)).await?;

    // A report that its archive refuses waits in the quarantine, and follows the corrected rule.
    let listed = world.site.run(&["quarantine", "list", "--json"]).await?;
    let titles = cases().filter(|it| it.2 == "detain").map(|it| it.3);
    for expected in titles.chain([NOBODY.to_owned()]) {
        assert!(listed.contains(&expected), "{expected}: {listed}");
    }
    let correct = [
        "rule",
        "set",
        "astray",
        "--domain",
        "example.org",
        "--copy",
        ARCHIVE,
    ];
    world.site.run(&correct).await?;
    world.site.run(&["quarantine", "release", "--all"]).await?;
    let mail = world.settled(|mail| {
        ensure!(mail.of(ARCHIVE, "astray").len() == 1, "the released report");
        check(mail, true)
    });
    let mail = mail.await?;

    for (_, _, _, title) in cases().filter(|it| it.2 == "close" && it.1.contains(&FAR)) {
        world
            .assert_signed(mail.of(FAR, &title)[0], "example.org")
            .await?;
    }
    world
        .assert_signed(mail.of(ARCHIVE, "Incoming-record")[0], "example.org")
        .await?;
    a_release_gives_each_member_one_copy(&world).await?;
    a_member_is_known_by_any_address(&world).await?;
    signatures_and_other_domains(&world).await?;
    senders_see_children_and_no_archive(&world).await
}

/// Bob is named, and is in the group. One rule stops only the group, and the other stops both.
async fn a_release_gives_each_member_one_copy(world: &World) -> Result<()> {
    world
        .add_rule("list", &["--recipient", STAFF, "--quarantine"])
        .await?;
    world.add_rule("whole", &["--quarantine"]).await?;
    for title in ["list", "whole"] {
        world.submit(ALICE, &[STAFF, BOB], title).await?;
    }
    for (released, expected) in [
        (None, [1, 0, 0, 0]),
        (Some(STAFF), [1; 4]),
        (Some(BOB), [1; 4]),
    ] {
        if let Some(recipient) = released {
            world
                .site
                .run(&["quarantine", "release", "--recipient", recipient])
                .await?;
        }
        let copies = [(BOB, "list"), (FAR, "list"), (BOB, "whole"), (FAR, "whole")];
        let has_copies = |mail: &Mail| {
            let counts = copies.map(|(to, title)| mail.of(to, title).len());
            ensure!(counts == expected, "after {released:?}: {counts:?}");
            Ok(())
        };
        world.settled(has_copies).await?;
    }
    Ok(())
}

/// On the relay listener, no login names the account.
async fn a_member_is_known_by_any_address(world: &World) -> Result<()> {
    world
        .site
        .run(&["alias", "add", "b.smith@example.org", BOB])
        .await?;
    world
        .add_rule("legal", &["--member", STAFF, "--copy", ARCHIVE])
        .await?;
    let senders = [
        ("b.smith@example.org", 1),
        ("b.smith+tag@example.org", 1),
        ("bob@example.com", 1),
        ("b.smith+tag@example.com", 1),
        (ALICE, 0),
    ];
    for (from, _) in senders {
        let message = message(from, FAR, &format!("legal {from}"));
        smtp::send(world.relay.address(), from, &[FAR], message.as_bytes()).await?;
    }
    let has_copies = |mail: &Mail| {
        for (from, copies) in senders {
            let counts = [FAR, ARCHIVE].map(|to| mail.of(to, &format!("legal {from}")).len());
            ensure!(counts == [1, copies], "{from}: {counts:?}");
        }
        Ok(())
    };
    world.settled(has_copies).await.map(drop)
}

async fn signatures_and_other_domains(world: &World) -> Result<()> {
    world
        .submit("alice@example.com", &[FAR], "alias-close")
        .await?;
    let copy = world.arrived(FAR, "alias-close").await?;
    assert!(copy.contains(FOOTER), "{copy}");
    world.assert_signed(&copy, "example.com").await?;

    // Carol's signed message returns from outside, to an account that forwards it.
    let (title, first) = ("signed-stamp-mark-close", "first@remote.test");
    let (port, text) = (world.submission()?, message(CAROL, first, title));
    smtp::submit(port, CAROL, PASSWORD, &[first], text.as_bytes()).await?;
    let signed = world.arrived(first, title).await?;
    let start = signed.find("DKIM-Signature:").context("a signature")?;
    world
        .receive(&[FORWARDS], &signed[start..].replace('\n', "\r\n"))
        .await?;
    let copy = world.arrived(FAR, title).await?;
    assert!(subject(&copy) == title && !copy.contains(FOOTER), "{copy}");
    assert!(copy.contains("\nX-Checked: yes\n"), "{copy}");
    world.assert_signed(&copy, "other.test").await?;

    // The rules of example.org leave Carol's copies alone, also if they name every recipient.
    world
        .add_rule("everyone", &["--tag", "[All]", "--footer", FOOTER])
        .await?;
    for title in ["everyone", "both-refuse"] {
        world
            .receive(&[BOB, CAROL], &message(OUTSIDER, BOB, title))
            .await?;
        let copy = world.arrived(CAROL, title).await?;
        assert!(subject(&copy) == title && !copy.contains(FOOTER), "{copy}");
    }
    assert_eq!(
        subject(&world.arrived(BOB, "everyone").await?),
        "[All] everyone"
    );
    let mail = world.settled(|_| Ok(())).await?;
    assert!(mail.of(BOB, "both-refuse").is_empty());
    Ok(())
}

async fn senders_see_children_and_no_archive(world: &World) -> Result<()> {
    let id = world
        .send_by_jmap(&[BOB, FAR, NOBODY], "status-record-close")
        .await?;
    let mut details = json!(null);
    let is_final = async || {
        let found = world
            .jmap
            .call("EmailSubmission/get", json!({"ids": [id]}))
            .await
            .ok()?;
        details = found["list"][0]["deliveryDetails"].clone();
        let states = [BOB, FAR, NOBODY].map(|to| details[to]["state"].as_str());
        (states == ["delivered", "relayed", "failed"].map(Some)).then_some(())
    };
    let reached = until("the children's states", seconds(60), is_final).await;
    reached.with_context(|| details.to_string())?;
    assert!(!details.to_string().contains(ARCHIVE), "{details}");

    world.invite(&[NOBODY], "meeting-close", 2092).await?;
    let year = json!({"start": "2092-01-01T00:00:00", "end": "2092-02-01T00:00:00", "timeZone": "UTC", "calendarIds": null});
    let found = world.jmap.call("AgendaEvent/list", year).await?;
    let event = json!({"id": found["list"][0]["id"], "recurrenceId": null, "timeZone": "UTC"});
    let has_failed = async || {
        let read = world
            .jmap
            .call("AgendaEvent/read", event.clone())
            .await
            .ok()?;
        (read["event"]["attendees"][0]["delivery"]["state"] == "failed").then_some(())
    };
    until("the attendee's state", seconds(60), has_failed).await?;

    let (port, text) = (
        world.submission()?,
        message(ALICE, FAR, "trace-record-close"),
    );
    let queue_id = smtp::submit(port, ALICE, PASSWORD, &[FAR], text.as_bytes()).await?;
    // Each DSN is journalled, and none names the archive.
    let mail = world.settled(|mail| {
        let counts = [ALICE, ARCHIVE].map(|to| mail.of(to, "Undelivered").len());
        ensure!(counts[0] == counts[1], "DSNs and their reports: {counts:?}");
        Ok(())
    });
    let mail = mail.await?;
    let dsns = mail.of(ALICE, "Undelivered");
    let about = dsns.iter().filter(|it| it.contains("status-record-close"));
    assert_eq!(about.count(), 1, "{dsns:#?}");
    assert!(dsns.iter().all(|it| !it.contains(ARCHIVE)), "{dsns:#?}");

    let trace = world.site.run(&["trace", &queue_id]).await?;
    for text in [
        "queued with changes",
        "journalled by the rule example.org/record",
    ] {
        assert!(trace.contains(text), "{trace}");
    }
    assert_eq!(trace.matches("attempt 1: delivered").count(), 2, "{trace}");
    Ok(())
}
