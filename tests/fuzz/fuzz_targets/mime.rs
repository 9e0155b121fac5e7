//! MIME: the scanner, the delivered message, text decoding, signed-data, and conversion to seven bits.
#![no_main]

use postino_fuzz::Input;
use postino_message::decode::{Encoding, TextDecoder, TransferDecoder};
use postino_message::seven_bit::{Converter, NotConvertible, Survey};
use postino_message::smime::Signed;
use postino_message::{ByteRange, Kind, Limits, ScannedPart, Scanner, Segment, Structure, deliver};

const TRACE: &[u8] = b"Received: by mx.example.org\r\n";
const RETURN_PATH: &[u8] = b"Return-Path: <alice@example.org>\r\n";

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    if let Some(signed) = Signed::read(Encoding::Identity, input.data) {
        assert!(signed.entity.len() < input.data.len());
    }
    let limits = match input.small_limit() {
        None => Limits::default(),
        Some(small) => Limits {
            top_header: 2 * small,
            part_header: small,
            part_headers: 2 * small,
            depth: 1 + small % 5,
            parts: 1 + small % 7,
            return_paths: small % 3,
        },
    };
    let structure = input.same_in_chunks(|chunks| scan(chunks, limits));
    check_structure(input.data, &structure, limits);
    check_delivery(input, &structure);
    let converted = input.same_in_chunks(|chunks| convert(chunks, &structure));
    // Conversion adds header fields, which small limits would cut off.
    if let (Ok(converted), None) = (converted, input.small_limit()) {
        let after = scan(&[&converted], limits);
        assert_eq!(
            contents(&converted, &after),
            contents(input.data, &structure),
            "{}",
            converted.escape_ascii()
        );
    }
});

fn scan(chunks: &[&[u8]], limits: Limits) -> Structure {
    let mut scanner = Scanner::new(limits);
    chunks.iter().for_each(|chunk| scanner.feed(chunk));
    scanner.finish()
}

/// Panics if the range is not inside the message.
fn slice(message: &[u8], range: ByteRange) -> &[u8] {
    &message[range.start as usize..range.end as usize]
}

fn line_ends(text: &[u8]) -> u64 {
    text.iter().filter(|&&octet| octet == b'\n').count() as u64
}

fn check_structure(message: &[u8], structure: &Structure, limits: Limits) {
    assert_eq!(structure.size, message.len() as u64);
    assert_eq!(structure.lines, line_ends(message));
    assert!(structure.parts.len() <= limits.parts);
    assert!(structure.header.len() <= limits.top_header);
    assert!(structure.return_paths.len() <= limits.return_paths);
    let parent = |part: &ScannedPart| part.parent.map(|parent| &structure.parts[parent]);
    for part in &structure.parts {
        assert_eq!(part.header.end, part.body.start);
        assert_eq!(part.lines, line_ends(slice(message, part.body)));
        assert!(std::iter::successors(Some(part), |part| parent(part)).count() <= limits.depth);
        let mut end = part.body.start;
        for child in part.children.iter().map(|&child| &structure.parts[child]) {
            assert!(end <= child.header.start, "parts overlap");
            end = child.body.end;
        }
    }
}

/// The stored sizes and offsets describe the octets that the segments make up.
fn check_delivery(input: Input<'_>, structure: &Structure) {
    let delivery = deliver(structure, TRACE, RETURN_PATH);
    let accepted = [TRACE, input.data].concat();
    let segments = delivery.segments.iter().map(|segment| match segment {
        Segment::Literal(octets) => &octets[..],
        Segment::Range(range) => slice(&accepted, *range),
    });
    let (message, email) = (segments.collect::<Vec<_>>().concat(), delivery.email);
    assert_eq!(email.size, message.len() as u64);
    assert_eq!(email.lines, line_ends(&message));
    let body = slice(&message, ByteRange::new(email.header_size, email.size));
    assert_eq!(body, slice(input.data, structure.root().body));
    for wire in [&email.envelope, &email.body, &email.bodystructure] {
        assert_eq!(skip_value(wire), Some(&b""[..]), "{wire:?}");
    }
    for part in &email.parts {
        let body = slice(&message, part.body);
        assert_eq!(part.lines, line_ends(body));
        if part.is_text() {
            let decode = |chunks: &[&[u8]]| {
                let mut decoder = TextDecoder::new(part.transfer_encoding(), &part.charset);
                let mut text = String::new();
                chunks
                    .iter()
                    .for_each(|chunk| decoder.feed(chunk, &mut text));
                decoder.finish(&mut text);
                text
            };
            assert_eq!(decode(&[body]), decode(&input.cut(body)));
        }
    }
}

/// What follows one IMAP value (RFC 3501 section 4); `None` if the text does not start with one.
fn skip_value(text: &[u8]) -> Option<&[u8]> {
    let (first, mut rest) = text.split_first()?;
    match first {
        b'(' => loop {
            rest = skip_value(rest)?;
            match rest {
                [b')', after @ ..] => return Some(after),
                [b' ', after @ ..] => rest = after,
                _ => {}
            }
        },
        b'"' => loop {
            rest = match rest {
                [b'"', after @ ..] => return Some(after),
                [b'\\', b'"' | b'\\', after @ ..] => after,
                [] | [0 | b'\r' | b'\n' | b'\\' | 128.., ..] => return None,
                [_, after @ ..] => after,
            };
        },
        b'{' => {
            let (digits, rest) = rest.split_at(rest.iter().position(|&octet| octet == b'}')?);
            let length = str::from_utf8(digits).ok()?.parse().ok()?;
            let (literal, rest) = rest.strip_prefix(b"}\r\n")?.split_at_checked(length)?;
            (!literal.contains(&0)).then_some(rest)
        }
        b'0'..=b'9' => Some(&rest[rest.iter().take_while(|b| b.is_ascii_digit()).count()..]),
        _ => text.strip_prefix(b"NIL"),
    }
}

fn convert(chunks: &[&[u8]], structure: &Structure) -> Result<Vec<u8>, NotConvertible> {
    let mut survey = Survey::new(structure);
    chunks.iter().for_each(|chunk| survey.feed(chunk));
    let (mut converter, mut out) = (Converter::new(&survey.finish()), Vec::new());
    for chunk in chunks {
        converter.feed(chunk, &mut out)?;
    }
    converter.finish(&mut out);
    Ok(out)
}

/// The decoded content of each leaf part.
fn contents(message: &[u8], structure: &Structure) -> Vec<Vec<u8>> {
    let leaves = structure.parts.iter().filter(|p| p.kind == Kind::Leaf);
    let decoded = leaves.map(|part| {
        let mut decoder = TransferDecoder::new(Encoding::of(&part.fields.encoding));
        let mut content = Vec::new();
        decoder.feed(slice(message, part.body), &mut content);
        decoder.finish(&mut content);
        content
    });
    decoded.collect()
}
