//! The header of a segment: all that choosing and pruning need. It holds no mail, and is not encrypted.

use bytes::Bytes;
use postino_store_raft::Mark;
use prost::Message;
use prost::encoding::{decode_varint, encode_varint};

use super::segment::Run;

/// An entry may be applied only together with a part of another shard's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Need {
    /// The index of that entry.
    pub at: u64,
    /// The other shard.
    pub shard: u32,
    /// The last entry of that shard that is needed.
    pub upto: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Header {
    #[prost(string, tag = "1")]
    pub(super) history: String,
    /// The file's own name, so that it cannot stand in for another.
    #[prost(string, tag = "2")]
    pub(super) name: String,
    /// The wrapped data key; empty if the segment is plain.
    #[prost(bytes = "vec", tag = "3")]
    pub(super) key: Vec<u8>,
    #[prost(message, repeated, tag = "4")]
    pub(super) runs: Vec<RunHeader>,
    /// The size of the content, so that a listing shows a truncated file. 0.3.0 does not set it.
    #[prost(uint64, tag = "5")]
    pub(super) content_bytes: u64,
}

/// Describes a [`Run`]. A catalog keeps a day of them in memory, so the lists stay packed.
#[derive(Clone, PartialEq, Message)]
pub(super) struct RunHeader {
    #[prost(uint32, tag = "1")]
    pub(super) shard: u32,
    /// The entry before the first.
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(uint64, tag = "4")]
    stamp_ms: u64,
    /// Two varints per entry: the increase of the term; 0 without a stamp, or else 1 plus the zigzag
    /// difference from the previous stamp.
    #[prost(bytes = "bytes", tag = "5")]
    marks: Bytes,
    /// Three varints per need, in the order of the entries: `at` less `index`, `shard`, `upto`.
    #[prost(bytes = "bytes", tag = "6")]
    needs: Bytes,
    #[prost(uint64, tag = "7")]
    pub(super) reach_ms: u64,
    #[prost(bool, tag = "8")]
    pub(super) is_tentative: bool,
    #[prost(uint64, tag = "9")]
    pub(super) resigned_term: u64,
}

impl RunHeader {
    pub(super) fn of(run: &Run) -> Self {
        let (mut marks, mut term, mut stamp_ms) =
            (Vec::new(), run.before.term, run.before.stamp_ms);
        for mark in run.entries.iter().map(Mark::of) {
            encode_varint(mark.term.wrapping_sub(term), &mut marks);
            term = mark.term;
            if mark.stamp_ms == 0 {
                marks.push(0);
                continue;
            }
            let step = mark.stamp_ms.wrapping_sub(stamp_ms) as i64;
            let zigzag = ((step << 1) ^ (step >> 63)) as u64;
            encode_varint(zigzag.wrapping_add(1), &mut marks);
            stamp_ms = mark.stamp_ms;
        }
        let (mut sorted, mut needs) = (run.needs.clone(), Vec::new());
        sorted.sort_by_key(|need| need.at);
        for need in sorted {
            encode_varint(need.at.saturating_sub(run.before.index), &mut needs);
            encode_varint(need.shard.into(), &mut needs);
            encode_varint(need.upto, &mut needs);
        }
        Self {
            shard: run.shard,
            term: run.before.term,
            index: run.before.index,
            stamp_ms: run.before.stamp_ms,
            marks: marks.into(),
            needs: needs.into(),
            reach_ms: run.reach_ms,
            is_tentative: run.is_tentative,
            resigned_term: run.resigned_term,
        }
    }

    pub(super) fn before(&self) -> Mark {
        Mark {
            term: self.term,
            index: self.index,
            stamp_ms: self.stamp_ms,
        }
    }

    /// The last entry, or the one before an empty run.
    pub(super) fn last(&self) -> Mark {
        self.marks().last().unwrap_or(self.before())
    }

    /// An entry of the run, or the one before it.
    pub(super) fn mark_at(&self, index: u64) -> Option<Mark> {
        let mut marks = std::iter::once(self.before()).chain(self.marks());
        marks.find(|mark| mark.index == index)
    }

    pub(super) fn marks(&self) -> impl Iterator<Item = Mark> {
        let (mut rest, mut last) = (&self.marks[..], self.before());
        std::iter::from_fn(move || {
            last.term = last.term.wrapping_add(varint(&mut rest)?);
            last.index = last.index.checked_add(1)?;
            let Some(zigzag) = varint(&mut rest)?.checked_sub(1) else {
                return Some(Mark {
                    stamp_ms: 0,
                    ..last
                });
            };
            let step = (zigzag >> 1) ^ (zigzag & 1).wrapping_neg();
            last.stamp_ms = last.stamp_ms.wrapping_add(step);
            Some(last)
        })
    }

    pub(super) fn needs(&self) -> impl Iterator<Item = Need> {
        let (mut rest, index) = (&self.needs[..], self.index);
        std::iter::from_fn(move || {
            Some(Need {
                at: index.checked_add(varint(&mut rest)?)?,
                shard: varint(&mut rest)?.try_into().ok()?,
                upto: varint(&mut rest)?,
            })
        })
    }
}

fn varint(rest: &mut &[u8]) -> Option<u64> {
    match rest.is_empty() {
        true => None,
        false => decode_varint(rest).ok(),
    }
}
