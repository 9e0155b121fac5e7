use proptest::prelude::*;

use super::*;
use crate::decode::TransferDecoder;
use crate::{Limits, Scanner};

fn scan(letter: &[u8]) -> Structure {
    let mut scanner = Scanner::new(Limits::default());
    scanner.feed(letter);
    scanner.finish()
}

fn convert_in(letter: &[u8], chunk: usize) -> Result<Vec<u8>, NotConvertible> {
    let mut survey = Survey::new(&scan(letter));
    letter.chunks(chunk).for_each(|chunk| survey.feed(chunk));
    let mut converter = Converter::new(&survey.finish());
    let mut out = Vec::new();
    for chunk in letter.chunks(chunk) {
        converter.feed(chunk, &mut out)?;
    }
    converter.finish(&mut out);
    Ok(out)
}

/// Text with `~` for each CRLF.
fn convert(letter: &str) -> Option<String> {
    let letter = letter.replace('~', "\r\n");
    let converted = convert_in(letter.as_bytes(), 1000).ok()?;
    assert_eq!(convert_in(letter.as_bytes(), 1), Ok(converted.clone()));
    let text = String::from_utf8(converted).expect("UTF-8");
    Some(text.replace("\r\n", "~"))
}

#[test]
fn letters_become_seven_bit() {
    for (letter, expected) in [
        // Nothing to do.
        ("A: b~~body = ~", "A: b~~body = ~"),
        // Not even MIME.
        (
            "A: b~~é = ~",
            "A: b~MIME-Version: 1.0~Content-Transfer-Encoding: quoted-printable~~\
             =C3=A9 =3D=20~",
        ),
        (
            "Content-Transfer-Encoding:~ 8bit~mime-version: 1.0~Subject: x~ y~~.é",
            "Content-Transfer-Encoding: quoted-printable~mime-version: 1.0~Subject: x~ y~~\
             .=C3=A9",
        ),
        (
            "MIME-Version: 1.0~Content-Type: image/x~CONTENT-transfer-ENCODING : binary~A: b~~é\n",
            "MIME-Version: 1.0~Content-Type: image/x~Content-Transfer-Encoding: base64~A: b~~\
             w6kK~",
        ),
        // Of nested multiparts only what needs it.
        (
            "Content-Type: multipart/mixed; boundary=a~Content-Transfer-Encoding: 8bit~~pre~\
             --a~Content-Type: multipart/alternative; boundary=b~~\
             --b~~plain = ~\
             --b~Content-Type: text/html~Content-Transfer-Encoding: 8bit~~<é>~--b--~~\
             --a~Content-Type: application/x~Content-Transfer-Encoding: base64~~w6k=~\
             --a~Content-Type: application/x~~é~--a--~post~",
            "Content-Type: multipart/mixed; boundary=a~~pre~\
             --a~Content-Type: multipart/alternative; boundary=b~~\
             --b~~plain = ~\
             --b~Content-Type: text/html~Content-Transfer-Encoding: quoted-printable~~<=C3=A9>~\
             --b--~~\
             --a~Content-Type: application/x~Content-Transfer-Encoding: base64~~w6k=~\
             --a~Content-Type: application/x~Content-Transfer-Encoding: base64~~w6k=~~\
             --a--~post~",
        ),
        // Of messages their parts, not they themselves.
        (
            "Content-Type: message/rfc822~Content-Transfer-Encoding: 8bit~~A: é~~é~",
            "Content-Type: message/rfc822~~A: é~MIME-Version: 1.0~\
             Content-Transfer-Encoding: quoted-printable~~=C3=A9~",
        ),
        (
            "Content-Type: multipart/digest; boundary=a~~\
             --a~~Content-Type: multipart/mixed; boundary=b~~--b~~é~--b--~--a--~",
            "Content-Type: multipart/digest; boundary=a~~\
             --a~~Content-Type: multipart/mixed; boundary=b~~\
             --b~Content-Transfer-Encoding: quoted-printable~~=C3=A9~--b--~--a--~",
        ),
        // What is signed stays, beside something that does not.
        (
            "Content-Type: multipart/mixed; boundary=a~~\
             --a~Content-Type: multipart/signed; boundary=b~~--b~~x~--b~~sig~--b--~\
             --a~~é~--a--~",
            "Content-Type: multipart/mixed; boundary=a~~\
             --a~Content-Type: multipart/signed; boundary=b~~--b~~x~--b~~sig~--b--~\
             --a~Content-Transfer-Encoding: quoted-printable~~=C3=A9~--a--~",
        ),
    ] {
        assert_eq!(convert(letter).as_deref(), Some(expected), "{letter}");
    }
}

/// Such letters were returned.
#[test]
fn eight_bit_octets_in_headers_stay() {
    for letter in [
        "Subject: é~~x~",
        "Subject: é",
        "Content-Type: multipart/mixed; boundary=b~Content-Transfer-Encoding: 7bit~A: é~~\
         --b~Content-Description: é~~x~--b~Content-Type: message/rfc822~~Subject: é~~x~--b--~",
        "Content-Type: multipart/signed; boundary=b~~--b~A: é~~x~--b~~sig~--b--~",
    ] {
        assert_eq!(convert(letter).as_deref(), Some(letter));
    }
    assert_eq!(
        convert("Subject: é~Content-Transfer-Encoding: 8bit~~é~").as_deref(),
        Some("Subject: é~Content-Transfer-Encoding: quoted-printable~~=C3=A9~"),
    );
}

#[test]
fn what_must_not_be_touched_makes_a_letter_not_convertible() {
    for letter in [
        "Content-Type: message/delivery-status~~A: é~",
        "Content-Type: multipart/signed; boundary=b~~--b~~é~--b~~sig~--b--~",
        "Content-Type: multipart/signed; boundary=b~~\
         --b~Content-Type: message/rfc822~~~é~--b~~sig~--b--~",
        "Content-Type: message/rfc822~~\
         Content-Type: multipart/signed; boundary=b~~--b~~é~--b~~sig~--b--~",
        "Content-Type: multipart/mixed; boundary=b~~é~--b~~x~--b--~",
        "Content-Type: multipart/mixed; boundary=b~~--b~~x~--b--~é~",
        "Content-Transfer-Encoding: base64~~é~",
        "Content-Transfer-Encoding: quoted-printable~~é~",
    ] {
        assert_eq!(convert(letter), None, "{letter}");
    }
}

#[test]
fn messages_in_messages_are_converted_as_deep_as_the_scanner_looks() {
    let nested = |levels| format!("{}~é~", "Content-Type: message/rfc822~~".repeat(levels));
    assert!(convert(&nested(20)).is_some());
    assert_eq!(convert(&nested(100)), None);
}

#[test]
fn encoded_text_never_becomes_a_delimiter() {
    // Soft line breaks fall before `--b` at some of these lengths.
    let folded = (0..1100).map(|length| ("b", format!("é{}--b\r\nx", "x".repeat(length))));
    for (boundary, text) in folded.chain([("=C3=A9", "--é\r\nx".to_owned())]) {
        let message = format!(
            "Content-Type: multipart/mixed; boundary=\"{boundary}\"\r\n\r\n\
             --{boundary}\r\n\r\n{text}\r\n--{boundary}--\r\n"
        );
        let converted = convert_in(message.as_bytes(), 1000).unwrap();
        let structure = scan(&converted);
        assert_eq!(structure.parts.len(), 2, "{text}");
        let mut decoded = Vec::new();
        let mut decoder = TransferDecoder::new(Encoding::QuotedPrintable);
        decoder.feed(within(structure.parts[1].body, 0, &converted), &mut decoded);
        decoder.finish(&mut decoded);
        assert_eq!(decoded, text.as_bytes());
    }
}

#[test]
fn little_is_kept_of_endless_lines() {
    for octet in *b"\r\n x\xE9" {
        let mut encoder = body::BodyEncoder::new(NewEncoding::QuotedPrintable);
        let mut out = Vec::new();
        for _ in 0..100 {
            encoder.feed(&[octet; 100], &mut out);
        }
        assert!(out.len() > 9_000, "{octet}");
    }
}

proptest! {
    #[test]
    fn content_comes_back(
        content in proptest::collection::vec(prop_oneof![
            Just(" "), Just("="), Just("\r"), Just("\n"), Just("\r\n"), Just("é"), Just("\0"),
            Just("a line that is not a short one; some of these make more than is kept of a line"),
            Just("--b")], 1..60),
        chunk in 1usize..100,
        text: bool,
    ) {
        let (kind, encoding) = match text {
            true => ("text/x", Encoding::QuotedPrintable),
            false => ("image/x", Encoding::Base64),
        };
        let content = [content.concat().as_bytes(), b"\xE9"].concat();
        let mut letter = format!("Content-Type: {kind}\r\n\r\n").into_bytes();
        letter.extend_from_slice(&content);
        let converted = convert_in(&letter, chunk);
        prop_assert_eq!(&converted, &convert_in(&letter, letter.len()));
        let converted = converted.expect("its header is ASCII");
        prop_assert!(converted.is_ascii());
        let structure = scan(&converted);
        let root = structure.root();
        prop_assert_eq!(Encoding::of(&root.fields.encoding), encoding);
        let start = usize::try_from(root.body.start).expect("small");
        let lines = converted[start..].split(|&b| b == b'\n');
        prop_assert!(lines.into_iter().all(|line| line.len() <= 77));
        let mut decoded = Vec::new();
        let mut decoder = TransferDecoder::new(encoding);
        decoder.feed(&converted[start..], &mut decoded);
        decoder.finish(&mut decoded);
        prop_assert_eq!(decoded, content);
    }
}
