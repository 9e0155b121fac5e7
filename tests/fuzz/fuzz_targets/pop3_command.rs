//! POP3 commands: the server session, and dot stuffing.
#![no_main]

use postino_fuzz::{Input, has_bare_lf, lines};
use postino_pop3::{
    AuthenticateError, Command, Maildrop, Message, Plaintext, Server, Settings, Step, Stuffing,
    Tls, Wanted,
};
use postino_types::{Uid, UidValidity};

/// The content of each message in the maildrop.
const MESSAGE: &[u8] = b"Subject: x\r\n\r\n.\r\n..two\nthree\r\n.";

libfuzzer_sys::fuzz_target!(|raw: &[u8]| {
    let Some(input) = Input::new(raw) else { return };
    // STLS discards buffered input, which depends on the chunks by design.
    let mut settings = Settings::new("mx.example.org", Tls::Unavailable, Plaintext::Allowed);
    if let Some(small) = input.small_limit() {
        (settings.max_line, settings.max_response) = (small, 2 * small);
    }
    let served = input.same_in_chunks(|chunks| serve(chunks, &settings));
    assert!(served.output.ends_with(b"\r\n") && !has_bare_lf(&served.output));

    // RFC 1939 section 6: only QUIT deletes, and only messages that DELE marked.
    let commands = lines(input.data).map(|line| Command::parse(without_end(line)));
    let commands: Vec<Command> = commands.flatten().collect();
    for uid in served.deleted {
        let number = uid.get().try_into().expect("a UID is not zero");
        assert!(commands.contains(&Command::Dele(number)) && commands.contains(&Command::Quit));
    }

    let wire = input.same_in_chunks(stuff);
    let mut expected = Vec::new();
    for line in lines(input.data).map(without_end) {
        expected.extend(line.first().filter(|first| **first == b'.'));
        expected.extend_from_slice(line);
        expected.extend_from_slice(b"\r\n");
    }
    expected.extend_from_slice(b".\r\n");
    assert_eq!(wire, expected);
});

fn without_end(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

#[derive(Debug, PartialEq)]
struct Served {
    output: Vec<u8>,
    deleted: Vec<Uid>,
}

/// Runs a session. With an odd line limit, the first login fails. Messages are read in chunks of
/// the size of the first chunk of input.
fn serve(chunks: &[&[u8]], settings: &Settings) -> Served {
    let mut server = Server::new(settings.clone());
    let (mut output, mut deleted) = (Vec::new(), Vec::new());
    let (mut rejects, mut logged_in) = (settings.max_line % 2 == 1, false);
    let chunk_size = chunks.first().map_or(1, |first| first.len().max(1));
    let mut chunks = chunks.iter();
    loop {
        let step = server.step();
        output.append(&mut server.take_output());
        match step {
            Step::Input => match chunks.next() {
                Some(chunk) => server.input(chunk),
                None => break,
            },
            Step::Flush => {}
            Step::Authenticate(_) if std::mem::take(&mut rejects) => {
                server.authenticated(Err(AuthenticateError::Rejected));
            }
            Step::Authenticate(_) => {
                logged_in = true;
                server.authenticated(Ok(()));
            }
            Step::OpenMaildrop => {
                assert!(logged_in);
                server.opened(Ok(maildrop()));
            }
            Step::Read(_) => {
                assert!(logged_in);
                for chunk in MESSAGE.chunks(chunk_size) {
                    if server.chunk(chunk) == Wanted::Enough {
                        break;
                    }
                }
                server.read(Ok(()));
            }
            Step::Commit(uids) => {
                assert!(logged_in && deleted.is_empty());
                deleted = uids;
                server.committed(Ok(()));
            }
            Step::Close => break,
            Step::StartTls | Step::Wait => panic!("unexpected {step:?}"),
        }
    }
    Served { output, deleted }
}

/// Three messages whose UIDs equal their numbers.
fn maildrop() -> Maildrop {
    let messages = (1..=3).map(|uid| Message {
        uid: Uid::new(uid).expect("not zero"),
        size: MESSAGE.len() as u64,
    });
    Maildrop::new(UidValidity::new(1).expect("not zero"), messages)
}

fn stuff(chunks: &[&[u8]]) -> Vec<u8> {
    let (mut stuffing, mut wire) = (Stuffing::default(), Vec::new());
    for chunk in chunks {
        stuffing.feed(chunk, &mut wire);
    }
    stuffing.finish(&mut wire);
    wire
}
