//! The `traceparent` header in version 00 (W3C Trace Context, section 3.2).
//!
//! Each call of a message writes and reads one. OpenTelemetry's propagator allocates several times for that.

use std::ops::Range;

use opentelemetry::trace::{SpanContext, SpanId, TraceFlags, TraceId, TraceState};

const LENGTH: usize = 55;
const EMPTY: &[u8; LENGTH] = b"00-00000000000000000000000000000000-0000000000000000-00";
const TRACE: Range<usize> = 3..35;
const SPAN: Range<usize> = 36..52;
const FLAGS: Range<usize> = 53..55;
const DIGITS: &[u8; 16] = b"0123456789abcdef";
/// The value of each digit, and 255 for other bytes.
const VALUES: [u8; 256] = {
    let (mut values, mut value) = ([u8::MAX; 256], 0);
    while value < DIGITS.len() {
        values[DIGITS[value] as usize] = value as u8;
        value += 1;
    }
    values
};

/// The header's value, in ASCII.
pub(crate) fn encode(span: &SpanContext) -> [u8; LENGTH] {
    let mut text = *EMPTY;
    write_hex(&mut text[TRACE], &span.trace_id().to_bytes());
    write_hex(&mut text[SPAN], &span.span_id().to_bytes());
    write_hex(&mut text[FLAGS], &[u8::from(span.is_sampled())]);
    text
}

/// A remote span without a trace state; `None` unless the text is valid and has the form of [`encode`].
pub(crate) fn decode(text: &[u8]) -> Option<SpanContext> {
    let is_in_form = text.len() == LENGTH
        && text.starts_with(b"00-")
        && text[TRACE.end] == b'-'
        && text[SPAN.end] == b'-';
    if !is_in_form {
        return None;
    }
    let trace = TraceId::from_bytes(read_hex(&text[TRACE])?);
    let span = SpanId::from_bytes(read_hex(&text[SPAN])?);
    let [flags] = read_hex::<1>(&text[FLAGS])?;
    let flags = TraceFlags::new(flags) & TraceFlags::SAMPLED;
    let span = SpanContext::new(trace, span, flags, true, TraceState::default());
    span.is_valid().then_some(span)
}

fn write_hex(text: &mut [u8], bytes: &[u8]) {
    for (at, byte) in bytes.iter().enumerate() {
        text[2 * at] = DIGITS[usize::from(byte >> 4)];
        text[2 * at + 1] = DIGITS[usize::from(byte & 15)];
    }
}

fn read_hex<const N: usize>(text: &[u8]) -> Option<[u8; N]> {
    let digit = |at: usize| Some(VALUES[usize::from(text[at])]).filter(|value| *value < 16);
    let mut bytes = [0; N];
    for (at, byte) in bytes.iter_mut().enumerate() {
        *byte = (digit(2 * at)? << 4) | digit(2 * at + 1)?;
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    #[test]
    fn a_header_is_read_and_written_back() {
        for (flags, written) in [
            ("-01", "-01"),
            ("-00", "-00"),
            ("-03", "-01"),
            ("-02", "-00"),
        ] {
            let span = decode(PARENT.replace("-01", flags).as_bytes()).expect("valid");
            assert_eq!(span.trace_id().to_string(), PARENT[TRACE]);
            assert_eq!(span.span_id().to_string(), PARENT[SPAN]);
            assert!(span.is_remote());
            assert_eq!(span.trace_flags().to_u8(), u8::from(written == "-01"));
            assert_eq!(encode(&span), PARENT.replace("-01", written).as_bytes());
        }
    }

    #[test]
    fn each_wrong_byte_and_length_is_refused() {
        assert_eq!(decode(EMPTY), None);
        for at in 0..LENGTH {
            assert_eq!(decode(&PARENT.as_bytes()[..at]), None);
            for wrong in [b'A', b'g', b'+', 0xff] {
                let mut text = PARENT.as_bytes().to_vec();
                text[at] = wrong;
                assert_eq!(decode(&text), None, "{wrong} at {at}");
            }
        }
    }
}
