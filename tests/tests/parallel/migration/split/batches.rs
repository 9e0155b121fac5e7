//! A whole move.

use std::fs;

use anyhow::Result;
use postino_tests::dav::event;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, smtp};

use super::{ALL, Move, OUTSIDER, STAYER, message, subjects, user};

const USERS: usize = 100;
const BATCHES: [std::ops::Range<usize>; 3] = [0..30, 30..65, 65..USERS];
const KINDS: [&str; 4] = ["outside", "group", "old-meeting", "new-meeting"];

/// A meeting of all users.
fn meeting(name: &str, organizer: &str) -> String {
    let attendees: String = (0..USERS)
        .map(|it| {
            format!(
                "ATTENDEE;PARTSTAT=NEEDS-ACTION;RSVP=TRUE:mailto:{}\n",
                user(it)
            )
        })
        .collect();
    let lines = format!(
        "DTSTART:20400102T100000Z\nDTEND:20400102T110000Z\nSUMMARY:{name}\nORGANIZER:mailto:{organizer}\n{attendees}"
    );
    event(name, &lines)
}

impl Move {
    /// Sends every user one message of each kind.
    async fn traffic(&self, round: usize) -> Result<()> {
        let [outside, group, old_meeting, new_meeting] = KINDS.map(|it| format!("{it}-{round}"));
        let users = Vec::from_iter((0..USERS).map(user));
        let users = Vec::from_iter(users.iter().map(String::as_str));
        let (old, new) = (self.postfix.address(), self.site.cluster.smtp()?);
        smtp::send(new, OUTSIDER, &users, &message(OUTSIDER, &outside)).await?;
        smtp::send(old, STAYER, &[ALL], &message(STAYER, &group)).await?;
        let request =
            meeting(&old_meeting, STAYER).replace("VERSION:2.0", "VERSION:2.0\r\nMETHOD:REQUEST");
        let invitation = format!(
            "From: {STAYER}\r\nSubject: {old_meeting}\r\nMIME-Version: 1.0\r\n\
             Content-Type: text/calendar; method=REQUEST\r\n\r\n{request}"
        );
        smtp::send(old, STAYER, &users, invitation.as_bytes()).await?;
        let alice = self.site.dav(ALICE);
        let path = alice.calendar(&format!("default/{new_meeting}.ics"));
        alice.put(&path, &meeting(&new_meeting, ALICE)).await?;
        Ok(())
    }

    async fn migrate(&self, addresses: &str) -> Result<String> {
        let (port, logins) = (self.dovecot.imap.port(), self.file("logins.csv"));
        let state = self.file("state");
        self.done(&format!(
            "migrate imap 127.0.0.1 {addresses} --port {port} --tls none --no-sieve --accounts {logins} \
             --state {state}"
        ))
        .await
    }
}

#[tokio::test]
async fn a_hundred_users_move_in_three_batches_and_get_each_message_once() -> Result<()> {
    let both = Move::start(USERS).await?;
    both.done("domain add split.test").await?;
    both.done("domain split split.test on").await?;
    let everyone = Vec::from_iter((0..USERS).map(user)).join(" ");
    both.done(&format!("account import {}", both.file("accounts.txt")))
        .await?;
    both.done(&format!("group add {ALL} {everyone}")).await?;

    let mut forwarding = String::new();
    for (round, batch) in BATCHES.into_iter().enumerate() {
        let (list, batch) = (both.file("batch"), Vec::from_iter(batch.map(user)));
        let header = [
            "",
            "EmailAddress\r\n",
            "#TYPE Mailbox\r\n\"PrimarySmtpAddress\"\r\n",
        ][round];
        fs::write(&list, format!("{header}{}", batch.join("\r\n")))?;
        both.migrate(&batch.join(" ")).await?;
        let switch = async {
            let command = format!("account switch --file {list} --for postfix");
            forwarding += &both.done(&command).await?;
            both.forward(&forwarding).await
        };
        tokio::try_join!(both.traffic(round), switch)?;
        both.until_quiet().await?;
        // Postfix takes up to 10 s to notice a changed table.
        both.postfix.reload().await?;
    }
    both.migrate("").await?;
    both.done("domain split split.test off").await?;

    let expected = Vec::from_iter((0..3).flat_map(|round| KINDS.map(|it| format!("{it}-{round}"))));
    for number in 0..USERS {
        let messages = both.here(&user(number)).await?;
        let subjects = subjects(&messages);
        let count = |name: &String| {
            subjects
                .iter()
                .filter(|it| it.contains(name.as_str()))
                .count()
        };
        let is_exact = subjects.len() == expected.len() && expected.iter().all(|it| count(it) == 1);
        assert!(is_exact, "u{number}: {subjects:?}");
    }
    // Nothing has bounced, and the first batch got nothing at the old server after its switch.
    assert_eq!(both.there(STAYER).await?, [""; 0]);
    assert_eq!(both.here(ALICE).await?, [""; 0]);
    let left = both.there(&user(0)).await?;
    assert!(
        subjects(&left).iter().all(|it| it.contains("-0")),
        "{left:?}"
    );

    let first = both.site.dav(&user(0));
    let applied = async || {
        let mut text = String::new();
        for path in first.list(&first.calendar("default/")).await.ok()? {
            text += &first.get(&path).await.ok()?;
        }
        let names = [
            "old-meeting-1",
            "old-meeting-2",
            "new-meeting-1",
            "new-meeting-2",
        ];
        names.iter().all(|it| text.contains(it)).then_some(())
    };
    until(
        "the invitations of both servers apply",
        seconds(60),
        applied,
    )
    .await
}
