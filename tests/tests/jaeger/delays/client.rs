//! Sends a round's message, and notes the times.

use std::ops::Range;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use postino_tests::letter::letter;
use postino_tests::smtp::Smtp;
use postino_tests::{ALICE, Cluster, PASSWORD};

use super::plan::{Round, Route};

/// A transaction that lacks only its data.
pub(super) struct Transaction {
    smtp: Smtp,
    message: Vec<u8>,
    mail: Range<Instant>,
}

/// An accepted message.
pub(super) struct Sent {
    pub(super) queue_id: String,
    /// From the MAIL command to its reply.
    pub(super) mail: Range<Instant>,
    /// The time of the reply to the data.
    pub(super) accepted: Instant,
}

pub(super) async fn send(cluster: &Cluster, round: &Round) -> Result<Sent> {
    begin(cluster, round).await?.finish().await
}

pub(super) async fn begin(cluster: &Cluster, round: &Round) -> Result<Transaction> {
    let (listener, from, parameters) = match round.route {
        Route::Remote => ("submission", ALICE, ""),
        // The accepting commit leaves a recipient that wants a DSN to the queue.
        Route::Queue => ("submission", ALICE, " NOTIFY=SUCCESS"),
        Route::Commit => ("smtp", "x@sender.test", ""),
    };
    let mut smtp = Smtp::greet(cluster.address("ingress-1", listener)?).await?;
    if from == ALICE {
        let reply = smtp.authenticate(ALICE, PASSWORD).await?;
        ensure!(reply.code == 235, "AUTH: {reply:?}");
    }
    let (to, start) = (round.recipient(), Instant::now());
    smtp.expect(&format!("MAIL FROM:<{from}>"), 250).await?;
    let mail = start..Instant::now();
    let rcpt = format!("RCPT TO:<{to}>{parameters}");
    smtp.expect(&rcpt, 250).await?;
    smtp.expect("DATA", 354).await?;
    let message = letter(&round.message_id(), from, &to, 2000);
    Ok(Transaction {
        smtp,
        message,
        mail,
    })
}

impl Transaction {
    pub(super) async fn finish(mut self) -> Result<Sent> {
        let reply = self.smtp.data(&self.message).await?;
        let accepted = Instant::now();
        let queue_id = reply.queue_id();
        let queue_id = queue_id.with_context(|| format!("not accepted: {reply:?}"))?;
        self.smtp.expect("QUIT", 221).await?;
        Ok(Sent {
            queue_id: queue_id.to_owned(),
            mail: self.mail,
            accepted,
        })
    }
}
