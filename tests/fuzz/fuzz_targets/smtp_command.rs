//! SMTP commands: the line reader, the parser and its encoder, and the server session.
#![no_main]

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use postino_fuzz::{Input, is_crlf_lines, lines};
use postino_smtp::server::{
    Action, AuthOffer, Authentication, Channel, Event, HandOver, Limits, PlaintextAuth, Role,
    Session, Settings, TlsOffer, Verdict,
};
use postino_smtp::{Command, LineError, LineReader};
use postino_types::{QueueId, ShardId};

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    let mut limits = Limits::default();
    if let Some(small) = input.small_limit() {
        limits.line = small;
        limits.recipients = 1 + small % 4;
        limits.data.size = small as u64;
    }
    let read = input.same_in_chunks(|chunks| read_lines(chunks, limits.line));
    for line in read.iter().flatten() {
        assert!(line.len() <= limits.line);
        if let Ok(command) = Command::parse(line) {
            round_trip(command);
        }
    }
    let served = input.same_in_chunks(|chunks| serve(chunks, limits));
    assert!(served.replies.is_ascii() && is_crlf_lines(&served.replies));
    // RFC 5321 section 4.5.3.1.5.
    assert!(lines(&served.replies).all(|line| line.len() <= 512));
    for message in served.messages {
        assert!(is_crlf_lines(&message) && message.len() as u64 <= limits.data.size);
    }
});

/// The lines up to the first bare CR or LF, after which the reader discards its input.
fn read_lines(chunks: &[&[u8]], limit: usize) -> Vec<Result<Bytes, LineError>> {
    let mut reader = LineReader::new(limit);
    let (mut buffer, mut read) = (BytesMut::new(), Vec::new());
    for chunk in chunks {
        buffer.extend_from_slice(chunk);
        while let Some(line) = reader.next_line(&mut buffer) {
            let is_last = !matches!(line, Ok(_) | Err(LineError::TooLong));
            read.push(line);
            if is_last {
                return read;
            }
        }
        assert!(buffer.len() <= limit + 1);
    }
    read
}

fn round_trip(command: Command) {
    let mut wire = BytesMut::new();
    command.encode(&mut wire);
    let line = wire.strip_suffix(b"\r\n").expect("a line end");
    assert_eq!(Command::parse(line), Ok(command), "{wire:?}");
}

#[derive(Debug, Default, PartialEq)]
struct Served {
    replies: Vec<u8>,
    messages: Vec<Vec<u8>>,
}

/// Runs a session that accepts every sender and recipient.
fn serve(chunks: &[&[u8]], limits: Limits) -> Served {
    let settings = Settings {
        hostname: "mx.example.org".into(),
        role: Role::Exchange,
        // STARTTLS discards buffered input, which depends on the chunks by design.
        tls: TlsOffer::Unavailable,
        auth: AuthOffer::Offered,
        plaintext_auth: PlaintextAuth::Allowed,
        limits,
    };
    let mut session = Session::new(Arc::new(settings), Channel::Plain);
    let (mut served, mut message, mut recipients) = (Served::default(), Vec::new(), 0);
    // The empty chunk collects the greeting.
    for chunk in [&b""[..]].iter().chain(chunks) {
        session.receive(chunk);
        while let Some(action) = session.next_action() {
            match action {
                Action::Send(octets) => served.replies.extend_from_slice(&octets),
                Action::Authenticate(_) => {
                    session.handle(Event::Authenticated(Authentication::Accepted));
                }
                Action::CheckSender(_) => {
                    recipients = 0;
                    session.handle(Event::Sender(Verdict::Accept));
                }
                Action::CheckRecipient(ticket, _) => {
                    recipients += 1;
                    session.handle(Event::Recipient(ticket, Verdict::Accept));
                }
                Action::OpenBody => {
                    assert!((1..=limits.recipients).contains(&recipients));
                    message.clear();
                    session.handle(Event::Open(Verdict::Accept));
                }
                Action::BodyChunk(octets) => message.extend_from_slice(&octets),
                Action::BodyEnd(summary) => {
                    assert_eq!(summary.size, message.len() as u64);
                    served.messages.push(std::mem::take(&mut message));
                    let id = QueueId::mint(ShardId::new(1), 0, 0).expect("a valid id");
                    session.handle(Event::HandOver(HandOver::Accepted(id)));
                }
                Action::StartTls => panic!("TLS is not offered"),
                Action::Reset | Action::BodyRefused(_) | Action::Close => {}
            }
        }
    }
    served
}
