//! The mail that the drills of the archive send, and find again on another cluster.

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::load::journal::now_ms;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};

use super::checks::list;
use super::model::Message;

const USERS: [&str; 2] = [ALICE, BOB];

/// The acknowledged messages. A message's number is its position.
#[derive(Clone, Default)]
pub(super) struct Mail(Vec<Message>);

impl Mail {
    /// Delivers one message to each user. Returns a time after that.
    pub(super) async fn deliver(&mut self, cluster: &Cluster) -> Result<u64> {
        for user in USERS {
            let (message, server) = (Message::new(self.0.len(), user), cluster.smtp()?);
            let mut last = None;
            let accepted = until("the cluster accepts mail", seconds(90), async || {
                let sent = smtp::send(server, ALICE, &[user], &message.content).await;
                last = sent.err();
                last.is_none().then_some(())
            });
            let accepted = accepted.await;
            accepted.with_context(|| format!("{last:?}"))?;
            self.0.push(message);
        }
        cluster.until_queue_is_empty(seconds(90)).await?;
        Ok(now_ms())
    }

    /// The numbers of the messages that are absent or unreadable. A duplicate or an unknown message is an error.
    pub(super) async fn missing(&self, cluster: &Cluster) -> Result<Vec<usize>> {
        cluster.until_queue_is_empty(seconds(90)).await?;
        let (server, mut missing) = (cluster.imap()?, Vec::new());
        for (position, user) in USERS.into_iter().enumerate() {
            let login = async || Imap::login(server, user, PASSWORD).await.ok();
            let mut imap = until("a user logs in", seconds(90), login).await?;
            imap.ok("EXAMINE INBOX").await?;
            let mut listed: Vec<usize> = list(&mut imap).await?.iter().map(|it| it.1).collect();
            listed.sort_unstable();
            let sent: Vec<&Message> = self.0.iter().skip(position).step_by(USERS.len()).collect();
            let once = sent.iter().map(|it| it.number);
            let once: Vec<usize> = once.filter(|it| listed.contains(it)).collect();
            ensure!(listed == once, "{user} has {listed:?}, not {once:?}");
            let bodies = imap
                .command("UID FETCH 1:* (BODY.PEEK[])")
                .await?
                .literals();
            for message in sent {
                if !bodies.iter().any(|it| it.ends_with(&message.content)) {
                    missing.push(message.number);
                }
            }
        }
        Ok(missing)
    }
}
