use super::{event, rome, starts};
use crate::edit::{self, Edit, Reach};
use crate::{Component, Period, Property, Zone, exclude, instance, occurrences, truncate};

/// Its first occurrence is on Monday, 4 January, at 08:00 UTC.
fn series(lines: &str) -> Component {
    event(&format!(
        "DTSTART@20270104T090000 DTEND@20270104T100000 {lines}"
    ))
}

fn moving(start: &str, end: &str) -> Edit {
    Edit {
        times: Some((rome(start), rome(end))),
        ..Edit::default()
    }
}

#[test]
fn a_moved_series_takes_its_rule_and_exceptions_along() {
    let (later, first) = (
        moving("20270110T110000", "20270110T120000"),
        rome("20270104T090000"),
    );
    for (lines, edit, expected) in [
        ("RRULE:FREQ=WEEKLY;INTERVAL=2;BYDAY=MO,TU;COUNT=4", &later, "0110T1000 0111T1000 0124T1000 0125T1000"),
        ("RRULE:FREQ=MONTHLY;BYDAY=1MO;UNTIL=20270302T000000Z EXDATE@20270201T090000", &later, "0110T1000 0314T1000"),
        ("RRULE:FREQ=YEARLY;BYMONTH=1;BYMONTHDAY=4;COUNT=2", &later, "0110T1000 0110T1000"),
        (
            "RRULE:FREQ=DAILY;COUNT=3 | RECURRENCE-ID@20270105T090000 DTSTART@20270105T090000 DURATION:PT1H SUMMARY:a
             | RECURRENCE-ID@20270106T090000 DTSTART@20270201T090000 SUMMARY:b",
            &later,
            "0110T1000 0111T1000a 0201T0800b",
        ),
        ("RRULE:FREQ=DAILY;UNTIL=20270107T075959Z EXDATE@20270105T090000", &moving("20270104", "20270105"), "0104T0000 0106T0000"),
        ("", &later, "0110T1000"),
    ] {
        let mut calendar = series(lines);
        edit.apply(&mut calendar, Some(&first), Reach::All, 0).unwrap();
        assert_eq!(starts(&calendar), expected, "{lines}");
    }
    let mut irregular = series("RRULE:FREQ=MONTHLY;BYMONTHDAY=4,28");
    assert!(
        later
            .apply(&mut irregular, Some(&first), Reach::All, 0)
            .is_err()
    );
}

#[test]
fn splitting_and_removing_leave_the_other_occurrences_alone() {
    for lines in [
        "RRULE:FREQ=WEEKLY;INTERVAL=3;BYDAY=MO,FR;COUNT=12 EXDATE@20270104T090000,20270129T090000",
        "RRULE:FREQ=MONTHLY;UNTIL=20270501T000000Z RDATE@20270101T120000,20270210T120000,20270801T120000",
        "RRULE:FREQ=DAILY;COUNT=6 | RECURRENCE-ID;RANGE=THISANDFUTURE@20270105T090000 DTSTART@20270105T110000 SUMMARY:a
         | RECURRENCE-ID@20270107T090000 DTSTART@20270107T150000 SUMMARY:b",
    ] {
        let whole = series(lines);
        let all = starts(&whole);
        let all = Vec::from_iter(all.split(' '));
        for (index, found) in occurrences(&whole, Period::ALL, &Zone::UTC).unwrap().iter().enumerate() {
            let id = found.recurrence_id.as_ref().unwrap();
            assert_eq!(edit::has_earlier(&whole, id), Ok(index > 0));
            let (mut head, mut rest) = (whole.clone(), whole.clone());
            let tail = edit::split_off(&mut head, id, "new").unwrap();
            assert_eq!((starts(&head), starts(&tail)), (all[..index].join(" "), all[index..].join(" ")));
            Edit::default().apply(&mut rest, Some(id), Reach::This, 0).unwrap();
            assert_eq!(starts(&rest), all.join(" "));
            exclude(&mut rest, id);
            assert_eq!(starts(&rest), [&all[..index], &all[index + 1..]].concat().join(" "));
            assert_eq!(instance(&rest, id), Ok(None));
        }
    }
}

#[test]
fn a_rule_ends_on_a_day_in_the_events_zone() {
    let mut calendar = series(
        "RRULE:FREQ=DAILY | RECURRENCE-ID@20270105T090000 SUMMARY:a | RECURRENCE-ID@20270111T090000 SUMMARY:b",
    );
    truncate(&mut calendar, &rome("20270201T090000")).unwrap();
    assert_eq!(edit::rule(&calendar).unwrap(), "FREQ=DAILY;UNTIL=20270131");
    let mut edit = Edit {
        rule: Some(Some("FREQ=WEEKLY;UNTIL=20270118".into())),
        ..Edit::default()
    };
    edit.apply(&mut calendar, None, Reach::All, 0).unwrap();
    assert_eq!(
        calendar.master().unwrap().value("RRULE"),
        Some("FREQ=WEEKLY;UNTIL=20270118T225959Z")
    );
    assert_eq!(starts(&calendar), "0104T0800 0111T0800b 0118T0800");
    edit.rule = Some(None);
    edit.apply(&mut calendar, Some(&rome("20270118T090000")), Reach::All, 0)
        .unwrap();
    assert_eq!(starts(&calendar), "0118T0800");
}

#[test]
fn an_edit_keeps_what_it_does_not_name() {
    let mut calendar = series(
        "RRULE:FREQ=DAILY;COUNT=2 SUMMARY:a X-A;B=c:d BEGIN:VALARM ACTION:EMAIL TRIGGER:-PT5M END:VALARM
         | RECURRENCE-ID@20270105T090000 SUMMARY:own",
    );
    let party = |role, name| Property::new(role, format!("mailto:{name}@example.org"));
    let invited = ["bob", "left"].map(|name| party("ATTENDEE", name).with("PARTSTAT", "ACCEPTED"));
    calendar.components[0].properties.extend(invited);
    let mut edit = Edit::default();
    edit.fields.properties.push(Property::new("SUMMARY", "b"));
    edit.fields.reminders = Some([10].into());
    edit.fields.attendees = Some((
        party("ORGANIZER", "alice"),
        vec![party("ATTENDEE", "bob"), party("ATTENDEE", "new")],
    ));
    edit.apply(&mut calendar, None, Reach::All, 0).unwrap();
    assert_eq!(starts(&calendar), "0104T0800b 0105T0800own");
    let text = calendar.to_string();
    let parts = [
        "X-A;B=c:d",
        "ACTION:EMAIL",
        "-PT10M",
        "ACCEPTED:mailto:bob",
        "bob@",
        "new@",
        "left@",
    ];
    assert_eq!(
        parts.map(|part| text.matches(part).count()),
        [1, 1, 2, 1, 1, 2, 0]
    );
}

#[test]
fn a_series_that_is_moved_by_an_override_keeps_its_zone() {
    let mut calendar = series(
        "RRULE:FREQ=MONTHLY;INTERVAL=6;COUNT=2 | RECURRENCE-ID@20270104T090000 DTSTART:20270104T080000Z",
    );
    let edit = moving("20270104T090000Z", "20270104T100000Z");
    edit.apply(&mut calendar, Some(&rome("20270104T090000")), Reach::All, 0)
        .unwrap();
    assert_eq!(starts(&calendar), "0104T0900 0704T0800");
}

#[test]
fn a_long_text_is_not_copied_into_many_overrides() {
    let overrides: String = (2030..2070)
        .map(|year| format!("| RECURRENCE-ID@{year}0104T090000"))
        .collect();
    let mut edit = Edit::default();
    edit.fields
        .properties
        .push(Property::new("DESCRIPTION", "x".repeat(1 << 20)));
    let error = edit
        .apply(&mut series(&overrides), None, Reach::All, 0)
        .unwrap_err();
    assert!(error.to_string().contains("too many changed occurrences"));
}
