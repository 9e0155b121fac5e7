//! Decodes windows of a message's part for `BINARY`, without I/O.
//!
//! Clients fetch a large part in pieces. Each piece starts at a checkpoint that an earlier one has left,
//! so all pieces together cost time in proportion to the part's size.

use postino_message::ByteRange;
use postino_message::decode::{Encoding, TransferDecoder};
use postino_types::Uid;

/// Encoded octets that are decoded in one step.
const SLICE: usize = 4 << 10;
/// The most checkpoints in one part, after the one at its start.
const CHECKPOINTS: u64 = 256;
/// Parts that a session remembers.
const PARTS: usize = 8;

/// The encoded parts that a session has read last, the oldest first.
#[derive(Default)]
pub(super) struct Decodings(Vec<(Uid, Decoding)>);

impl Decodings {
    /// Takes the state of a part out, or creates it.
    pub(super) fn take(&mut self, uid: Uid, part: ByteRange, encoding: Encoding) -> Decoding {
        let is_same =
            |(own, it): &(Uid, Decoding)| (*own, it.part, it.encoding) == (uid, part, encoding);
        match self.0.iter().position(is_same) {
            Some(index) => self.0.remove(index).1,
            None => Decoding::new(part, encoding),
        }
    }

    /// Remembers a part, unless it is cheap to decode again.
    pub(super) fn keep(&mut self, uid: Uid, decoding: Decoding) {
        if decoding.encoding == Encoding::Identity || decoding.part.len() <= SLICE as u64 {
            return;
        }
        if self.0.len() == PARTS {
            self.0.remove(0);
        }
        self.0.push((uid, decoding));
    }
}

#[derive(Clone)]
struct Checkpoint {
    /// The offset in the message.
    encoded: u64,
    /// The offset in the decoded part.
    decoded: u64,
    transfer: TransferDecoder,
}

/// One part. After [`seek`](Self::seek), feed it each [`span`](Self::span) until none is left.
pub(super) struct Decoding {
    part: ByteRange,
    encoding: Encoding,
    size: Option<u64>,
    /// In ascending order. The first is the part's start.
    checkpoints: Vec<Checkpoint>,
    /// Where the last slice started. Usually the next piece starts in that slice.
    latest: Checkpoint,
    at: Checkpoint,
    /// The encoded offset at which the current window's decoding started.
    origin: u64,
    /// The rest of the current window.
    wanted: ByteRange,
}

impl Decoding {
    fn new(part: ByteRange, encoding: Encoding) -> Self {
        let start = Checkpoint {
            encoded: part.start,
            decoded: 0,
            transfer: TransferDecoder::new(encoding),
        };
        Self {
            part,
            encoding,
            size: (encoding == Encoding::Identity || part.is_empty()).then_some(part.len()),
            checkpoints: vec![start.clone()],
            latest: start.clone(),
            at: start,
            origin: part.start,
            wanted: ByteRange::default(),
        }
    }

    /// The decoded size, once the part's end has been decoded.
    pub(super) fn size(&self) -> Option<u64> {
        self.size
    }

    /// Starts a window of decoded octets.
    pub(super) fn seek(&mut self, window: ByteRange) {
        if self.encoding == Encoding::Identity {
            self.at.decoded = window.start.min(self.part.len());
            self.at.encoded = self.part.start + self.at.decoded;
        } else {
            let is_before = |it: &Checkpoint| it.decoded <= window.start;
            let nearest = &self.checkpoints[self.checkpoints.partition_point(is_before) - 1];
            self.at = match is_before(&self.latest) && self.latest.encoded > nearest.encoded {
                true => self.latest.clone(),
                false => nearest.clone(),
            };
        }
        self.origin = self.at.encoded;
        self.wanted = window;
    }

    /// The octets of the message to read next; `None` at the end of the window or the part.
    pub(super) fn span(&self) -> Option<ByteRange> {
        if self.wanted.is_empty() {
            return None;
        }
        let missing = self.wanted.end - self.at.decoded;
        let length = match self.encoding {
            Encoding::Identity => missing,
            // Enough for base64. For a less dense part, each further span doubles what has been read.
            _ => {
                let estimate = missing.saturating_add(missing / 2 + SLICE as u64);
                estimate.max(self.at.encoded - self.origin)
            }
        };
        let span = ByteRange::new(self.at.encoded, self.part.end).partial(0, length);
        (!span.is_empty()).then_some(span)
    }

    /// Takes the next octets of the span, and appends those of the window that they decode to.
    pub(super) fn feed(&mut self, octets: &[u8], out: &mut Vec<u8>) {
        for slice in octets.chunks(SLICE) {
            if self.wanted.is_empty() {
                return;
            }
            self.remember();
            let start = out.len();
            self.at.transfer.feed(slice, out);
            self.at.encoded += slice.len() as u64;
            if self.at.encoded == self.part.end {
                self.at.transfer.clone().finish(out);
                self.size = Some(self.at.decoded + (out.len() - start) as u64);
            }
            let new = ByteRange::at(self.at.decoded, (out.len() - start) as u64);
            let index =
                |offset: u64| start + (offset.clamp(new.start, new.end) - new.start) as usize;
            out.truncate(index(self.wanted.end));
            out.drain(start..index(self.wanted.start));
            self.at.decoded = new.end;
            self.wanted = ByteRange::new(self.wanted.start.max(new.end), self.wanted.end);
        }
    }

    fn remember(&mut self) {
        self.latest = self.at.clone();
        let distance = self.part.len().div_ceil(CHECKPOINTS).max(SLICE as u64);
        let last = self.checkpoints.last().map_or(0, |it| it.encoded);
        if self.at.encoded >= last + distance {
            self.checkpoints.push(self.at.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use fastrand::Rng;

    use super::*;

    /// Where the part starts in its message.
    const OFFSET: u64 = 777;

    /// A part with all that the lenient decoders accept.
    fn encoded(encoding: Encoding, rng: &mut Rng) -> Vec<u8> {
        let words: &[&str] = match encoding {
            Encoding::Base64 => &["QUJD", "ZGVmZ2hp", "+/", "a", "9z", "=", "\r\n"],
            _ => &["text", "=C3=A9", "=\r\n", " ", "\t", "\r\n", "=", "=4"],
        };
        let word = |_| words[rng.usize(..words.len())].bytes();
        (0..300_000).flat_map(word).collect()
    }

    /// A window, and how many encoded octets were asked for.
    fn fetch(
        decoding: &mut Decoding,
        part: &[u8],
        window: ByteRange,
        rng: &mut Rng,
    ) -> (Vec<u8>, u64) {
        let (mut out, mut read) = (Vec::new(), 0);
        decoding.seek(window);
        while let Some(span) = decoding.span() {
            read += span.len();
            let octets = &part[(span.start - OFFSET) as usize..(span.end - OFFSET) as usize];
            for chunk in octets.chunks(rng.usize(1..20_000)) {
                decoding.feed(chunk, &mut out);
            }
        }
        (out, read)
    }

    #[test]
    fn pieces_in_any_order_equal_the_whole_and_cost_linear_reads() {
        let uid = Uid::new(1).unwrap();
        let encodings = [
            Encoding::Base64,
            Encoding::QuotedPrintable,
            Encoding::Identity,
        ];
        for seed in 0..9 {
            let (encoding, mut rng) = (encodings[seed % 3], Rng::with_seed(seed as u64));
            let part = encoded(encoding, &mut rng);
            let range = ByteRange::at(OFFSET, part.len() as u64);
            let (mut transfer, mut whole) = (TransferDecoder::new(encoding), Vec::new());
            transfer.feed(&part, &mut whole);
            transfer.finish(&mut whole);
            let length = rng.usize(8_000..12_000);
            // The last piece starts after the end.
            let mut offsets: Vec<usize> = (0..whole.len() + length).step_by(length).collect();
            match seed / 3 {
                0 => {}
                1 => offsets.reverse(),
                _ => rng.shuffle(&mut offsets),
            }
            let (mut decodings, mut total) = (Decodings::default(), 0);
            for offset in offsets {
                let mut decoding = decodings.take(uid, range, encoding);
                let window = ByteRange::at(offset as u64, length as u64);
                let (piece, read) = fetch(&mut decoding, &part, window, &mut rng);
                let expected = &whole[offset.min(whole.len())..(offset + length).min(whole.len())];
                assert!(piece == expected, "seed {seed}, offset {offset}");
                assert!(decoding.checkpoints.len() as u64 <= CHECKPOINTS + 1);
                total += read;
                decodings.keep(uid, decoding);
            }
            // Decoding each piece from the start would read the part about 20 times.
            assert!(total <= 6 * range.len(), "seed {seed}: {total} octets");
            let size = decodings.take(uid, range, encoding).size();
            assert_eq!(size, Some(whole.len() as u64), "seed {seed}");
        }
    }

    #[test]
    fn a_session_remembers_only_its_last_parts() {
        let (part, mut decodings) = (ByteRange::at(0, 1 << 20), Decodings::default());
        for uid in 1..=20 {
            let uid = Uid::new(uid).unwrap();
            let decoding = decodings.take(uid, part, Encoding::Base64);
            decodings.keep(uid, decoding);
        }
        let uids: Vec<u32> = decodings.0.iter().map(|(uid, _)| uid.get()).collect();
        assert_eq!(uids, Vec::from_iter(13..=20));
    }
}
