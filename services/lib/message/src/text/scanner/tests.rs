use super::*;
use crate::text::passages;
use crate::{Email, Limits, Scanner, keep};

const MESSAGE: &[u8] = b"Subject: Quarterly =?utf-8?q?Caf=C3=A9?=\r\n\
    Content-Type: multipart/mixed; boundary=b\r\n\r\n\
    --b\r\nContent-Type: text/plain; charset=utf-8\r\n\r\nin der Stra\xc3\x9fe one\r\n\
    --b\r\nContent-Type: text/plain\r\n\r\ntwo\r\n--b--\r\n";

fn email() -> Email {
    let mut scanner = Scanner::new(Limits::default());
    scanner.feed(MESSAGE);
    keep(scanner.finish()).email
}

fn field(name: &str) -> Place {
    Place::Field(name.to_owned())
}

/// Searches the message with its passages whole, or in chunks of a size.
fn contains(needle: &Needle, chunk: Option<usize>) -> Option<bool> {
    let email = email();
    let mut scanner = TextScanner::from_iter([(needle, None)]);
    scanner.header(&MESSAGE[..email.header_size as usize]);
    for passage in passages(&email) {
        let Some(chunk) = chunk else {
            scanner.passage(&passage, MESSAGE);
            continue;
        };
        let mut scan = scanner.stream(&passage);
        let range = passage.range.start as usize..passage.range.end as usize;
        MESSAGE[range].chunks(chunk).for_each(|it| scan.feed(it));
        scan.finish();
    }
    scanner.file_name("Plan.PDF");
    scanner.finish();
    scanner.found()[0]
}

#[test]
fn a_needle_is_found_only_in_its_places_and_across_chunks() {
    for (text, places, expected) in [
        ("CAFÉ", vec![field("subject")], true),
        ("café", vec![field("to"), Place::Body], false),
        ("café", vec![Place::Anywhere], true),
        ("", vec![field("Subject")], true),
        ("", vec![field("To")], false),
        ("der STRASSE", vec![field("subject"), Place::Body], true),
        ("strasse", vec![field("subject"), Place::FileName], false),
        ("text/plain", vec![Place::Body], false),
        ("text/plain", vec![Place::Anywhere], true),
        ("onetwo", vec![Place::Body], false),
        ("plan.pdf", vec![Place::FileName], true),
        ("plan.pdf", vec![Place::Body], false),
    ] {
        let needle = Needle::new(text, places);
        for chunk in [None, Some(1), Some(7)] {
            let found = contains(&needle, chunk);
            assert_eq!(found, Some(expected), "{text:?} {chunk:?}");
        }
    }
}

#[test]
fn only_undecided_needles_need_the_message() {
    let email = email();
    let subject = Needle::new("absent", vec![field("subject")]);
    let body = Needle::new("two", vec![Place::Body]);
    let name = Needle::new("plan", vec![Place::FileName]);
    let known = [(&subject, None), (&body, None), (&name, Some(false))];
    let mut scanner = TextScanner::from_iter(known);
    assert!(scanner.wants_header() && !scanner.wants_file_names());

    scanner.header(&MESSAGE[..email.header_size as usize]);
    assert_eq!(scanner.found(), [Some(false), None, Some(false)]);
    assert!(!scanner.wants_header());

    let all = passages(&email);
    for passage in &all {
        assert_eq!(scanner.wants_passage(passage), passage.scope == Scope::Body);
        scanner.passage(passage, MESSAGE);
    }
    assert_eq!(scanner.found(), [Some(false), Some(true), Some(false)]);
    assert!(!all.iter().any(|passage| scanner.wants_passage(passage)));
}

#[test]
fn a_phrase_is_found_across_spacing_and_chunks() {
    let far = format!("project{}falcon", " \r\n".repeat(50));
    for (query, body, expected) in [
        ("project falcon", "the Project\r\nFalcon", true),
        ("project falcon", "project \t falcon", true),
        ("project falcon", "> > project\r\n> > falcon", true),
        ("project falcon", far.as_str(), true),
        ("project  falcon", "project falcon", true),
        ("> x > 5", "a\r\n> x > 5", true),
        ("project falcon", "projectfalcon", false),
        ("project falcon", "project>falcon", false),
        ("project falcon", "project x falcon", false),
    ] {
        let message = format!("Subject: s\r\n\r\n{body}\r\n");
        let mut structure = Scanner::new(Limits::default());
        structure.feed(message.as_bytes());
        let email = keep(structure.finish()).email;
        let passage = passages(&email)[1];
        let octets = &message.as_bytes()[passage.range.start as usize..];
        let needle = Needle::phrase(query, vec![Place::Body]);
        for size in [1, 3, 1000] {
            let mut scanner = TextScanner::from_iter([(&needle, None)]).ignoring_spacing();
            let mut scan = scanner.stream(&passage);
            octets.chunks(size).for_each(|it| scan.feed(it));
            scan.finish();
            assert_eq!(scanner.found()[0].is_some(), expected, "{body:?} {size}");
        }
    }
}
