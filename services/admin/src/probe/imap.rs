//! The probe's mailbox: waiting for the message, reading it and deleting it.

use std::io;
use std::time::Duration;

use postino_proto::admin::v1::BeginProbeResponse;
use postino_proto::probe::{ADDRESS, LONGEST_RUN_MS};
use tokio::time::{Instant, sleep};

use super::line::{Lines, Listener};
use super::smtp::{BODY, subject};

/// UIDs in one command.
const BATCH: usize = 200;

/// A session with INBOX selected.
pub(super) struct Inbox {
    lines: Lines,
    /// The latest command's number. An abandoned command's reply has an earlier one.
    tag: u32,
}

/// Whether the message with this subject belongs to another run that may still need it.
fn is_awaited(subject: &str, own: &BeginProbeResponse) -> bool {
    let Some((began_ms, run)) = subject.split_once(' ') else {
        return false;
    };
    // A run that began after this one is not in its list.
    let later = own.began_ms..own.began_ms.saturating_add(LONGEST_RUN_MS);
    let is_later = began_ms.parse().is_ok_and(|ms: u64| later.contains(&ms));
    run != own.run && (is_later || own.running.iter().any(|other| other == run))
}

impl Inbox {
    pub(super) async fn open(listeners: &[Listener], password: &str) -> io::Result<Self> {
        let (lines, greeting) = Lines::open(listeners).await?;
        if !greeting.starts_with("* OK") {
            return Err(io::Error::other(format!("greeting: {greeting}")));
        }
        let mut inbox = Self { lines, tag: 0 };
        // Without TLS, the server decides whether it takes a password.
        if !inbox.lines.has_tls() && inbox.ask("STARTTLS").await.is_ok() {
            inbox.lines = inbox.lines.start_tls().await?;
        }
        let login = format!("LOGIN {ADDRESS} \"{password}\"");
        inbox.ask(&login).await?;
        inbox.ask("SELECT INBOX").await?;
        Ok(inbox)
    }

    /// Runs a command, and returns the lines before its tagged OK.
    async fn ask(&mut self, command: &str) -> io::Result<Vec<String>> {
        self.tag += 1;
        let tag = format!("probe.{} ", self.tag);
        self.lines.write(&format!("{tag}{command}")).await?;
        let mut lines = Vec::new();
        loop {
            let line = self.lines.read().await?;
            if let Some(status) = line.strip_prefix(tag.as_str()) {
                let name = command.split(' ').find(|word| *word != "UID");
                let name = name.unwrap_or_default();
                return match status.starts_with("OK") {
                    true => Ok(lines),
                    false => Err(io::Error::other(format!("{name}: {status}"))),
                };
            }
            lines.push(line);
        }
    }

    /// The UID and the subject of each message.
    async fn list(&mut self) -> io::Result<Vec<(u32, String)>> {
        self.ask("NOOP").await?;
        let fetch = "UID FETCH 1:* (UID BODY.PEEK[HEADER.FIELDS (SUBJECT)])";
        let mut messages: Vec<(u32, String)> = Vec::new();
        for line in self.ask(fetch).await? {
            if let Some(subject) = line.strip_prefix("Subject: ") {
                if let Some(last) = messages.last_mut() {
                    last.1 = subject.to_owned();
                }
            } else if let Some((_, rest)) = line.split_once(" FETCH (UID ")
                && let Some((uid, _)) = rest.split_once(" BODY[")
                && let Ok(uid) = uid.parse()
            {
                messages.push((uid, String::new()));
            }
        }
        Ok(messages)
    }

    /// Waits for the run's message, and returns its UID.
    pub(super) async fn wait(&mut self, run: &BeginProbeResponse) -> io::Result<u32> {
        let (wanted, began) = (subject(run), Instant::now());
        loop {
            let messages = self.list().await?;
            if let Some((uid, _)) = messages.iter().find(|(_, subject)| *subject == wanted) {
                return Ok(*uid);
            }
            let pause = began.elapsed() / 8;
            sleep(pause.clamp(Duration::from_millis(5), Duration::from_secs(1))).await;
        }
    }

    pub(super) async fn read(&mut self, uid: u32) -> io::Result<()> {
        let lines = self.ask(&format!("UID FETCH {uid} (BODY.PEEK[])")).await?;
        match lines.iter().any(|line| line == BODY) {
            true => Ok(()),
            false => Err(io::Error::other("the message's body has changed")),
        }
    }

    /// Deletes all messages that no other run needs, and logs out.
    pub(super) async fn clear(mut self, run: &BeginProbeResponse) -> io::Result<()> {
        let mut messages = self.list().await?;
        messages.retain(|(_, subject)| !is_awaited(subject, run));
        for batch in messages.chunks(BATCH) {
            let uids = Vec::from_iter(batch.iter().map(|(uid, _)| uid.to_string())).join(",");
            let flag = format!("UID STORE {uids} +FLAGS.SILENT (\\Deleted)");
            self.ask(&flag).await?;
            self.ask(&format!("UID EXPUNGE {uids}")).await?;
        }
        self.ask("LOGOUT").await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_messages_of_other_live_runs_stay() {
        let own = BeginProbeResponse {
            run: "own".to_owned(),
            began_ms: 1000,
            running: vec!["live".to_owned(), "own".to_owned()],
            ..BeginProbeResponse::default()
        };
        for (subject, stays) in [
            ("1000 own", false),
            ("900 live", true),
            ("900 ended", false),
            ("1000 simultaneous", true),
            ("2000 later", true),
            ("999999999 forged", false),
            ("Hello there", false),
            ("", false),
        ] {
            assert_eq!(is_awaited(subject, &own), stays, "{subject}");
        }
    }
}
