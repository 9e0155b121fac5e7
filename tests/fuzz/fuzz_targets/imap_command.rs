//! IMAP commands: framing with literals and APPEND, the parser and its encoder, and the grammar of
//! all extensions.
#![no_main]

use postino_fuzz::Input;
use postino_imap::request::{AnyRequest, AppendStep, MessageUrl};
use postino_imap::{Command, Event, Limits, LiteralKind, Receiver, Request, Tag};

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
    check_appends(
        &input.same_in_chunks(|chunks| receive_requests(chunks, limits)),
        limits,
    );
});

/// What the grammar of all extensions gives.
#[derive(Debug, PartialEq)]
enum Seen {
    Event(Event<AnyRequest>),
    Step(AppendStep),
}

/// Events and steps, with the chunks of a literal joined. An append with the tag `no` is dropped at its
/// first literal.
fn receive_requests(chunks: &[&[u8]], limits: Limits) -> Vec<Seen> {
    let (mut receiver, mut seen) = (Receiver::new(limits), Vec::new());
    let mut appending: Option<Tag> = None;
    for chunk in chunks {
        receiver.feed(chunk);
        while let Some(next) = match appending {
            Some(_) => receiver.next_append_step().map(Seen::Step),
            None => receiver.next_any_request().map(Seen::Event),
        } {
            match &next {
                Seen::Event(Event::Command(tag, AnyRequest::Base(Request::Append(_)))) => {
                    appending = Some(tag.clone())
                }
                Seen::Event(Event::Command(_, AnyRequest::Base(Request::Idle))) => {
                    receiver.expect_line()
                }
                Seen::Step(AppendStep::Literal(..)) => {
                    appending = appending.filter(|tag| tag.as_str() != "no")
                }
                Seen::Step(AppendStep::End | AppendStep::Broken(_) | AppendStep::TooBig) => {
                    appending = None
                }
                _ => {}
            }
            match (seen.last_mut(), next) {
                (
                    Some(Seen::Step(AppendStep::Chunk(octets))),
                    Seen::Step(AppendStep::Chunk(more)),
                ) => {
                    *octets = [&octets[..], &more[..]].concat().into();
                }
                (_, next) => seen.push(next),
            }
        }
        // `ID` has a limit of its own.
        assert!(receiver.input().len() <= limits.line.max(64 << 10));
    }
    seen
}

/// Content comes only inside a message, and a literal has its announced size.
fn check_appends(seen: &[Seen], limits: Limits) {
    let (mut in_message, mut left) = (false, 0);
    for next in seen {
        let Seen::Step(step) = next else {
            (in_message, left) = (false, 0);
            continue;
        };
        if let AppendStep::Chunk(octets) = step {
            left = u64::checked_sub(left, octets.len() as u64).expect("announced octets");
            continue;
        }
        assert_eq!(left, 0);
        match step {
            AppendStep::Message(_) => assert!(!std::mem::replace(&mut in_message, true)),
            AppendStep::MessageEnd => assert!(std::mem::take(&mut in_message)),
            AppendStep::Literal(size, _) => {
                assert!(in_message && size.octets <= limits.message);
                left = size.octets;
            }
            AppendStep::Url(url) => {
                assert!(in_message);
                // Any text may come as a URL; reading it must not panic.
                let _ = MessageUrl::parse(url);
            }
            AppendStep::End => assert!(!in_message),
            _ => {}
        }
    }
}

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
