//! What a very large mailbox costs, beside a small one: the same operations, in turn, as clients
//! see them, and what the server uses for them. A random third of each mailbox is expunged first, so that
//! its UIDs have gaps.

use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::goals::Goal;
use super::meter::{Server, Used};
use super::report::{Report, quantile, rounded};
use super::space;
use crate::imap::Imap;
use crate::letter::{fresh_id, letter};
use crate::smtp::Smtp;
use crate::{ALICE, BOB, PASSWORD, Postino};

/// What to measure.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    /// Messages of the large mailbox.
    pub large: usize,
    /// Messages of the small one.
    pub small: usize,
    /// How often each operation is done in each.
    pub samples: usize,
}

const COLUMNS: [&str; 10] = [
    "operation",
    "messages",
    "p50_us",
    "p99_us",
    "of_small",
    "at_most",
    "samples",
    "cpu_us_each",
    "syncs_each",
    "bytes_written_each",
];

/// Samples that are taken in one mailbox before it is the other one's turn: the kernel counts processor
/// time in steps of 10 ms.
const IN_A_ROW: usize = 20;
/// Messages that are appended one by one; all others are copies of them, which have rows of their
/// own and share the octets.
const SEED: usize = 1000;
/// Octets of each.
const SIZE: usize = 2048;
/// Bytes of disk for each message at most, while its rows are compacted.
const SPACE: u64 = 2048;

/// Measures and prints.
pub async fn run(plan: Plan) -> Result<()> {
    space::require(&std::env::temp_dir(), (2 << 30) + SPACE * plan.large as u64)?;
    ensure!(
        plan.samples > 0 && plan.samples <= plan.small.min(plan.large),
        "samples: at least 1, and no more than the small mailbox has messages"
    );
    let mut postino = Postino::builder().with_product_defaults().start().await?;
    let server = Server {
        pid: postino.process().pid(),
        http: postino.address("http"),
    };
    let begin = Instant::now();
    let mut small = Mailbox::fill(&postino, BOB, plan.small, plan.samples).await?;
    let mut large = Mailbox::fill(&postino, ALICE, plan.large, plan.samples).await?;
    eprintln!("filled in {:.0?}", begin.elapsed());
    let mut report = Report::new("mailbox", &COLUMNS);
    for operation in OPERATIONS {
        let (mut of_small, mut of_large) = (Taken::default(), Taken::default());
        for first in (0..plan.samples).step_by(IN_A_ROW) {
            let some = first..plan.samples.min(first + IN_A_ROW);
            // In turn, so that a slow moment of the disk meets both.
            small
                .take(server, operation, some.clone(), &mut of_small)
                .await?;
            large.take(server, operation, some, &mut of_large).await?;
        }
        let beside = of_small.micros(0.5);
        report.row(of_small.row(operation, plan.small, beside));
        report.row(of_large.row(operation, plan.large, beside));
    }
    drop((small, large));
    postino.stop().await?;
    postino.start_again().await?;
    let of_small = first_select(&postino, BOB).await?;
    let of_large = first_select(&postino, ALICE).await?;
    for (taken, messages) in [(&of_small, plan.small), (&of_large, plan.large)] {
        let mut row = taken.row(Operation::Select, messages, of_small.micros(0.5));
        row[0] = json!("SELECT after a restart");
        // The goal is for a warm cache.
        row[5] = Value::Null;
        report.row(row);
    }
    postino.stop().await?;
    report.print();
    Ok(())
}

/// One sample: a SELECT of the INBOX, which no cache holds.
async fn first_select(postino: &Postino, address: &str) -> Result<Taken> {
    let mut imap = Imap::login(postino.imap(), address, PASSWORD).await?;
    // Waits for the shard's leader.
    imap.count("Seed").await?;
    let server = Server {
        pid: postino.process().pid(),
        http: postino.address("http"),
    };
    let mut taken = Taken::default();
    let meter = server.measure().await?;
    let begin = Instant::now();
    imap.ok("SELECT INBOX").await?;
    taken.times.push(begin.elapsed());
    meter.add_to(&mut taken.used).await?;
    Ok(taken)
}

/// Samples of one operation in one mailbox, and what they cost together.
#[derive(Debug, Default)]
struct Taken {
    times: Vec<Duration>,
    used: Used,
}

impl Taken {
    fn micros(&self, share: f64) -> f64 {
        quantile(
            self.times.iter().map(|time| time.as_secs_f64() * 1e6),
            share,
        )
    }

    /// `beside` is the median of the small mailbox.
    fn row(&self, operation: Operation, messages: usize, beside: f64) -> [Value; COLUMNS.len()] {
        let [cpu, syncs, written] = self.used.each(self.times.len());
        [
            json!(operation.name()),
            json!(messages),
            rounded(self.micros(0.5)),
            rounded(self.micros(0.99)),
            rounded(self.micros(0.5) / beside),
            rounded(Goal::Mailbox.number()),
            json!(self.times.len()),
            cpu,
            syncs,
            written,
        ]
    }
}

/// What is measured; the order matters, since expunging comes last.
const OPERATIONS: [Operation; 5] = [
    Operation::Select,
    Operation::Deliver,
    Operation::Flag,
    Operation::Fetch,
    Operation::Expunge,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    Select,
    Deliver,
    Flag,
    Fetch,
    Expunge,
}

impl Operation {
    const fn name(self) -> &'static str {
        match self {
            Self::Select => "SELECT",
            Self::Deliver => "deliver",
            Self::Flag => "UID STORE",
            Self::Fetch => "UID FETCH FLAGS",
            Self::Expunge => "UID EXPUNGE",
        }
    }
}

/// An account's INBOX, selected, with a connection to deliver through.
struct Mailbox {
    address: &'static str,
    /// From the message of one sample to that of the next.
    apart: usize,
    imap: Imap,
    smtp: Smtp,
}

impl Mailbox {
    /// Fills an INBOX that is empty: its UIDs are 1 to `messages`, of which `samples` are used and a third
    /// of all is expunged.
    async fn fill(
        postino: &Postino,
        address: &'static str,
        messages: usize,
        samples: usize,
    ) -> Result<Self> {
        let mut imap = Imap::login(postino.imap(), address, PASSWORD).await?;
        imap.ok("CREATE Seed").await?;
        let seed = messages.min(SEED);
        for _ in 0..seed {
            let message = letter(&fresh_id(), "seed@sender.test", address, SIZE);
            let response = imap.append("Seed", &message).await?;
            ensure!(response.tagged.starts_with("OK"), "{}", response.tagged);
        }
        imap.ok("SELECT Seed").await?;
        let mut left = messages;
        while left > 0 {
            let page = left.min(seed);
            imap.ok(&format!("COPY 1:{page} INBOX")).await?;
            left -= page;
        }
        imap.ok("SELECT INBOX").await?;
        let found = imap.count("INBOX").await?;
        ensure!(found == messages, "{found} messages, not {messages}");
        let apart = messages / samples;
        let is_sample = |uid: usize| (uid - 1).is_multiple_of(apart) && uid <= samples * apart;
        let mut gone: Vec<usize> = (1..=messages).filter(|uid| !is_sample(*uid)).collect();
        fastrand::Rng::with_seed(1).shuffle(&mut gone);
        gone.truncate(messages / 3);
        gone.sort_unstable();
        for page in gone.chunks(500) {
            let uids = Vec::from_iter(page.iter().map(usize::to_string)).join(",");
            imap.ok(&format!("UID STORE {uids} +FLAGS.SILENT (\\Deleted)"))
                .await?;
            imap.ok(&format!("UID EXPUNGE {uids}")).await?;
        }
        let found = imap.count("INBOX").await?;
        ensure!(found + gone.len() == messages, "{found} messages remain");
        Ok(Self {
            address,
            apart,
            imap,
            smtp: Smtp::greet(postino.smtp()).await?,
        })
    }

    /// Spread over the whole mailbox, and another one for each sample.
    fn uid(&self, sample: usize) -> usize {
        sample * self.apart + 1
    }

    /// Takes samples, and adds them to those that are there.
    async fn take(
        &mut self,
        server: Server,
        operation: Operation,
        samples: Range<usize>,
        taken: &mut Taken,
    ) -> Result<()> {
        if operation == Operation::Expunge {
            for sample in samples.clone() {
                let uid = self.uid(sample);
                let command = format!("UID STORE {uid} +FLAGS.SILENT (\\Deleted)");
                self.imap.ok(&command).await?;
            }
        }
        let meter = server.measure().await?;
        for sample in samples {
            taken.times.push(self.once(operation, sample).await?);
        }
        meter.add_to(&mut taken.used).await
    }

    /// Does something once, to the message that is this sample's, and says how long it took.
    async fn once(&mut self, operation: Operation, sample: usize) -> Result<Duration> {
        let uid = self.uid(sample);
        match operation {
            Operation::Select => self.timed("SELECT INBOX").await,
            Operation::Deliver => self.deliver().await,
            Operation::Flag => {
                let command = format!("UID STORE {uid} +FLAGS.SILENT (\\Flagged)");
                self.timed(&command).await
            }
            Operation::Fetch => self.timed(&format!("UID FETCH {uid} (FLAGS)")).await,
            Operation::Expunge => self.timed(&format!("UID EXPUNGE {uid}")).await,
        }
    }

    async fn timed(&mut self, command: &str) -> Result<Duration> {
        let begin = Instant::now();
        self.imap.ok(command).await?;
        Ok(begin.elapsed())
    }

    /// One SMTP transaction, from MAIL to the 250.
    async fn deliver(&mut self) -> Result<Duration> {
        let from = "sender@sender.test";
        let message = letter(&fresh_id(), from, self.address, SIZE);
        let begin = Instant::now();
        let reply = self
            .smtp
            .transaction(from, &[self.address], &message)
            .await?;
        let took = begin.elapsed();
        ensure!(reply.code == 250, "not accepted: {reply:?}");
        Ok(took)
    }
}
