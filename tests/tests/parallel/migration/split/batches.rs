//! A whole move, by the commands of migrate.md.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;

use anyhow::{Context, Result, bail, ensure};
use postino_tests::cluster::Builder;
use postino_tests::dav::event;
use postino_tests::dns::Dns;
use postino_tests::imap::Imap;
use postino_tests::port::Port;
use postino_tests::postfix::Postfix;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, PASSWORD, smtp};
use serde_json::json;

use super::manual::{blocks, settings};
use super::{ALL, Move, OUTSIDER, STAYER, message, subjects, user};
use crate::migration::dovecot::hash;
use crate::migration::from_dovecot::{User, local_files};

const BATCHES: usize = 3;
/// Forwarding applies to these kinds on both servers.
const MAIL: [&str; 4] = ["to-new", "to-old", "group", "old-meeting"];
const NEW_MEETING: &str = "new-meeting";
const NEW_PASSWORD: &str = "changed-on-the-old-server";
const SCRIPT: &str = "require [\"fileinto\", \"mailbox\"];\nif header :contains \"subject\" \"group\" { fileinto :create \"Lists\"; }\n";

/// The recipient and subject of each message, and how often it arrives.
type Arrivals = BTreeMap<(String, String), usize>;

struct Scene {
    both: Move,
    /// Takes mail for remote.test, and for slow.test, which the old server cannot reach.
    far: Postfix,
    users: usize,
    /// Those who forward to remote.test, and keep a copy.
    forwarding: Vec<usize>,
    rounds: usize,
    expected_far: Arrivals,
}

fn far_address(number: usize) -> String {
    format!("u{number}@remote.test")
}

impl Scene {
    /// A meeting of all users.
    fn meeting(&self, name: &str, organizer: &str) -> String {
        let attendee = |it: usize| {
            format!(
                "ATTENDEE;PARTSTAT=NEEDS-ACTION;RSVP=TRUE:mailto:{}\n",
                user(it)
            )
        };
        let attendees: String = (0..self.users).map(attendee).collect();
        let lines = format!(
            "DTSTART:20400102T100000Z\nDTEND:20400102T110000Z\nSUMMARY:{name}\nORGANIZER:mailto:{organizer}\n{attendees}"
        );
        event(name, &lines)
    }

    /// Rewrites Postfix's virtual table.
    async fn set_forwarding(&mut self, numbers: &[usize]) -> Result<()> {
        let line = |it: &usize| format!("{0} {0}, {1}\n", user(*it), far_address(*it));
        let lines: String = numbers.iter().map(line).collect();
        fs::write(
            self.both.file("virtual"),
            format!("{lines}left@split.test left@slow.test\n"),
        )?;
        self.forwarding = numbers.to_vec();
        self.both.follow("postfix reload").await
    }

    /// Sends every user one message of each kind, through both servers.
    async fn traffic(&mut self) -> Result<()> {
        let round = self.rounds;
        let [to_new, to_old, group, old_meeting] = MAIL.map(|it| format!("{it}-{round}"));
        let users = Vec::from_iter((0..self.users).map(user));
        let users = Vec::from_iter(users.iter().map(String::as_str));
        let (old, new) = (self.both.postfix.address(), self.both.site.cluster.smtp()?);
        smtp::send(new, OUTSIDER, &users, &message(OUTSIDER, &to_new)).await?;
        smtp::send(old, OUTSIDER, &users, &message(OUTSIDER, &to_old)).await?;
        smtp::send(old, STAYER, &[ALL], &message(STAYER, &group)).await?;
        let request = self
            .meeting(&old_meeting, STAYER)
            .replace("VERSION:2.0", "VERSION:2.0\r\nMETHOD:REQUEST");
        let invitation = format!(
            "From: {STAYER}\r\nSubject: {old_meeting}\r\nMIME-Version: 1.0\r\n\
             Content-Type: text/calendar; method=REQUEST\r\n\r\n{request}"
        );
        smtp::send(old, STAYER, &users, invitation.as_bytes()).await?;
        let (alice, name) = (self.both.site.dav(ALICE), format!("{NEW_MEETING}-{round}"));
        let path = alice.calendar(&format!("default/{name}.ics"));
        alice.put(&path, &self.meeting(&name, ALICE)).await?;
        for number in &self.forwarding {
            for kind in MAIL {
                self.expected_far
                    .insert((far_address(*number), format!("{kind}-{round}")), 1);
            }
        }
        self.rounds += 1;
        Ok(())
    }

    /// Waits until Postino's queue is empty, and Postfix has only deferred mail for these addresses and domains.
    async fn until_only(&self, deferred: &[String]) -> Result<()> {
        let twice = async || {
            let before = self.both.postfix.log();
            self.has_only(deferred).await?;
            self.has_only(deferred).await?;
            ensure!(before == self.both.postfix.log(), "Postfix is still busy");
            Ok(())
        };
        let mut cause = String::new();
        let is_still = async || twice().await.map_err(|it| cause = format!("{it:#}")).ok();
        let still = until("the queues are still", seconds(180), is_still).await;
        still.with_context(|| format!("{cause}\n{}", self.both.postfix.log()))
    }

    /// Like the manual, it flushes Postfix's queue again while other mail stays: a reload ends a flush.
    async fn has_only(&self, deferred: &[String]) -> Result<()> {
        let is_expected = |it: &serde_json::Value| {
            let address = it["address"].as_str().unwrap_or_default();
            deferred.iter().any(|end| address.ends_with(end.as_str()))
        };
        for line in self.both.shell("postqueue -j").await?.success()?.lines() {
            let entry: serde_json::Value = serde_json::from_str(line)?;
            let recipients = entry["recipients"].as_array().context("recipients")?;
            if entry["queue_name"] == "deferred" && recipients.iter().all(is_expected) {
                continue;
            }
            if entry["queue_name"] != "active" {
                let flush = "postconf -h defer_transports | grep -q . || postqueue -f";
                self.both.shell(flush).await?;
            }
            bail!("Postfix's queue has {line}");
        }
        let queued = self.both.done("queue list --json").await?;
        ensure!(queued.trim() == "[]", "Postino's queue has {queued}");
        Ok(())
    }

    /// Postfix gets virtual users with forwarding, a deferred queue and Sieve scripts.
    async fn set_up_old_server(&mut self, closed: &Port) -> Result<()> {
        let (both, far) = (&self.both, self.far.address());
        let (files, closed) = (both.file(""), closed.number());
        fs::write(
            both.file("remote"),
            format!("remote.test smtp:[{}]:{}\n", far.ip(), far.port()),
        )?;
        fs::write(both.file("script"), SCRIPT)?;
        fs::write(both.file("password.txt"), PASSWORD)?;
        let master = hash("SHA256-CRYPT", PASSWORD).await?;
        fs::write(both.file("master-users"), format!("migration:{master}\n"))?;
        for name in ["batch.txt", "dovecot-moved"] {
            fs::write(both.file(name), "")?;
        }
        both.follow(&format!(
            "postconf -e 'default_transport = smtp' 'relayhost = [127.0.0.1]:{closed}' 'mynetworks = 127.0.0.0/8' \
             'smtpd_relay_restrictions = permit_mynetworks reject_unauth_destination' \
             'transport_maps = hash:{files}transport texthash:{files}remote' \
             'virtual_alias_maps = texthash:{files}virtual'
             doveadm sieve put -a -u {} main <script
             doveadm sieve put -a -u {} main <script",
            user(1),
            user(self.users - 1)
        ))
        .await?;
        self.set_forwarding(&[0, self.users - 1]).await?;
        let old = self.both.postfix.address();
        for (sender, author, recipient, target, subject) in [
            (STAYER, STAYER, "own@slow.test", "own@slow.test", "own"),
            (
                OUTSIDER,
                OUTSIDER,
                "left@split.test",
                "left@slow.test",
                "forwarded",
            ),
            (
                "SRS0=hash=tt=outside.test=ann@split.test",
                OUTSIDER,
                "srs@slow.test",
                "srs@slow.test",
                "rewritten",
            ),
            (
                "",
                "MAILER-DAEMON@mx.split.test",
                "dsn@slow.test",
                "dsn@slow.test",
                "bounce",
            ),
        ] {
            smtp::send(old, sender, &[recipient], &message(author, subject)).await?;
            self.expected_far
                .insert((target.to_owned(), subject.to_owned()), 1);
        }
        Ok(())
    }

    async fn check_settings(&self) -> Result<()> {
        let [commands] = blocks("1. Settings")?;
        let (saving, check) = commands.rsplit_once('\n').context("two lines")?;
        self.both.follow(saving).await?;
        let checked = self.both.follow_line(check).await?;
        let text = checked.text();
        ensure!(
            checked.code == 1 && text.starts_with("Who may relay"),
            "{checked:?}"
        );
        for part in [
            format!("postino alias import {}", self.both.file("virtual")),
            format!("postino account import {}", self.both.file("users")),
            "no master login".to_owned(),
        ] {
            ensure!(text.contains(&part), "{part}: {text}");
        }
        ensure!(!text.contains("Unknown settings"), "{text}");
        Ok(())
    }

    fn password(&self, number: usize) -> &'static str {
        if number == self.users - 1 {
            NEW_PASSWORD
        } else {
            PASSWORD
        }
    }

    /// The last user changes her password and ends her forwarding. The one before her starts to forward.
    async fn change_on_old_server(&mut self) -> Result<()> {
        let last = user(self.users - 1);
        let users = fs::read_to_string(self.both.file("users"))?;
        let (others, _) = users.split_once(&format!("{last}:")).context("her line")?;
        let hash = hash("SHA256-CRYPT", NEW_PASSWORD).await?;
        fs::write(self.both.file("users"), format!("{others}{last}:{hash}\n"))?;
        self.set_forwarding(&[0, self.users - 2]).await
    }

    /// Returns the mail client of the batch's last user, which has synchronised with the old server.
    async fn move_batch(&mut self, batch: Range<usize>) -> Result<User> {
        let [copy, pause, list, defer, close, copy_again, switch] = blocks("Move a batch")?;
        let client = User {
            address: user(batch.end - 1),
            password: self.password(batch.end - 1).to_owned(),
            home: self.both.file(&format!("client-{}", batch.end)).into(),
        };
        let mut held = Vec::from_iter(batch.map(user));
        fs::write(self.both.file("batch.txt"), held.join("\n") + "\n")?;
        held.push("@slow.test".to_owned());
        let slow = &held[held.len() - 1..];

        self.both.follow(&copy).await?;
        // This round stays in Postfix's queue, which has applied the forwarding.
        let backlog = "postconf -e 'defer_transports = lmtp'\npostfix reload";
        self.both.follow(backlog).await?;
        let invitation = format!(
            "grep -rq {NEW_MEETING}-{} $(postconf -h queue_directory)/deferred",
            self.rounds
        );
        self.traffic().await?;
        // It is sent in the background, and would wait for a retry if it met the pause.
        let is_queued = async || self.both.follow(&invitation).await.ok();
        until("Postfix has the invitation", seconds(180), is_queued).await?;
        self.until_only(&["@split.test", "@slow.test"].map(String::from))
            .await?;
        let queued = self.both.follow_line(&list).await?;
        ensure!(queued.text().contains(&client.address), "{queued:?}");
        self.both
            .follow("postconf -X defer_transports\npostfix reload")
            .await?;
        self.both.follow(&pause).await?;
        let greeting = smtp::Smtp::connect(self.both.postfix.address()).await;
        ensure!(greeting.is_err(), "Postfix still accepts mail");
        let is_delivered = async || {
            let queued = self.both.follow_line(&list).await.ok()?;
            (queued.stdout.is_empty() && queued.stderr.is_empty()).then_some(())
        };
        self.until_only(slow).await?;
        until("the batch has no queued mail", seconds(180), is_delivered).await?;
        self.both.follow(&defer).await?;
        let downloads = client.mbsync(self.both.dovecot.imap).await?;
        ensure!(downloads.contains("BODY.PEEK"), "{downloads}");
        let old = self.both.dovecot.imap;
        let mut session = Imap::login(old, &client.address, &client.password).await?;
        self.traffic().await?;
        self.both.follow(&close).await?;
        let is_closed = async || session.ok("NOOP").await.err();
        until("the session ends", seconds(30), is_closed).await?;
        let is_refused = async || {
            Imap::login(old, &client.address, &client.password)
                .await
                .err()
        };
        until("the old server refuses the login", seconds(60), is_refused).await?;
        self.both.follow(&copy_again).await?;
        self.until_only(&held).await?;
        self.both.follow(&switch).await?;
        self.until_only(slow).await?;
        Ok(client)
    }

    async fn check_mailbox(&self, number: usize) -> Result<()> {
        let new = self.both.site.cluster.imap()?;
        let mut client = Imap::login(new, &user(number), self.password(number)).await?;
        let has_script = number == 1 || number == self.users - 1;
        for folder in ["INBOX", "Lists"]
            .into_iter()
            .take(1 + usize::from(has_script))
        {
            let messages = client.messages(folder).await?;
            let messages = Vec::from_iter(
                messages
                    .iter()
                    .map(|it| String::from_utf8_lossy(it).into_owned()),
            );
            let found = subjects(&messages);
            let mut kinds = Vec::from_iter(MAIL.into_iter().chain([NEW_MEETING]));
            kinds.retain(|it| (has_script && *it == "group") == (folder == "Lists"));
            let count = |kind: &str, round: usize| {
                found
                    .iter()
                    .filter(|it| it.contains(&format!("{kind}-{round}")))
                    .count()
            };
            let each_once = kinds
                .iter()
                .all(|kind| (0..self.rounds).all(|round| count(kind, round) == 1));
            ensure!(
                each_once && found.len() == kinds.len() * self.rounds,
                "u{number}, {folder}: {found:?}"
            );
        }
        Ok(())
    }

    /// Without Postino's invitations: they are sent in the background, and may overlap a change of forwarding.
    fn far_arrivals(&self) -> Arrivals {
        let mut arrivals = Arrivals::new();
        for message in self.far.letters() {
            let text = String::from_utf8_lossy(&message).into_owned();
            let field = |name: &str| {
                text.lines()
                    .find_map(|it| it.strip_prefix(name))
                    .unwrap_or_default()
                    .to_owned()
            };
            let key = (field("Delivered-To: "), field("Subject: "));
            if !key.1.contains(NEW_MEETING) {
                *arrivals.entry(key).or_default() += 1;
            }
        }
        arrivals
    }
}

/// The client keeps its files, and downloads only the messages that it lacks.
async fn check_client(client: &User, new: std::net::SocketAddr, messages: usize) -> Result<()> {
    let before = local_files(&client.home.join("mail"))?;
    let conversation = client.mbsync(new).await?;
    let after = local_files(&client.home.join("mail"))?;
    let downloads = conversation.matches("BODY.PEEK[]").count();
    ensure!(
        after.is_superset(&before) && after.len() == messages,
        "{before:#?} {after:#?}"
    );
    ensure!(
        downloads == messages - before.len() && !conversation.contains(" APPEND "),
        "{conversation}"
    );
    Ok(())
}

#[tokio::test]
async fn users_move_in_three_batches_by_the_manual_and_get_each_message_once() -> Result<()> {
    let size = std::env::var("POSTINO_MOVE_BATCH").map_or(Ok(3), |it| it.parse::<usize>())?;
    let users = size * BATCHES;
    let far = Postfix::start_with("virtual_mailbox_domains = remote.test slow.test\n", &[]).await?;
    let (dns, relay, closed) = (Dns::start(&[]).await?, Port::reserve()?, Port::reserve()?);
    let [domain, tables, deny] = blocks("Prepare")?;
    let [_, master, _, _] = blocks("From a live IMAP server")?;
    let relaying = settings("The old queue")?;
    let configure = |mut builder: Builder, old: std::net::SocketAddr| {
        for (key, value) in &relaying {
            let value = value.replace("10.0.0.5:2526", &relay.address().to_string());
            builder = builder.set(key, value.replace("10.0.0.9", &old.ip().to_string()));
        }
        let far = far.address();
        let routes = json!([
            format!("split.test={old}"),
            format!("remote.test={far}"),
            format!("slow.test={far}")
        ]);
        builder
            .set("routing.routes", routes)
            .set("routing.dns", dns.address())
    };
    let both = Move::start_with(users, &format!("{deny}\n{master}"), configure).await?;
    let mut scene = Scene {
        both,
        far,
        users,
        forwarding: Vec::new(),
        rounds: 0,
        expected_far: Arrivals::new(),
    };
    scene.set_up_old_server(&closed).await?;
    scene.check_settings().await?;
    scene.both.follow(&domain).await?;
    scene.both.follow(&tables).await?;
    let everyone = Vec::from_iter((0..users).map(user)).join(" ");
    scene
        .both
        .done(&format!("group add {ALL} {everyone}"))
        .await?;

    let mut clients = Vec::new();
    for batch in 0..BATCHES {
        clients.push(scene.move_batch(batch * size..(batch + 1) * size).await?);
        if batch == 0 {
            scene.change_on_old_server().await?;
        }
    }
    scene.traffic().await?;
    let [hand_over] = blocks("The old queue")?;
    scene.both.follow(&hand_over).await?;
    scene.until_only(&[]).await?;
    let [finish] = blocks("Finish")?;
    scene.both.follow(&finish).await?;

    for number in 0..users {
        let is_whole = async || scene.check_mailbox(number).await.ok();
        if until("the mailbox is whole", seconds(60), is_whole)
            .await
            .is_err()
        {
            scene.check_mailbox(number).await?;
        }
    }
    let is_complete =
        async || (scene.far_arrivals().len() >= scene.expected_far.len()).then_some(());
    let complete = until(
        "all mail has reached the far server",
        seconds(60),
        is_complete,
    )
    .await;
    assert_eq!(scene.far_arrivals(), scene.expected_far);
    complete?;
    let (both, new) = (&scene.both, scene.both.site.cluster.imap()?);
    for client in &clients {
        check_client(client, new, (MAIL.len() + 1) * scene.rounds).await?;
    }
    ensure!(
        Imap::login(new, &user(users - 1), PASSWORD).await.is_err(),
        "the old password works"
    );
    // Nothing has bounced.
    assert_eq!(both.there(STAYER).await?, [""; 0]);
    assert_eq!(both.here(ALICE).await?, [""; 0]);
    ensure!(
        !both.postfix.log().contains("status=bounced"),
        "{}",
        both.postfix.log()
    );

    let first = both.site.dav(&user(0));
    let applied = async || {
        let mut text = String::new();
        for path in first.list(&first.calendar("default/")).await.ok()? {
            text += &first.get(&path).await.ok()?;
        }
        let has = |round: usize| {
            ["old-meeting", NEW_MEETING]
                .iter()
                .all(|it| text.contains(&format!("{it}-{round}")))
        };
        (2..scene.rounds).all(has).then_some(())
    };
    until(
        "the invitations of both servers apply",
        seconds(60),
        applied,
    )
    .await
}
