use super::*;

const CONTINUE: Result<Option<Event>, Error> = Ok(Some(Event::Decision(Decision::Continue)));

fn receive(session: &mut Session, code: u8, data: &[u8]) -> Result<Option<Event>, Error> {
    packet(code, session.input(), |out| out.put_slice(data));
    session.poll()
}

fn offer(version: u32, protocol: u32) -> Vec<u8> {
    [version, 0, protocol].map(u32::to_be_bytes).concat()
}

fn negotiated(protocol: u32) -> Session {
    let mut session = Session::new();
    assert_eq!(
        session.output(),
        &b"\0\0\0\x0dO\0\0\0\x06\0\0\x01\xff\0\x1f\xff\xff"[..]
    );
    assert_eq!(receive(&mut session, b'O', &offer(6, protocol)), CONTINUE);
    session
}

const FOLDED: Step<'_> = Step::Header {
    name: b"A",
    value: b" 1\r\n 2",
};

#[test]
fn steps_have_these_bytes() {
    let connect = Step::Connect {
        name: "h",
        address: "[::ffff:192.0.2.1]:258".parse().expect("an address"),
    };
    let mut session = negotiated(0);
    for (step, bytes) in [
        (connect, &b"\0\0\0\x10Ch\x004\x01\x02192.0.2.1\0"[..]),
        (Step::Helo("a\0b"), b"\0\0\0\x05Ha b\0"),
        (Step::Mail(""), b"\0\0\0\x04M<>\0"),
        (Step::Rcpt("a@b"), b"\0\0\0\x07R<a@b>\0"),
        (Step::Data, b"\0\0\0\x01T"),
        (FOLDED, b"\0\0\0\x08LA\x001\n 2\0"),
        (Step::EndOfHeader, b"\0\0\0\x01N"),
        (Step::Body(b"x\r\n"), b"\0\0\0\x04Bx\r\n"),
        (Step::EndOfMessage, b"\0\0\0\x01E"),
    ] {
        session.send(step, &[]);
        assert_eq!(session.output(), bytes, "{step:?}");
        assert!(session.is_waiting());
        assert_eq!(receive(&mut session, b'c', b""), CONTINUE);
    }
    assert!(session.is_done());
}

#[test]
fn negotiated_options_leave_out_steps_and_replies() {
    let mut session =
        negotiated(options::NO_MAIL | options::SILENT_HEADERS | options::LEADING_SPACE);
    session.send(Step::Mail("a@b"), &[("i", "1")]);
    assert_eq!(session.output(), &b"\0\0\0\x06DMi\x001\0"[..]);
    session.send(FOLDED, &[]);
    assert_eq!(session.output(), &b"\0\0\0\x09LA\0 1\n 2\0"[..]);
    assert!(!session.is_waiting());
}

#[test]
fn skip_ends_the_body_but_not_the_message() {
    let mut session = negotiated(0);
    session.send(Step::Body(b"1"), &[]);
    assert_eq!(receive(&mut session, b'p', b""), Ok(None));
    assert_eq!(receive(&mut session, b's', b""), CONTINUE);
    session.output();
    session.send(Step::Body(b"2"), &[]);
    session.send(Step::EndOfMessage, &[]);
    assert_eq!(session.output(), &b"\0\0\0\x01E"[..]);
}

#[test]
fn a_refusal_ends_the_session_except_for_a_recipient() {
    for (step, code, is_done) in [
        (Step::Rcpt("a@b"), b'r', false),
        (Step::Rcpt("a@b"), b'a', true),
        (Step::Mail("a@b"), b't', true),
        (Step::Data, b'd', true),
    ] {
        let mut session = negotiated(0);
        session.send(step, &[]);
        receive(&mut session, code, b"").expect("valid");
        assert_eq!(session.is_done(), is_done, "{step:?}");
    }
}

#[test]
fn a_long_header_field_fits_a_packet_of_libmilter() {
    let (mut session, value) = (negotiated(0), vec![b'x'; 1 << 20]);
    session.send(
        Step::Header {
            name: b"A",
            value: &value,
        },
        &[],
    );
    assert_eq!(session.output().len(), 4 + 1 + 2 + 60_001);
}

#[test]
fn a_change_of_the_envelope_fails_only_a_message_that_would_pass() {
    let discarded = Ok(Some(Event::Decision(Decision::Discard)));
    for (code, expected) in [(b'c', Err(Error::EnvelopeChange)), (b'd', discarded)] {
        let mut session = negotiated(0);
        session.send(Step::EndOfMessage, &[]);
        assert_eq!(receive(&mut session, b'-', b"<a@b>\0"), Ok(None));
        assert_eq!(receive(&mut session, code, b""), expected);
    }
}

#[test]
fn protocol_violations_are_errors() {
    let first = |code, data: &[u8]| receive(&mut Session::new(), code, data);
    assert_eq!(first(b'O', &offer(7, 0)), Err(Error::Version(7)));
    assert_eq!(
        first(b'O', &offer(6, 1 << 28)),
        Err(Error::Options(1 << 28))
    );
    assert_eq!(first(b'O', b"\0\0\0\x06"), Err(Error::Malformed('O')));
    assert_eq!(first(b'c', b""), Err(Error::Unexpected('c')));
    let mut session = negotiated(0);
    session.send(Step::Data, &[]);
    assert_eq!(
        receive(&mut session, b'b', b"x"),
        Err(Error::Unexpected('b'))
    );
    assert_eq!(
        receive(&mut session, b'-', b"<a@b>\0"),
        Err(Error::EnvelopeChange)
    );
    // The greeting of a server that is not a milter.
    session.input().put_slice(b"220 ");
    assert_eq!(session.poll(), Err(Error::Length(0x3232_3020)));
}

#[test]
fn random_packets_give_the_same_result_however_they_are_split() {
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..5_000 {
        let mut pick = |from: &[u8]| from[random.usize(..from.len())];
        let length = pick(&[0, 1, 3, 6, 12]);
        let data: Vec<u8> = (0..length).map(|_| pick(b"\0\0A55 \r\n:\xff")).collect();
        let mut bytes = BytesMut::new();
        packet(pick(b"himyObcp?"), &mut bytes, |out| out.put_slice(&data));
        let [whole, split] = [bytes.len(), 1].map(|size| {
            let mut session = negotiated(0);
            session.send(Step::EndOfMessage, &[]);
            let results = bytes.chunks(size).map(|chunk| {
                session.input().put_slice(chunk);
                session.poll()
            });
            results
                .filter(|result| *result != Ok(None))
                .collect::<Vec<_>>()
        });
        assert_eq!(whole, split, "{bytes:?}");
    }
}
