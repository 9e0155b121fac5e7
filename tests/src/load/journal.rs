//! Which letters were acknowledged, and which were only sent.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::mailboxes::Fates;

/// The present, in Unix milliseconds.
pub fn now_ms() -> u64 {
    UNIX_EPOCH
        .elapsed()
        .map_or(0, |since| since.as_millis() as u64)
}

/// What is known of a letter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// Its 250 came: it must be in the mailbox once.
    Acknowledged,
    /// The connection broke before a reply: it may be there once, or not.
    Unknown,
}

/// One line of a journal.
#[derive(Debug, Clone)]
pub struct Sent {
    /// Whether it was acknowledged.
    pub fate: Fate,
    /// The address that it was sent to.
    pub recipient: String,
    /// Its Message-ID.
    pub id: String,
    /// When the transaction began, in Unix milliseconds.
    pub began_ms: u64,
    /// When it ended.
    pub ended_ms: u64,
}

/// What a restored cluster may have. Messages that were acknowledged before `safe_ms` must be there. Those that
/// began after `last_ms` are left out, and the rest may be there.
pub fn fates_at(journal: &[Sent], safe_ms: u64, last_ms: u64) -> Fates {
    let mut fates = Fates::new();
    for sent in journal {
        let of_recipient = fates.entry(sent.recipient.clone()).or_default();
        if sent.ended_ms < safe_ms {
            of_recipient.insert(sent.id.clone(), sent.fate);
        } else if sent.began_ms <= last_ms {
            of_recipient.insert(sent.id.clone(), Fate::Unknown);
        }
    }
    fates
}

/// A journal in a file, a line a letter: `+` or `?`, the recipient, the Message-ID, and the two times.
#[derive(Debug)]
pub struct Journal {
    file: Mutex<File>,
}

impl Journal {
    /// Opens a journal; lines are added to one that exists.
    pub fn open(path: &Path) -> Result<Self> {
        let file = File::options().create(true).append(true).open(path);
        Ok(Self {
            file: Mutex::new(file.with_context(|| path.display().to_string())?),
        })
    }

    /// Adds a letter. Call it after the reply was read, before the next letter is sent.
    pub fn add(&self, fate: Fate, recipient: &str, id: &str, took: Duration) -> Result<()> {
        let mark = match fate {
            Fate::Acknowledged => '+',
            Fate::Unknown => '?',
        };
        let ended = now_ms();
        let began = ended.saturating_sub(took.as_millis() as u64);
        let line = format!("{mark} {recipient} {id} {began} {ended}\n");
        let mut file = self.file.lock().expect("no panic while it was held");
        Ok(file.write_all(line.as_bytes())?)
    }

    /// Reads a journal: by recipient, each id with its fate.
    pub fn read(path: &Path) -> Result<BTreeMap<String, BTreeMap<String, Fate>>> {
        Ok(fates_at(&Self::lines(path)?, u64::MAX, u64::MAX))
    }

    /// Reads a journal with its times.
    pub fn lines(path: &Path) -> Result<Vec<Sent>> {
        let mut all = Vec::new();
        for line in fs::read_to_string(path)?.lines() {
            let mut words = line.split(' ');
            let fate = match words.next() {
                Some("+") => Fate::Acknowledged,
                Some("?") => Fate::Unknown,
                _ => anyhow::bail!("not a journal line: {line:?}"),
            };
            let (recipient, id) = words.next().zip(words.next()).context("a short line")?;
            let (began, ended) = words.next().zip(words.next()).context("no times")?;
            all.push(Sent {
                fate,
                recipient: recipient.into(),
                id: id.into(),
                began_ms: began.parse()?,
                ended_ms: ended.parse()?,
            });
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_added_is_read() -> Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path().join("journal");
        Journal::open(&path)?.add(Fate::Acknowledged, "a@b", "1@x", Duration::ZERO)?;
        Journal::open(&path)?.add(Fate::Unknown, "a@b", "2@x", Duration::ZERO)?;
        let read = Journal::read(&path)?;
        assert_eq!(read["a@b"]["1@x"], Fate::Acknowledged);
        assert_eq!(read["a@b"]["2@x"], Fate::Unknown);
        Ok(())
    }

    #[test]
    fn a_message_that_was_under_way_at_a_moment_may_be_missing() {
        let sent = |began_ms: u64, ended_ms| Sent {
            fate: Fate::Acknowledged,
            recipient: "a@b".into(),
            id: began_ms.to_string(),
            began_ms,
            ended_ms,
        };
        let fates = fates_at(&[sent(1, 9), sent(8, 10), sent(13, 14)], 10, 12);
        let expected = [
            ("1".into(), Fate::Acknowledged),
            ("8".into(), Fate::Unknown),
        ];
        assert_eq!(fates["a@b"], BTreeMap::from(expected));
    }
}
