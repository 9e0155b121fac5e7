//! Seeded command sequences get equivalent responses from Postino and Dovecot, and leave the same state.

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use postino_tests::imap::{Imap, Response};
use postino_tests::seed;

use crate::imap::normal_form::{completion, normal_form};
use crate::imap::servers::Servers;

const SEEDS: u64 = 6;
const STEPS: usize = 120;
/// Pipelines at the end of each sequence.
const PIPELINES: usize = 3;
const FLAGS: [&str; 6] = [
    "\\Seen",
    "\\Flagged",
    "\\Deleted",
    "\\Answered",
    "$Junk",
    "Work",
];

/// One server's connection.
struct Side {
    imap: Imap,
    /// UIDVALIDITY and an earlier HIGHESTMODSEQ of each of the two mailboxes.
    known: [(u64, u64); 2],
}

impl Side {
    /// Runs a command in which `<validity>` and `<modseq>` stand for this server's values.
    async fn run(&mut self, command: &str, mailbox: usize) -> Result<Response> {
        let (validity, mod_sequence) = self.known[mailbox];
        let command = command
            .replace("<validity>", &validity.to_string())
            .replace("<modseq>", &mod_sequence.to_string());
        self.imap.command(&command).await
    }
}

/// One sequence. It works in two mailboxes of its own, and in their children.
struct Sequence {
    random: Rng,
    sides: [Side; 2],
    prefix: String,
    has_qresync: bool,
    selected: usize,
    /// The number of messages that were appended or copied: a rough bound for UIDs.
    highest: u32,
    history: Vec<String>,
}

impl Sequence {
    async fn run(servers: &Servers, seed: u64) -> Result<()> {
        let known = [(0, 0); 2];
        let mut sequence = Self {
            random: seed::case(seed),
            sides: servers.login().await?.map(|imap| Side { imap, known }),
            prefix: format!("s{seed}"),
            has_qresync: !seed.is_multiple_of(3),
            selected: 0,
            highest: 0,
            history: Vec::new(),
        };
        let result = sequence.steps().await;
        let last = &sequence.history[sequence.history.len().saturating_sub(15)..];
        result.with_context(|| format!("seed {seed}, after {last:#?}"))
    }

    async fn steps(&mut self) -> Result<()> {
        self.compare(match self.has_qresync {
            true => "ENABLE QRESYNC",
            false => "ENABLE CONDSTORE",
        })
        .await?;
        for mailbox in 0..2 {
            self.compare(&format!("CREATE {}", self.name(mailbox)))
                .await?;
            for _ in 0..4 {
                self.append(mailbox).await?;
            }
        }
        for mailbox in 0..2 {
            self.selected = mailbox;
            self.compare(&format!("SELECT {}", self.name(mailbox)))
                .await?;
            self.remember().await?;
        }
        for _ in 0..STEPS {
            match self.random.u32(..20) {
                0 => self.append(1 - self.selected).await?,
                1..3 => self.append(self.selected).await?,
                3..7 => self.store().await?,
                7..10 => self.remove_or_copy().await?,
                10..14 => self.read().await?,
                14..16 => self.select().await?,
                16 => self.remember().await?,
                _ => self.mailboxes().await?,
            }
        }
        for _ in 0..PIPELINES {
            self.pipeline().await?;
        }
        for mailbox in 0..2 {
            self.compare(&format!("EXAMINE {}", self.name(mailbox)))
                .await?;
            self.compare("UID FETCH 1:* (FLAGS RFC822.SIZE BODY.PEEK[])")
                .await?;
        }
        Ok(())
    }

    async fn both(&mut self, command: &str) -> Result<(Response, Response)> {
        self.history.push(command.to_owned());
        let ([ours, theirs], mailbox) = (&mut self.sides, self.selected);
        tokio::try_join!(ours.run(command, mailbox), theirs.run(command, mailbox))
    }

    async fn compare(&mut self, command: &str) -> Result<()> {
        let (ours, theirs) = self.both(command).await?;
        ensure!(!theirs.tagged.starts_with("BAD"), "{}", theirs.tagged);
        let (ours, theirs) = (normal_form(&ours), normal_form(&theirs));
        ensure!(ours == theirs, "Postino: {ours:?}\nDovecot: {theirs:?}");
        Ok(())
    }

    /// Compares only the tagged responses, and then the flags. A server may report unchanged flags.
    async fn compare_effect(&mut self, command: &str) -> Result<()> {
        let (ours, theirs) = self.both(command).await?;
        let (ours, theirs) = (completion(&ours.tagged), completion(&theirs.tagged));
        ensure!(ours == theirs, "Postino: {ours}\nDovecot: {theirs}");
        self.compare("UID FETCH 1:* (FLAGS)").await
    }

    /// Notes the state of the selected mailbox, as a client does for its next synchronization.
    async fn remember(&mut self) -> Result<()> {
        let name = self.name(self.selected);
        let command = format!("STATUS {name} (UIDVALIDITY HIGHESTMODSEQ)");
        let responses: [Response; 2] = self.both(&command).await?.into();
        for (side, response) in self.sides.iter_mut().zip(responses) {
            let line = &response.find("* STATUS").context("no STATUS")?.text;
            let number = |name: &str| {
                let mut words = line.split([' ', '(', ')']).skip_while(|word| *word != name);
                words.nth(1)?.parse().ok()
            };
            let known = number("UIDVALIDITY").zip(number("HIGHESTMODSEQ"));
            side.known[self.selected] = known.with_context(|| line.clone())?;
        }
        Ok(())
    }

    /// Postino gets the commands in one write. Dovecot gets them one by one, or it would mix their responses.
    async fn pipeline(&mut self) -> Result<()> {
        let mut commands = Vec::new();
        for _ in 0..6 {
            let (kind, mailbox) = (self.random.u32(..4), self.random.usize(..2));
            for _ in 0..self.random.u32(2..6) {
                let uid = self.random.u32(1..=self.highest / 2);
                commands.push(match kind {
                    0 => self.append_command(mailbox),
                    1 => {
                        let action = self.one_of(&["+FLAGS", "+FLAGS.SILENT", "-FLAGS", "FLAGS"]);
                        format!("UID STORE {uid} {action} {}", self.flags())
                    }
                    2 => format!("UID FETCH {uid} (FLAGS BODY.PEEK[])"),
                    _ => format!("STATUS {} (MESSAGES UNSEEN UIDNEXT)", self.name(mailbox)),
                });
            }
        }
        let responses = self.sides[0].imap.pipeline(&commands).await?;
        for (command, ours) in commands.into_iter().zip(responses) {
            let theirs = self.sides[1].imap.command(&command).await?;
            let form = |response: &Response| match command.starts_with("UID STORE") {
                true => vec![completion(&response.tagged)],
                false => normal_form(response),
            };
            let (ours, theirs) = (form(&ours), form(&theirs));
            self.history.push(command);
            ensure!(ours == theirs, "Postino: {ours:?}\nDovecot: {theirs:?}");
        }
        Ok(())
    }

    async fn append(&mut self, mailbox: usize) -> Result<()> {
        let command = self.append_command(mailbox);
        self.compare(&command).await
    }

    fn append_command(&mut self, mailbox: usize) -> String {
        self.highest += 1;
        let padding = "x".repeat(self.random.usize(..60));
        let message = format!("Subject: {}\r\n\r\n{padding}\r\n", self.highest);
        let (name, flags, size) = (self.name(mailbox), self.flags(), message.len());
        format!("APPEND {name} {flags} {{{size}+}}\r\n{message}")
    }

    async fn store(&mut self) -> Result<()> {
        let (uids, flags) = (self.uids(), self.flags());
        let condition = self.one_of(&["", "", "(UNCHANGEDSINCE <modseq>) "]);
        let action = self.one_of(&["+FLAGS", "+FLAGS.SILENT", "-FLAGS", "FLAGS"]);
        self.compare_effect(&format!("UID STORE {uids} {condition}{action} {flags}"))
            .await
    }

    async fn remove_or_copy(&mut self) -> Result<()> {
        let (uids, other) = (self.uids(), self.name(1 - self.selected));
        let command = match self.random.u32(..5) {
            0 => "EXPUNGE".to_owned(),
            1 => format!("UID EXPUNGE {uids}"),
            2 => format!("UID MOVE {uids} {other}"),
            _ => format!("UID COPY {uids} {other}"),
        };
        self.highest += 1;
        self.compare(&command).await
    }

    async fn read(&mut self) -> Result<()> {
        let uids = self.uids();
        let key = self.one_of(&[
            "UNSEEN",
            "OR FLAGGED KEYWORD Work",
            "NOT DELETED LARGER 40",
            "SUBJECT 1",
        ]);
        let command = match self.random.u32(..8) {
            0 => format!("UID FETCH {uids} (FLAGS MODSEQ RFC822.SIZE)"),
            1 => format!("UID FETCH {uids} (FLAGS) (CHANGEDSINCE <modseq>)"),
            2 if self.has_qresync => {
                "UID FETCH 1:9999 (FLAGS) (CHANGEDSINCE <modseq> VANISHED)".to_owned()
            }
            3 => format!("SEARCH {key}"),
            4 => format!("UID SEARCH RETURN (MIN MAX COUNT ALL) UID {uids} {key}"),
            5 => format!("UID SORT (REVERSE SIZE) UTF-8 {key}"),
            6 => {
                self.compare(&format!("SEARCH RETURN (SAVE) {key}")).await?;
                "UID FETCH $ (FLAGS)".to_owned()
            }
            _ => {
                let command = format!("UID FETCH {uids} (BODY[TEXT])");
                return self.compare_effect(&command).await;
            }
        };
        self.compare(&command).await
    }

    async fn select(&mut self) -> Result<()> {
        if self.random.u32(..4) == 0 {
            let command = self.one_of(&["CLOSE", "UNSELECT"]);
            self.compare(command).await?;
        }
        self.selected = self.random.usize(..2);
        let parameters = match self.has_qresync {
            true => "(QRESYNC (<validity> <modseq>))",
            false => "(CONDSTORE)",
        };
        self.compare(&format!("SELECT {} {parameters}", self.name(self.selected)))
            .await
    }

    async fn mailboxes(&mut self) -> Result<()> {
        let (child, other, prefix) = (self.child(), self.child(), self.prefix.clone());
        let change = match self.random.u32(..6) {
            0 => format!("DELETE {child}"),
            1 if child != other => format!("RENAME {child} {other}"),
            2 => format!("UNSUBSCRIBE {child}"),
            3 => {
                // Dovecot subscribes only to mailboxes that exist.
                self.compare(&format!("CREATE {child}")).await?;
                format!("SUBSCRIBE {child}")
            }
            _ => format!("CREATE {child}"),
        };
        self.compare(&change).await?;
        let list = self.one_of(&[
            "LIST \"\" @* RETURN (CHILDREN SUBSCRIBED)",
            "LIST \"\" (@A/% @B) RETURN (CHILDREN)",
            "LIST (SUBSCRIBED) \"\" @* RETURN (CHILDREN)",
            "LIST (SUBSCRIBED RECURSIVEMATCH) \"\" @% RETURN (CHILDREN)",
            "LIST \"\" @* RETURN (CHILDREN STATUS (MESSAGES UNSEEN UIDNEXT SIZE))",
        ]);
        self.compare(&list.replace('@', &prefix)).await
    }

    fn name(&self, mailbox: usize) -> String {
        format!("{}{}", self.prefix, ["A", "B"][mailbox])
    }

    fn child(&mut self) -> String {
        let child = self.one_of(&["A/C", "A/D", "B/C"]);
        format!("{}{child}", self.prefix)
    }

    fn one_of(&mut self, choices: &[&'static str]) -> &'static str {
        choices[self.random.usize(..choices.len())]
    }

    fn flags(&mut self) -> String {
        let mut flags = FLAGS.to_vec();
        flags.retain(|_| self.random.u32(..4) == 0);
        format!("({})", flags.join(" "))
    }

    fn uids(&mut self) -> String {
        let first = self.random.u32(1..=self.highest / 2);
        let second = first + self.random.u32(..6);
        match self.random.u32(..4) {
            0 => format!("{first}:*"),
            1 => format!("{first},{second}"),
            2 => format!("{second}:{first}"),
            _ => format!("{first}:{second}"),
        }
    }
}

#[tokio::test]
async fn random_commands_agree_with_dovecot() -> Result<()> {
    let servers = Servers::start().await?;
    let mut differences = String::new();
    for seed in 0..SEEDS {
        if let Err(difference) = Sequence::run(&servers, seed).await {
            differences += &format!("{difference:#}\n\n");
        }
    }
    servers.stop().await?;
    assert!(differences.is_empty(), "{differences}");
    Ok(())
}
