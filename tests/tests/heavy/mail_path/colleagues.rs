//! Bursts of mail to accounts on several shards, which the queue delivers in batches.

use anyhow::{Context, Result, ensure};
use futures::future::join_all;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::wait::seconds;
use postino_tests::{Cluster, PASSWORD, imap, smtp};
use tokio::sync::Semaphore;

pub(super) const COLLEAGUES: [&str; 4] = [
    "u0@example.org",
    "u1@example.org",
    "u2@example.org",
    "u3@example.org",
];
const SENDER: &str = "sender@elsewhere.test";
const CLIENTS: usize = 8;
const MESSAGES: usize = 4;

/// The messages so far, and whether each was accepted.
pub(super) struct Colleagues(Vec<(Vec<u8>, bool)>);

impl Colleagues {
    pub(super) async fn add(cluster: &Cluster) -> Result<Self> {
        let file = cluster.path().join("colleagues.csv");
        let lines = COLLEAGUES.map(|it| format!("{it},{PASSWORD}\n")).concat();
        std::fs::write(&file, format!("address,password\n{lines}"))?;
        let path = file.to_str().context("a path")?;
        let imported = cluster.command(&["account", "import", path]).await?;
        imported.success()?;
        Ok(Self(Vec::new()))
    }

    /// Sends a burst, in the middle of which `fault` begins.
    pub(super) async fn send_during(
        &mut self,
        cluster: &Cluster,
        fault: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        let (address, ended) = (cluster.smtp()?, Semaphore::new(0));
        let client = async |size: usize| {
            let mut sent = Vec::new();
            for _ in 0..MESSAGES {
                let message = letter(&fresh_id(), SENDER, COLLEAGUES[0], size);
                let reply = smtp::send(address, SENDER, &COLLEAGUES, &message).await;
                sent.push((message, reply.is_ok()));
                ended.add_permits(1);
            }
            sent
        };
        // The larger messages have shared bodies.
        let clients = join_all((0..CLIENTS).map(|number| client(1000 + number * 5000)));
        let delayed = async {
            ended.acquire_many(CLIENTS as u32).await?.forget();
            fault.await
        };
        let (sent, outcome) = tokio::join!(clients, delayed);
        self.0.extend(sent.into_iter().flatten());
        outcome
    }

    /// Each colleague has each accepted message once, and no other twice.
    pub(super) async fn check(&self, cluster: &Cluster) -> Result<()> {
        cluster.until_queue_is_empty(seconds(60)).await?;
        let accepted = self.0.iter().filter(|(_, is_accepted)| *is_accepted);
        let accepted = accepted.count();
        ensure!(accepted >= CLIENTS, "{accepted} were accepted");
        for user in COLLEAGUES {
            let inbox = imap::inbox(cluster.imap()?, user, PASSWORD, accepted).await?;
            for (message, is_accepted) in &self.0 {
                let copies = inbox.iter().filter(|it| it.ends_with(message)).count();
                let allowed = usize::from(*is_accepted)..=1;
                ensure!(allowed.contains(&copies), "{user} has {copies} copies");
            }
        }
        Ok(())
    }
}
