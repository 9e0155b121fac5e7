//! IMAP commands: framing with literals and APPEND, the parser and its encoder.
#![no_main]

use postino_fuzz::Input;
use postino_imap::{Command, Event, Limits, LiteralKind, Receiver, Tag};

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    let limits = match input.small_limit() {
        None => Limits::default(),
        Some(small) => Limits {
            // Longer than any tag: the tag of a line that is too long is read from its start.
            line: 128 + small,
            literals: small,
            message: small as u64,
            depth: 1 + small % 8,
            arguments: small,
        },
    };
    let events = input.same_in_chunks(|chunks| receive(chunks, limits));
    for (at, event) in events.iter().enumerate() {
        match event {
            Event::Command(tag, command) => round_trip(tag, command),
            Event::Append(_, _, size) => assert!(size.octets <= limits.message),
            Event::Line(line) => assert!(line.len() < limits.line),
            Event::AppendEnd | Event::AppendBroken(_) => match &events[..at] {
                [.., Event::Append(_, _, size), Event::AppendChunk(message)] => {
                    assert_eq!(message.len() as u64, size.octets);
                }
                [.., Event::Append(_, _, size)] => assert_eq!(size.octets, 0),
                before => panic!("no APPEND is in progress: {before:?}"),
            },
            _ => {}
        }
    }
});

/// The events, with the chunks of a message joined. An APPEND with the tag `no` is refused.
fn receive(chunks: &[&[u8]], limits: Limits) -> Vec<Event> {
    let (mut receiver, mut events) = (Receiver::new(limits), Vec::new());
    for chunk in chunks {
        receiver.feed(chunk);
        while let Some(event) = receiver.next_event() {
            match &event {
                Event::Append(tag, ..) if tag.as_str() == "no" => receiver.refuse_append(),
                Event::Append(..) => receiver.accept_append(),
                Event::Command(_, Command::Idle | Command::Authenticate { initial: None, .. }) => {
                    receiver.expect_line();
                }
                _ => {}
            }
            match (events.last_mut(), event) {
                (Some(Event::AppendChunk(message)), Event::AppendChunk(more)) => {
                    *message = [&message[..], &more[..]].concat().into();
                }
                (_, event) => events.push(event),
            }
        }
        assert!(receiver.input().len() <= limits.line);
    }
    events
}

fn round_trip(tag: &Tag, command: &Command) {
    // The encoder may write a longer form than the client did.
    let limits = Limits {
        depth: 128,
        arguments: 1 << 20,
        ..Limits::default()
    };
    for literals in [LiteralKind::Synchronizing, LiteralKind::NonSynchronizing] {
        let mut wire = Vec::new();
        command.encode(tag, literals, &mut wire);
        let mut events = receive(&[&wire], limits);
        events.retain(|event| *event != Event::Continue);
        let expected = Event::Command(tag.clone(), command.clone());
        assert_eq!(events, [expected], "{}", wire.escape_ascii());
    }
}
