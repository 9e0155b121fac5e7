//! Finds the runs of a value.

use crate::run::{LINE_ENDS, Run, WIDTHS};

/// The shortest run. It saves 64 bytes, more than any row of the table takes.
const MIN_SYMBOLS: usize = 256;
/// The bytes that are classified at once.
const VECTOR: usize = 16;
/// The bytes of a sample. Prose this long nearly always has a space or punctuation.
const SAMPLE: usize = 2 * VECTOR;

/// The runs of `value`, in order. Other text is only sampled, at steps that no run fits between.
pub(crate) fn runs(value: &[u8]) -> Vec<Run> {
    let mut runs = Vec::new();
    // `at` only advances, and a failed attempt reads a bounded length, so the time is linear.
    let (mut at, mut sample_at, mut previous_end) = (0, 0, 0);
    while let Some(sample) = value
        .get(sample_at..)
        .and_then(<[u8]>::first_chunk::<SAMPLE>)
    {
        if all(sample, is_run_byte) {
            let other = value[at..sample_at]
                .iter()
                .rposition(|&byte| !is_run_byte(byte));
            at += other.map_or(0, |index| index + 1);
            while at <= sample_at {
                let first_line = leading_symbols(&value[at..]);
                match run_at(&value[at..], first_line, at - previous_end) {
                    Some(run) => {
                        at += run.text_len();
                        previous_end = at;
                        runs.push(run);
                    }
                    None => at += first_line + 1,
                }
            }
        }
        sample_at = at.max(sample_at + MIN_SYMBOLS - SAMPLE);
    }
    runs
}

/// The run at the start of `text`, which begins with exactly `first_line` symbols.
fn run_at(text: &[u8], first_line: usize, gap: usize) -> Option<Run> {
    let [unbroken, lf, crlf] = LINE_ENDS;
    let (symbols, width, line_end) = match (WIDTHS.contains(&first_line), &text[first_line..]) {
        (true, [b'\r', b'\n', ..]) => (
            symbols_in_lines(text, first_line, b"\r\n"),
            first_line,
            crlf,
        ),
        (true, [b'\n', ..]) => (symbols_in_lines(text, first_line, b"\n"), first_line, lf),
        _ => (first_line, *WIDTHS.end(), unbroken),
    };
    (symbols >= MIN_SYMBOLS).then_some(Run {
        gap,
        groups: symbols / 4,
        width,
        line_end,
    })
}

/// Counts the symbols of the leading lines of `width`, and those that start the next line.
fn symbols_in_lines<const N: usize>(text: &[u8], width: usize, line_end: &[u8; N]) -> usize {
    let is_full = |line: &&[u8]| line.ends_with(line_end) && has_only_symbols(&line[..width]);
    let lines = text.chunks_exact(width + N).take_while(is_full).count();
    let rest = &text[lines * (width + N)..];
    match leading_symbols(&rest[..rest.len().min(width + 1)]) {
        // A longer line is left whole: it may start the next run.
        last if last > width => lines * width,
        last => lines * width + last,
    }
}

/// False for a line that is shorter than a vector.
fn has_only_symbols(line: &[u8]) -> bool {
    let (vectors, _) = line.as_chunks::<VECTOR>();
    vectors.iter().all(|vector| all(vector, is_symbol))
        && line
            .last_chunk::<VECTOR>()
            .is_some_and(|last| all(last, is_symbol))
}

fn leading_symbols(text: &[u8]) -> usize {
    let (vectors, _) = text.as_chunks::<VECTOR>();
    let whole = VECTOR * vectors.iter().take_while(|it| all(it, is_symbol)).count();
    whole
        + text[whole..]
            .iter()
            .take_while(|&&it| is_symbol(it))
            .count()
}

/// Has no branch, nor have the tests below, so that the compiler uses vector instructions.
fn all<const N: usize>(bytes: &[u8; N], test: impl Fn(u8) -> bool) -> bool {
    bytes.iter().fold(true, |all, &byte| all & test(byte))
}

/// RFC 4648 section 4. In ASCII, the digits follow the slash.
fn is_symbol(byte: u8) -> bool {
    ((byte | 0x20).wrapping_sub(b'a') < 26) | (byte.wrapping_sub(b'/') < 11) | (byte == b'+')
}

fn is_run_byte(byte: u8) -> bool {
    is_symbol(byte) | (byte == b'\r') | (byte == b'\n')
}
