//! Lenient line ends cannot end a message early, here or at the next hop.

use bytes::BytesMut;
use postino_smtp::{DataEvent, DataLimits, DataReceiver, DotStuffer, Syntax};
use proptest::prelude::*;
use proptest::test_runner::Config;

const PIECES: [&str; 10] = [
    "\r\n",
    "\r\n",
    "\r",
    "\n",
    ".",
    ".",
    "\0",
    " ",
    "Received:",
    "QUIT",
];

/// The content, and the input that is left after the end of data.
fn receive(wire: &[u8], chunk: usize, syntax: Syntax) -> (Vec<u8>, Vec<u8>) {
    let mut receiver = DataReceiver::new(DataLimits::default()).with_syntax(syntax);
    let (mut input, mut content, mut size) = (BytesMut::new(), Vec::new(), None);
    for piece in wire.chunks(chunk) {
        input.extend_from_slice(piece);
        while size.is_none() {
            match receiver.receive(&mut input) {
                DataEvent::Chunk(bytes) => content.extend_from_slice(&bytes),
                DataEvent::Fault(fault) => panic!("{fault}"),
                DataEvent::End(result) => size = Some(result.expect("accepted").size),
                DataEvent::Pending => break,
            }
        }
    }
    assert_eq!(size, Some(content.len() as u64));
    (content, input.to_vec())
}

/// The offset after the first CRLF.CRLF; the CRLF of `DATA` counts.
fn standard_end(wire: &str) -> usize {
    let found = format!("\r\n{wire}").find("\r\n.\r\n");
    found.expect("an end of data") + 3
}

/// Whether a server that takes any of CR, LF and CRLF for a line end finds a lone dot.
fn has_lone_dot(wire: &[u8]) -> bool {
    let mut lines = wire.split(|byte| matches!(byte, b'\r' | b'\n'));
    lines.any(|line| line == b".")
}

proptest! {
    #![proptest_config(Config {
        cases: 4096,
        failure_persistence: None,
        ..Config::default()
    })]

    #[test]
    fn only_the_standard_end_ends_a_message_at_both_hops(
        pieces in proptest::collection::vec(proptest::sample::select(&PIECES[..]), 0..24),
        chunk in 1usize..6,
    ) {
        let wire = pieces.concat() + "\r\n.\r\nNOOP\r\n";
        let (content, rest) = receive(wire.as_bytes(), wire.len(), Syntax::Lenient);
        prop_assert_eq!(&rest[..], &wire.as_bytes()[standard_end(&wire)..]);
        let in_chunks = receive(wire.as_bytes(), chunk, Syntax::Lenient);
        prop_assert_eq!(in_chunks, (content.clone(), rest));

        let mut relayed = BytesMut::new();
        let mut stuffer = DotStuffer::new();
        for piece in content.chunks(chunk) {
            stuffer.stuff(piece, &mut relayed);
        }
        stuffer.finish(&mut relayed);
        prop_assert!(!has_lone_dot(&relayed[..relayed.len() - 3]));
        // A strict server refuses bare line ends, so none were stored or sent.
        prop_assert_eq!(receive(&relayed, chunk, Syntax::Strict), (content, Vec::new()));
    }

    /// A DKIM signature stays valid.
    #[test]
    fn standard_data_is_not_changed(
        lines in proptest::collection::vec("(\\.\\.|[a \t\\x00])[.a ]{0,3}|", 0..8),
        chunk in 1usize..6,
    ) {
        let wire = lines.join("\r\n") + "\r\n.\r\n";
        let received = |syntax| receive(wire.as_bytes(), chunk, syntax);
        prop_assert_eq!(received(Syntax::Lenient), received(Syntax::Strict));
    }
}
