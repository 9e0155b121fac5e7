use super::*;
use crate::Refusal;
use crate::xml::{CALDAV, CARDDAV, Element};

const EVENT: &str = "BEGIN:VCALENDAR\nVERSION:2.0\nBEGIN:VEVENT\nUID:a\nDTSTAMP:20260101T000000Z\n\
    DTSTART:20260105T100000Z\nDURATION:PT1H\nRRULE:FREQ=WEEKLY\nSUMMARY:Café\\, tea\n\
    ATTENDEE;PARTSTAT=ACCEPTED:mailto:alice@example.org\nATTENDEE:mailto:bob@example.org\n\
    BEGIN:VALARM\nACTION:DISPLAY\nTRIGGER:-PT15M\nEND:VALARM\nEND:VEVENT\nEND:VCALENDAR\n";
const CARD: &str = "BEGIN:VCARD\nVERSION:3.0\nFN:Café\n\
    item1.EMAIL;TYPE=WORK,PREF:alice@example.org\nEND:VCARD\n";

fn parse(namespace: &str, filter: &str) -> Result<Filter, Refusal> {
    let query = format!("<query xmlns='{namespace}'>{filter}</query>");
    Filter::parse(&Element::parse(query.as_bytes())?)
}

fn on_events(tests: &str) -> Result<Filter, Refusal> {
    let events = node("comp", "VCALENDAR", &node("comp", "VEVENT", tests));
    parse(CALDAV, &format!("<filter>{events}</filter>"))
}

fn node(kind: &str, name: &str, tests: &str) -> String {
    format!("<{kind}-filter name='{name}'>{tests}</{kind}-filter>")
}

fn text(attributes: &str, needle: &str) -> String {
    format!("<text-match {attributes}>{needle}</text-match>")
}

fn range(start: &str, end: &str) -> String {
    format!("<time-range start='20260112T{start}00Z' end='20260112T{end}00Z'/>")
}

#[test]
fn events_match_by_time_text_parameter_and_alarm() {
    let event = Component::parse(EVENT.as_bytes()).unwrap();
    let summary = |attributes, needle| node("prop", "summary", &text(attributes, needle));
    let accepted = node("param", "PARTSTAT", &text("", "accepted"));
    let attendee = |name| node("prop", "ATTENDEE", &(text("", name) + &accepted));
    for (tests, expected) in [
        (range("1059", "1200"), true),
        (range("1100", "1200"), false),
        (node("comp", "VALARM", &range("0945", "0946")), true),
        (node("comp", "VALARM", &range("0946", "1200")), false),
        (node("comp", "VALARM", "<is-not-defined/>"), false),
        (node("prop", "DTSTAMP", &range("0000", "2300")), false),
        (node("prop", "LOCATION", "<is-not-defined/>"), true),
        (summary("", "é, TEA"), true),
        (summary("", "CAFÉ"), false),
        (summary("collation='i;unicode-casemap'", "CAFÉ"), true),
        (summary("collation='i;octet'", "TEA"), false),
        (summary("negate-condition='yes'", "tea"), false),
        (summary("", "tea") + &range("1100", "1200"), false),
        (attendee("alice"), true),
        (attendee("bob"), false),
    ] {
        let filter = on_events(&tests).unwrap();
        assert!(filter.needs_content());
        assert_eq!(filter.matches(&event, &Zone::UTC), expected, "{tests}");
    }
}

#[test]
fn cards_match_by_any_or_all_tests() {
    let card = Component::parse(CARD.as_bytes()).unwrap();
    let name = |attributes, needle| node("prop", "FN", &text(attributes, needle));
    let work = |attributes| {
        node(
            "prop",
            "EMAIL",
            &node("param", "TYPE", &text(attributes, "work")),
        )
    };
    for (test, tests, expected) in [
        ("", name("match-type='equals'", "CAFÉ"), true),
        ("", name("match-type='ends-with'", "caf"), false),
        ("", name("", "x") + &work(""), true),
        ("test='allof'", name("", "x") + &work(""), false),
        ("", work("negate-condition='yes'"), false),
        ("", node("prop", "item1.EMAIL", ""), true),
        ("", node("prop", "item2.EMAIL", ""), false),
    ] {
        let filter = parse(CARDDAV, &format!("<filter {test}>{tests}</filter>")).unwrap();
        assert_eq!(filter.matches(&card, &Zone::UTC), expected, "{tests}");
    }
}

#[test]
fn invalid_filters_name_their_precondition() {
    for (tests, condition) in [
        (range("1200", "1100"), "valid-filter"),
        ("<time-range/>".into(), "valid-filter"),
        (text("", "x"), "valid-filter"),
        (node("prop", "A", "").repeat(200), "valid-filter"),
        (
            node("prop", "A", &text("collation='x'", "")),
            "supported-collation",
        ),
    ] {
        let error = on_events(&tests).unwrap_err().error().unwrap();
        assert!(error.child((CALDAV, condition)).is_some(), "{tests}");
    }
}
