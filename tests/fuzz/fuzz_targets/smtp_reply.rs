//! SMTP replies: the parser and its encoder.
#![no_main]

use bytes::BytesMut;
use postino_fuzz::{Input, is_crlf_lines, lines};
use postino_smtp::{ReplyError, ReplyLimits, ReplyParser, encode_reply};
use postino_types::Reply;

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    let limits = match input.small_limit() {
        None => ReplyLimits::default(),
        Some(small) => ReplyLimits {
            line: small,
            lines: 1 + small % 8,
            text: small,
        },
    };
    let replies = input.same_in_chunks(|chunks| parse(chunks, limits));
    for reply in replies.iter().flatten() {
        assert!(reply.lines().len() <= limits.lines);
        assert!(reply.lines().concat().len() <= limits.text);
        if let Some(status) = reply.status() {
            // RFC 2034 section 4.
            let class = format!("{}.", reply.code() / 100);
            assert!(status.to_string().starts_with(&class), "{reply:?}");
        }
        round_trip(reply);
    }
});

/// The replies up to the first error.
fn parse(chunks: &[&[u8]], limits: ReplyLimits) -> Vec<Result<Reply, ReplyError>> {
    let mut parser = ReplyParser::new(limits);
    let (mut buffer, mut replies) = (BytesMut::new(), Vec::new());
    for chunk in chunks {
        buffer.extend_from_slice(chunk);
        while let Some(reply) = parser.next_reply(&mut buffer) {
            let is_last = reply.is_err();
            replies.push(reply);
            if is_last {
                return replies;
            }
        }
        assert!(buffer.len() <= limits.line + 1);
    }
    replies
}

fn round_trip(reply: &Reply) {
    let mut wire = BytesMut::new();
    encode_reply(reply, &mut wire);
    assert!(wire.is_ascii() && is_crlf_lines(&wire));
    // RFC 5321 section 4.5.3.1.5.
    assert!(lines(&wire).all(|line| line.len() <= 512));
    let limits = ReplyLimits {
        line: 510,
        lines: usize::MAX,
        text: usize::MAX,
    };
    let parsed = parse(&[&wire], limits);
    let [Ok(parsed)] = parsed.as_slice() else {
        panic!("{wire:?} is not one reply: {parsed:?}");
    };
    assert_eq!(parsed.code(), reply.code());
    // Without an enhanced code, text that looks like one is read as one.
    if reply.status().is_some() || parsed.status().is_none() {
        assert_eq!(parsed.status(), reply.status());
        // The encoder folds long lines and replaces characters outside ASCII.
        let text = reply.lines().concat().replace(|c: char| !c.is_ascii(), "?");
        assert_eq!(parsed.lines().concat(), text);
    }
}
