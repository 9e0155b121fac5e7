//! The fields of a packed value that precede its literal text.

use crate::run::{LINE_ENDS, Run, WIDTHS};

const VERSION: u8 = 1;
const MAX_NUMBER_LEN: usize = 10;

pub(crate) struct Header {
    pub(crate) length: usize,
    pub(crate) checksum: u32,
    pub(crate) runs: Vec<Run>,
}

impl Header {
    /// An upper bound of the bytes that `write` appends.
    pub(crate) fn max_len(&self) -> usize {
        1 + size_of::<u32>() + MAX_NUMBER_LEN * (2 + 4 * self.runs.len())
    }

    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.push(VERSION);
        write_number(self.length, out);
        out.extend_from_slice(&self.checksum.to_le_bytes());
        write_number(self.runs.len(), out);
        for run in &self.runs {
            for number in [run.gap, run.groups, run.width, run.line_end.len()] {
                write_number(number, out);
            }
        }
    }

    /// Splits a packed value into its header, literal text and decoded bytes. `None` unless they
    /// add up to the stated length, which is therefore safe to allocate.
    pub(crate) fn read(packed: &[u8]) -> Option<(Self, &[u8], &[u8])> {
        let mut rest = packed.strip_prefix(&[VERSION])?;
        let length = read_number(&mut rest)?;
        let (checksum, mut rest) = rest.split_first_chunk()?;
        let mut header = Self {
            length,
            checksum: u32::from_le_bytes(*checksum),
            runs: Vec::new(),
        };
        let (mut literal_len, mut decoded_len) = (length, 0);
        for _ in 0..read_number(&mut rest)? {
            let run = read_run(&mut rest)?;
            literal_len = literal_len.checked_sub(run.text_len())?;
            decoded_len += run.decoded_len();
            header.runs.push(run);
        }
        let (literal, decoded) = rest.split_at_checked(literal_len)?;
        (decoded.len() == decoded_len).then_some((header, literal, decoded))
    }
}

fn read_run(rest: &mut &[u8]) -> Option<Run> {
    let run = Run {
        gap: read_number(rest)?,
        groups: read_number(rest)?,
        width: read_number(rest)?,
        line_end: LINE_ENDS.get(read_number(rest)?)?,
    };
    // Within these limits, the lengths of a run cannot overflow.
    ((1..=rest.len() / 3).contains(&run.groups) && WIDTHS.contains(&run.width)).then_some(run)
}

fn write_number(mut number: usize, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

fn read_number(rest: &mut &[u8]) -> Option<usize> {
    let mut number = 0;
    for shift in (0..usize::BITS).step_by(7) {
        let byte = *rest.split_off_first()?;
        number |= usize::from(byte & 0x7f).checked_mul(1 << shift)?;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}
