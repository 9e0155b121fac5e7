//! A run of Base64 lines, and its conversion in both directions.

use std::ops::RangeInclusive;

use base64::Engine;
use base64::engine::general_purpose;

/// The line widths that the stored format allows.
pub(crate) const WIDTHS: RangeInclusive<usize> = 16..=1024;
/// The line ends, by their length. Unbroken text has the empty one.
pub(crate) const LINE_ENDS: [&[u8]; 3] = [b"", b"\n", b"\r\n"];
/// The symbols that are converted at once. A block stays in the first-level cache.
const BLOCK: usize = 8192;

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
static BASE64: std::sync::LazyLock<base64::engine::Simd> =
    std::sync::LazyLock::new(|| base64::engine::Simd::standard(general_purpose::NO_PAD));
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
static BASE64: base64::engine::GeneralPurpose = general_purpose::STANDARD_NO_PAD;

/// Equally long lines of Base64 symbols. The last line may be shorter, and has no line end.
///
/// A run has only whole groups of four symbols, without padding. These map one to one to groups of
/// three bytes (RFC 4648 section 4), so every run encodes back exactly.
pub(crate) struct Run {
    /// The literal bytes since the previous run.
    pub(crate) gap: usize,
    /// At least 1.
    pub(crate) groups: usize,
    /// The symbols per line.
    pub(crate) width: usize,
    pub(crate) line_end: &'static [u8],
}

impl Run {
    pub(crate) fn text_len(&self) -> usize {
        let symbols = self.groups * 4;
        symbols + (symbols - 1) / self.width * self.line_end.len()
    }

    pub(crate) fn decoded_len(&self) -> usize {
        self.groups * 3
    }

    pub(crate) fn saved_len(&self) -> usize {
        self.text_len() - self.decoded_len()
    }

    /// A multiple of four, so that a block has whole groups at any width.
    fn lines_per_block(&self) -> usize {
        (BLOCK / self.width).next_multiple_of(4)
    }

    /// Appends the decoded bytes of the run's `text` to `out`.
    pub(crate) fn decode(&self, text: &[u8], scratch: &mut Vec<u8>, out: &mut Vec<u8>) {
        let line_len = self.width + self.line_end.len();
        for block in text.chunks(self.lines_per_block() * line_len) {
            scratch.clear();
            scratch.reserve(block.len());
            for line in block.chunks(line_len) {
                scratch.extend_from_slice(&line[..self.width.min(line.len())]);
            }
            BASE64
                .decode_vec(&scratch, out)
                .expect("a run has only whole groups of symbols");
        }
    }

    /// Appends the text of the run's decoded `bytes` to `out`.
    pub(crate) fn encode(&self, bytes: &[u8], scratch: &mut Vec<u8>, out: &mut Vec<u8>) {
        let mut separator: &[u8] = b"";
        for block in bytes.chunks(self.lines_per_block() * self.width / 4 * 3) {
            scratch.resize(block.len() / 3 * 4, 0);
            BASE64
                .encode_slice(block, scratch)
                .expect("the buffer has four symbols for each group");
            for line in scratch.chunks(self.width) {
                // Copies of a fixed length need no call.
                match *separator {
                    [cr, lf] => out.extend_from_slice(&[cr, lf]),
                    [lf] => out.push(lf),
                    _ => separator = self.line_end,
                }
                out.extend_from_slice(line);
            }
        }
    }
}
