use super::{at, event, rome};
use crate::{Zone, add_time_zones};

#[test]
fn gaps_and_overlaps_follow_the_rfc_in_named_and_defined_zones() {
    // The name alone would suggest a fixed offset.
    let outlook = "BEGIN:VCALENDAR\nBEGIN:VTIMEZONE\nTZID:(UTC+01:00) Amsterdam\\, Berlino\n\
        BEGIN:STANDARD\nDTSTART:16010101T030000\nTZOFFSETFROM:+0200\nTZOFFSETTO:+0100\n\
        RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=10\nEND:STANDARD\n\
        BEGIN:DAYLIGHT\nDTSTART:16010101T020000\nTZOFFSETFROM:+0100\nTZOFFSETTO:+0200\n\
        RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=3\nEND:DAYLIGHT\nEND:VTIMEZONE\nEND:VCALENDAR";
    let names = [
        "Europe/Rome",
        "W. Europe Standard Time",
        "/mozilla.org/20070129_1/Europe/Rome",
    ];
    for zone in names
        .map(Zone::named)
        .into_iter()
        .chain([Zone::from_calendar(outlook)])
    {
        for (local, utc) in [
            ("20270328T023000", "20270328T0130"),
            ("20270328T030000", "20270328T01"),
            ("20271031T023000", "20271031T0030"),
            ("20271031T030000", "20271031T02"),
            ("21500701T120000", "21500701T10"),
        ] {
            assert_eq!(
                zone.as_ref().unwrap().instant(rome(local).local()),
                at(utc),
                "{local}"
            );
        }
    }
}

#[test]
fn a_generated_definition_agrees_with_the_database() {
    let names = "America/New_York America/Sao_Paulo Asia/Jerusalem Asia/Kolkata Africa/Cairo Africa/Casablanca Australia/Lord_Howe";
    for name in names.split(' ') {
        let mut calendar = event(&format!("DTSTART;TZID={name}:20050101T000000"));
        add_time_zones(&mut calendar);
        let defined = Zone::from_calendar(&calendar.to_string().replace(name, "Custom")).unwrap();
        let known = Zone::named(name).unwrap();
        assert_eq!(defined.name(), None);
        for instant in (at("2005")..at("2060")).step_by(61 * 3600) {
            assert_eq!(defined.local(instant), known.local(instant), "{name}");
        }
    }
}

#[test]
fn a_regular_zone_gets_the_two_rules_that_outlook_expects() {
    let mut calendar = event("DTSTART;TZID=America/New_York:20270101T000000");
    add_time_zones(&mut calendar);
    add_time_zones(&mut calendar);
    let observances = calendar
        .children("VTIMEZONE")
        .flat_map(|zone| &zone.components);
    let rules = Vec::from_iter(observances.map(|observance| observance.value("RRULE").unwrap()));
    assert_eq!(
        rules,
        [
            "FREQ=YEARLY;BYMONTH=3;BYDAY=2SU",
            "FREQ=YEARLY;BYMONTH=11;BYDAY=1SU"
        ]
    );
}
