//! Compressed RTF (MS-OXRTFCP).

use crate::outlook::Reader;

/// The format's initial dictionary.
const PRESET: &[u8; 207] = b"{\\rtf1\\ansi\\mac\\deff0\\deftab720{\\fonttbl;}{\\f0\\fnil \\froman \\fswiss \
    \\fmodern \\fscript \\fdecor MS Sans SerifSymbolArialTimes New RomanCourier{\\colortbl\\red0\\green0\\blue0\r\n\
    \\par \\pard\\plain\\f0\\fs20\\b\\i\\u\\tab\\tx";
const WINDOW: usize = 4096;
const MAX_SIZE: usize = 16 << 20;

/// `None` if the data is malformed, or the document is over 16 MiB.
pub fn decompress(data: &[u8]) -> Option<Vec<u8>> {
    let mut reader = Reader(data);
    let (_sizes, method, _checksum) = (reader.take(8)?, reader.take(4)?, reader.take(4)?);
    match method {
        b"MELA" => return Some(reader.0.to_vec()),
        b"LZFu" => {}
        _ => return None,
    }
    let mut out = PRESET.to_vec();
    while out.len() < MAX_SIZE {
        let flags = reader.take(1)?[0];
        for bit in 0..8 {
            if flags & (1 << bit) == 0 {
                out.extend(reader.take(1)?);
                continue;
            }
            let reference = usize::from(reader.u16()?.swap_bytes());
            let distance = (out.len() + WINDOW - (reference >> 4)) % WINDOW;
            if distance == 0 {
                return Some(out.split_off(PRESET.len()));
            }
            for _ in 0..(reference & 0xf) + 2 {
                out.push(out[out.len().checked_sub(distance)?]);
            }
        }
    }
    None
}
