//! SMTP DATA: the streaming receiver against a model that sees all input, and dot stuffing.
#![no_main]

use bytes::BytesMut;
use postino_fuzz::{Input, has_bare_cr, has_bare_lf, lines};
use postino_smtp::{
    Content, DataEvent, DataFault, DataLimits, DataReceiver, DataSummary, DotStuffer,
};

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    let limits = match input.small_limit() {
        None => DataLimits::default(),
        Some(small) => DataLimits {
            size: 4 * small as u64,
            line: small,
            received_fields: small as u32 % 4,
        },
    };
    let received = input.same_in_chunks(|chunks| receive(chunks, limits));
    assert_eq!(received, model(input.data, limits));

    let wire = input.same_in_chunks(stuff);
    let unlimited = DataLimits {
        size: u64::MAX,
        line: usize::MAX,
        received_fields: u32::MAX,
    };
    let received = receive(&[&wire], unlimited).expect("an end of data");
    assert_eq!(received.consumed, wire.len());
    let (message, _) = received.outcome.expect("no fault");
    assert_eq!(message, with_crlf(input.data));
});

#[derive(Debug, PartialEq)]
struct Received {
    /// Octets of input up to and including the end of data.
    consumed: usize,
    outcome: Result<(Vec<u8>, DataSummary), DataFault>,
}

/// `None` if the input has no end of data.
fn receive(chunks: &[&[u8]], limits: DataLimits) -> Option<Received> {
    let mut receiver = DataReceiver::new(limits);
    let (mut buffer, mut message, mut fed) = (BytesMut::new(), Vec::new(), 0);
    for chunk in chunks {
        buffer.extend_from_slice(chunk);
        fed += chunk.len();
        loop {
            match receiver.receive(&mut buffer) {
                DataEvent::Chunk(octets) => message.extend_from_slice(&octets),
                DataEvent::Fault(_) => {}
                DataEvent::Pending => break,
                DataEvent::End(outcome) => {
                    return Some(Received {
                        consumed: fed - buffer.len(),
                        outcome: outcome.map(|summary| (message, summary)),
                    });
                }
            }
        }
        assert!(message.len() as u64 <= limits.size);
        assert!(buffer.len() <= "Received:".len());
    }
    None
}

/// RFC 5321 section 4.5.2. Only CRLF.CRLF ends the data; the first CRLF may be that of `DATA`.
fn model(data: &[u8], limits: DataLimits) -> Option<Received> {
    let framed = [b"\r\n", data].concat();
    let end = framed.windows(5).position(|five| five == b"\r\n.\r\n")?;
    Some(Received {
        consumed: end + 3,
        outcome: judge(&data[..end], limits),
    })
}

fn judge(wire: &[u8], limits: DataLimits) -> Result<(Vec<u8>, DataSummary), DataFault> {
    let unstuffed = lines(wire).map(|line| line.strip_prefix(b".").unwrap_or(line));
    let unstuffed: Vec<&[u8]> = unstuffed.collect();
    let message = unstuffed.concat();
    let header = unstuffed.iter().take_while(|line| **line != b"\r\n");
    let received = header.filter(|line| line.to_ascii_lowercase().starts_with(b"received:"));
    let summary = DataSummary {
        size: message.len() as u64,
        received_fields: received.count() as u32,
        content: match message.is_ascii() {
            true => Content::SevenBit,
            false => Content::EightBit,
        },
    };
    if has_bare_cr(wire) {
        Err(DataFault::BareCarriageReturn)
    } else if has_bare_lf(wire) {
        Err(DataFault::BareLineFeed)
    } else if summary.size > limits.size {
        Err(DataFault::TooLarge { limit: limits.size })
    } else if unstuffed.iter().any(|line| line.len() - 2 > limits.line) {
        Err(DataFault::LineTooLong { limit: limits.line })
    } else if summary.received_fields > limits.received_fields {
        let limit = limits.received_fields;
        Err(DataFault::TooManyHops { limit })
    } else {
        Ok((message, summary))
    }
}

fn stuff(chunks: &[&[u8]]) -> BytesMut {
    let (mut stuffer, mut wire) = (DotStuffer::new(), BytesMut::new());
    for chunk in chunks {
        stuffer.stuff(chunk, &mut wire);
    }
    stuffer.finish(&mut wire);
    wire
}

/// The text with CRLF for each CR, LF or CRLF, and after its last line.
fn with_crlf(text: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    for (at, &octet) in text.iter().enumerate() {
        match octet {
            b'\n' if text[..at].ends_with(b"\r") => {}
            b'\r' | b'\n' => out.extend_from_slice(b"\r\n"),
            _ => out.push(octet),
        }
    }
    if !out.is_empty() && !out.ends_with(b"\r\n") {
        out.extend_from_slice(b"\r\n");
    }
    out
}
