//! `mail-parser` reads the results.

use std::borrow::Cow;

use mail_parser::{Message, MessageParser};
use proptest::prelude::*;

use super::append::encode;
use super::text_part::MAX_TAIL;
use super::*;
use crate::decode::Encoding;
use crate::{ByteRange, Segment};

const TOP: &str = "Received: by mx\r\nSubject: s\r\n";
const FILE: &str = "Content-Type: text/plain\r\n\
    Content-Disposition: attachment; filename=a.txt\r\n\r\nfile";

fn footer(text: &str) -> Footer {
    Footer {
        text: text.into(),
        ..Footer::default()
    }
}

/// The new message, after checking what the store requires of its segments.
fn joined(segments: &[Segment], message: &[u8]) -> Vec<u8> {
    assert!(matches!(&segments[0], Segment::Literal(first) if !first.is_empty()));
    let (mut end, mut literals) = (0, 0);
    for segment in segments {
        match segment {
            Segment::Literal(literal) => literals += literal.len(),
            Segment::Range(range) => {
                assert!(end <= range.start && !range.is_empty());
                end = range.end;
            }
        }
    }
    assert!(end <= message.len() as u64 && literals < 1 << 20);
    assemble(segments, message)
}

fn rewritten(message: &[u8], footer: &Footer, chunk: usize) -> Option<Vec<u8>> {
    let mut scanner = scanner();
    scanner.feed(message);
    let structure = scanner.finish();
    let mut rewriter = Rewriter::new(&structure);
    for range in rewriter.wanted() {
        let offsets = (range.start..).step_by(chunk);
        for (offset, bytes) in offsets.zip(patch::clip(message, range).chunks(chunk)) {
            rewriter.feed(offset, bytes);
        }
    }
    let footers = std::slice::from_ref(footer);
    let segments = rewriter.finish(&HeaderEdits::default(), footers, "Q1")?;
    Some(joined(&segments, message))
}

fn with_footer(entity: &str, text: &str) -> Option<String> {
    let new = rewritten(format!("{TOP}{entity}").as_bytes(), &footer(text), 7)?;
    Some(String::from_utf8(new).unwrap().replacen(TOP, "", 1))
}

fn parse(message: &[u8]) -> Message<'_> {
    MessageParser::default().parse(message).unwrap()
}

/// The decoded text of each text part, with LF, and without line ends at its end.
fn texts(message: &[u8]) -> Vec<String> {
    let message = parse(message);
    let texts = message.root().parts().filter(|part| part.is_text());
    let texts = texts.filter_map(|part| part.text());
    let normal = |text: Cow<str>| text.replace('\r', "").trim_end().to_owned();
    texts.map(normal).collect()
}

fn leaf(kind: &str, encoding: &str, content: &[u8]) -> Vec<u8> {
    let header = format!("Content-Type: {kind}\r\nContent-Transfer-Encoding: {encoding}\r\n\r\n");
    let content = match Encoding::of(encoding) {
        Encoding::Identity => content.to_vec(),
        other => encode(other, content),
    };
    [header.into_bytes(), content].concat()
}

fn multipart(subtype: &str, parts: &[&[u8]]) -> Vec<u8> {
    let header = format!("Content-Type: multipart/{subtype}; boundary={subtype}\r\n\r\n");
    let mut all = header.into_bytes();
    for part in parts {
        all.extend([format!("--{subtype}\r\n").as_bytes(), *part, b"\r\n"].concat());
    }
    all.extend(format!("--{subtype}--\r\n").into_bytes());
    all
}

fn message(entity: &[u8]) -> Vec<u8> {
    [TOP.as_bytes(), entity].concat()
}

fn edited(header: &str, edits: &HeaderEdits) -> String {
    let segments = edits.apply(header.as_bytes(), header.len() as u64);
    let new = segments.map(|segments| joined(&segments, header.as_bytes()));
    new.map_or(header.to_owned(), |new| String::from_utf8(new).unwrap())
}

fn tags(tags: &[&str]) -> HeaderEdits {
    HeaderEdits {
        tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
        ..HeaderEdits::default()
    }
}

#[test]
fn a_subject_gets_each_tag_once() {
    let hidden = format!("Subject: {} [X]\r\n", "a:".repeat(20));
    let hidden_tagged = hidden.replace("Subject: ", "Subject: [X] ");
    for (old, new) in [
        ("A: b\r\nSubject: s\r\n", "A: b\r\nSubject: [X] s\r\n"),
        ("A: b\r\n", "Subject: [X]\r\nA: b\r\n"),
        ("subject :\r\n", "Subject: [X]\r\n"),
        ("Subject:\r\n s\r\n t\r\n", "Subject: [X] s\r\n t\r\n"),
        (
            "Subject: a\r\nSubject: b\r\n",
            "Subject: [X] a\r\nSubject: [X] b\r\n",
        ),
        ("Subject: AW: Re: [X] s\r\n", "Subject: AW: Re: [X] s\r\n"),
        (
            "Subject: =?utf-8?q?Re:_[X]_s?=\r\n",
            "Subject: =?utf-8?q?Re:_[X]_s?=\r\n",
        ),
        ("Subject: pay [X]\r\n", "Subject: [X] pay [X]\r\n"),
        (hidden.as_str(), hidden_tagged.as_str()),
    ] {
        assert_eq!(edited(old, &tags(&["[X]", "[X]"])), new);
    }
    let two = tags(&["EXT", "SPAM"]);
    let once = edited("Subject: EXTRA\r\n", &two);
    assert_eq!(once, "Subject: EXT SPAM EXTRA\r\n");
    assert_eq!(edited(&once, &two), once);
}

#[test]
fn a_tag_in_any_script_stays_apart_from_the_subject() {
    for (subject, text) in [("plain", "plain"), ("=?iso-8859-1?q?caf=E9?=", "café")] {
        let old = format!("Subject: {subject}\r\n\r\n");
        let new = edited(&old, &tags(&["[外部]"]));
        assert!(new.is_ascii());
        let expected = format!("[外部] {text}");
        assert_eq!(parse(new.as_bytes()).subject(), Some(expected.as_str()));
    }
}

#[test]
fn a_set_field_replaces_all_of_its_name_and_injects_nothing() {
    let field = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let edits = HeaderEdits {
        set: vec![
            field("X-A", "first"),
            field("x-a", "1\r\nBcc: x"),
            field("Content-Type", "text/html"),
            field("B: c\r\nD", "e"),
        ],
        added: vec![field("X-B", "2")],
        ..HeaderEdits::default()
    };
    for count in [1, 1000] {
        let old = "X-A : 0\r\n 0\r\nX-B: 0\r\n".repeat(count) + "\r\n";
        let new = format!(
            "X-B: 2\r\nx-a: 1 Bcc: x\r\n{}\r\n",
            "X-B: 0\r\n".repeat(count)
        );
        assert_eq!(edited(&old, &edits), new);
        let segments = edits.apply(old.as_bytes(), old.len() as u64).unwrap();
        assert!(segments.len() <= 2);
    }
}

#[test]
fn a_footer_follows_the_text_whatever_its_end() {
    for (old, new) in [
        ("\r\nhi\r\n", "\r\nhi\r\n\r\nbye\r\n"),
        ("\r\nhi", "\r\nhi\r\n\r\nbye\r\n"),
        ("\r\n", "\r\nbye\r\n"),
        ("", "\r\nbye\r\n"),
        ("Content-Length: 4\r\n\r\nhi\r\n", "\r\nhi\r\n\r\nbye\r\n"),
        (
            "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n--b--\r\n",
            "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nbye\r\n\r\n--b--\r\n",
        ),
        (
            "Content-Type: text/html\r\n\r\n<p>hi</BODY></html>\r\n",
            "Content-Type: text/html\r\n\r\n<p>hi\r\n<div><br>\r\nbye<br>\r\n</div>\r\n\
             </BODY></html>\r\n",
        ),
    ] {
        assert_eq!(with_footer(old, "bye").as_deref(), Some(new));
        assert_eq!(with_footer(new, "bye"), None);
    }
    let flowed = "Content-Type: text/plain; format=Flowed\r\n\r\nhi\r\n";
    let new = with_footer(flowed, "-- \nnot flowed \n> no quote").unwrap();
    assert!(new.ends_with("hi\r\n\r\n-- \r\nnot flowed\r\n > no quote\r\n"));
    let relabelled = with_footer(flowed, "é").unwrap();
    assert!(relabelled.contains("charset=utf-8;\r\n format=Flowed\r\n"));
}

#[test]
fn signed_encrypted_and_calendar_content_is_left_alone() {
    let text = leaf("text/plain", "7bit", b"hi");
    let calendar = leaf("text/calendar", "7bit", b"BEGIN:VCALENDAR");
    let signed = multipart("signed", &[&text, FILE.as_bytes()]);
    let armor = b"-----BEGIN PGP MESSAGE-----\r\n\r\nabc\r\n-----END PGP MESSAGE-----\r\n";
    let html = leaf("text/html", "7bit", b"hi");
    for entity in [
        multipart("mixed", &[&signed, FILE.as_bytes()]),
        multipart("encrypted", &[&text]),
        leaf("application/pkcs7-mime; name=smime.p7m", "base64", b"x"),
        multipart(
            "alternative",
            &[&leaf("text/plain", "base64", armor), &html],
        ),
        calendar.clone(),
        signed,
    ] {
        assert_eq!(rewritten(&message(&entity), &footer("bye"), 99), None);
    }
    let invitation = message(&multipart("alternative", &[&text, &calendar]));
    let new = rewritten(&invitation, &footer("bye"), 99).unwrap();
    assert_eq!(texts(&new), ["hi\n\nbye", "BEGIN:VCALENDAR"]);
    assert!(with_footer("\r\n> -----END PGP SIGNATURE-----\r\n", "bye").is_some());
}

#[test]
fn a_footer_follows_the_last_inline_text() {
    let [first, last] = [b"one", b"two"].map(|text| leaf("text/plain", "7bit", text));
    let picture = leaf("image/png; name=a.png", "base64", b"png");
    let old = multipart("mixed", &[&first, &picture, &last, FILE.as_bytes()]);
    let new = rewritten(&message(&old), &footer("bye"), 99).unwrap();
    assert_eq!(texts(&new), ["one", "two\n\nbye", "file"]);
    assert_eq!(rewritten(&new, &footer("bye"), 99), None);
}

#[test]
fn a_message_without_text_gets_a_text_part() {
    for entity in [FILE.into(), multipart("mixed", &[FILE.as_bytes()])] {
        let new = rewritten(&message(&entity), &footer("é"), 99).unwrap();
        assert_eq!(texts(&new), ["é", "file"]);
        let parsed = parse(&new);
        assert_eq!(parsed.part(2).unwrap().attachment_name(), Some("a.txt"));
    }
}

#[test]
fn a_charset_that_lacks_the_footer_becomes_utf_8() {
    let cases: [(&str, &[u8], &str); 4] = [
        ("us-ascii", b"hi", "hi"),
        ("us-ascii", "é".as_bytes(), "é"),
        ("iso-8859-1", b"caf\xe9", "café"),
        ("iso-2022-jp", b"\x1b$BF|K\\\x1b(B", "日本"),
    ];
    for (charset, content, text) in cases {
        let old = leaf(&format!("text/plain; charset={charset}"), "7bit", content);
        let new = rewritten(&message(&old), &footer("5 €"), 3).unwrap();
        assert_eq!(texts(&new), [format!("{text}\n\n5 €")]);
        assert!(new.is_ascii() && parse(&new).headers().contains("MIME-Version"));
    }
    let unknown = message(&leaf("text/plain; charset=x-own", "7bit", b"hi"));
    let new = rewritten(&unknown, &footer("é"), 3).unwrap();
    assert_eq!(texts(&new), ["hi", "é"]);
}

#[test]
fn a_large_part_is_not_copied() {
    let count = MAX_TAIL as usize;
    let (content, text) = (
        b"caf\xe9 au lait\r\n".repeat(count),
        "café au lait\n".repeat(count),
    );
    for encoding in ["8bit", "quoted-printable", "base64"] {
        let part = leaf("text/plain; charset=iso-8859-1", encoding, &content);
        let old = message(&multipart("mixed", &[&part, FILE.as_bytes()]));
        let new = rewritten(&old, &footer("bye"), 60_001).unwrap();
        assert!(texts(&new) == [format!("{text}\nbye"), "file".to_owned()]);
        let new = rewritten(&old, &footer("€"), 60_001).unwrap();
        assert!(texts(&new) == [text.trim_end(), "€", "file"]);
    }
}

#[test]
fn a_missing_name_comes_from_the_from_field() {
    let old = message(b"From: =?utf-8?q?Zo=C3=AB?= <z@a>\r\n\r\nhi\r\n");
    for (name, expected) in [("", "hi\n\nZoë"), ("Ann", "hi\n\nAnn")] {
        let footer = Footer {
            name: name.into(),
            ..footer("{name}")
        };
        assert_eq!(texts(&rewritten(&old, &footer, 99).unwrap()), [expected]);
    }
}

#[test]
fn a_name_stays_text() {
    let footer = Footer {
        text: "{name} {address}".into(),
        html: "<b title=\"{address}\">{name}</b>".into(),
        name: "--alternative\r\n<i>é{address}\u{202e}".into(),
        address: "\"a\"@b".into(),
    };
    let parts = ["text/plain", "text/html"].map(|kind| leaf(kind, "7bit", b"hi"));
    let old = message(&multipart("alternative", &[&parts[0], &parts[1]]));
    assert_eq!(
        texts(&rewritten(&old, &footer, 99).unwrap()),
        [
            "hi\n\n--alternative  <i>é{address} \"a\"@b",
            "hi\n<div><br>\n<b title=\"&quot;a&quot;@b\">\
             --alternative  &lt;i&gt;&#233;{address}</b>\n</div>"
        ]
    );
}

#[test]
fn a_report_has_the_envelope_and_the_unchanged_original() {
    let header = "To: Team <TEAM@a>\r\nCc: c@a\r\nSubject: =?utf-8?q?=C3=A9=0ATo:_x?=\r\n\
        Message-ID: <1@b>\r\n\r\n";
    let original = format!("{header}text\r\n");
    let recipient = |address: &str, original: &str, is_forwarded| ReportRecipient {
        address: address.into(),
        original: original.into(),
        is_forwarded,
    };
    let report = Report {
        from: "postmaster@a".into(),
        to: "archive@far".into(),
        unique: "Q2".into(),
        host: "a".into(),
        recipients: vec![
            recipient("m@a", "team@a", false),
            recipient("home@far", "c@a", true),
            recipient("secret@a", "", false),
            recipient("c@a", "c@in.a", false),
        ],
        ..Report::default()
    };
    let segments = report.around(header.as_bytes(), original.len() as u64);
    let whole = ByteRange::new(0, original.len() as u64);
    assert_eq!(segments[1], Segment::Range(whole));
    let new = joined(&segments, original.as_bytes());
    assert_eq!(
        texts(&new),
        [
            "Sender: <>\nSubject: é To: x\nMessage-Id: <1@b>\nTo: m@a, Expanded: team@a\n\
          Cc: home@far, Forwarded: c@a\nBcc: secret@a\nCc: c@a, Expanded: c@in.a"
        ]
    );
    let parsed = parse(&new);
    assert_eq!(parsed.subject(), Some("é To: x"));
    let enclosed = parsed.part(2).unwrap().nested().unwrap();
    assert_eq!(enclosed.message_id(), Some("1@b"));
}

fn encodings() -> impl Strategy<Value = &'static str> {
    prop::sample::select(vec!["8bit", "quoted-printable", "base64"])
}

proptest! {
    #[test]
    fn both_alternatives_get_the_footer_and_nothing_else_changes(
        text in "([a-zé=]{1,120}\r\n){0,4}[a-zé]{1,9}(\r\n)?",
        line in "(--mixed|--related)?[A-Z€=]{1,1100}",
        (first, second) in (encodings(), encodings()),
        (is_latin, is_nested, chunk) in (any::<bool>(), any::<bool>(), 1..300_usize),
    ) {
        let part = |kind: &str, encoding: &str, text: &str| match is_latin {
            true => {
                let bytes: Vec<u8> = text.chars().map(|c| c as u8).collect();
                leaf(&format!("{kind}; charset=iso-8859-1"), encoding, &bytes)
            }
            false => leaf(&format!("{kind}; charset=utf-8"), encoding, text.as_bytes()),
        };
        let plain = part("text/plain", first, &text);
        let mut html = part("text/html", second, "<body>é</body></html>");
        if is_nested {
            html = multipart("related", &[&html, &leaf("image/png", "base64", b"png")]);
        }
        let alternative = multipart("alternative", &[&plain, &html]);
        let old = message(&multipart("mixed", &[&alternative, FILE.as_bytes()]));
        let new = rewritten(&old, &footer(&line), chunk).unwrap();
        let escaped = line.replace('€', "&#8364;");
        let expected = [
            format!("{}\n\n{line}", text.replace('\r', "").trim_end()),
            format!("<body>é\n<div><br>\n{escaped}<br>\n</div>\n</body></html>"),
            "file".to_owned(),
        ];
        prop_assert_eq!(texts(&new), expected);
        prop_assert_eq!(parse(&new).parts().count(), parse(&old).parts().count());
        prop_assert!(new.split(|byte| *byte == b'\n').all(|it| it.len() <= 999));
        prop_assert!(new.is_ascii() || !old.is_ascii());
        prop_assert_eq!(rewritten(&new, &footer(&line), chunk), None);
    }

    #[test]
    fn a_broken_message_gives_valid_segments_in_any_chunks(
        pieces in prop::collection::vec(prop::sample::select(vec![
            "\r\n", "\n", "--b", "--b\r\n", "--b--\r\n", "text", "é", "=", "</body>",
            "Content-Type: multipart/alternative; boundary=b\r\n",
            "Content-Type: multipart/mixed; boundary=b\r\n\r\n",
            "Content-Type: text/html; charset=utf-16\r\n",
            "Content-Type: image/png",
            "Content-Transfer-Encoding: base64\r\n",
            "Content-Transfer-Encoding: quoted-printable\r\n",
            "Content-Length: 1",
        ]), 0..16),
    ) {
        let (old, footer) = (message(pieces.concat().as_bytes()), footer("é"));
        prop_assert_eq!(rewritten(&old, &footer, 1), rewritten(&old, &footer, 999));
    }
}
