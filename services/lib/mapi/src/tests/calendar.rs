use postino_calendar::{Period, Zone, format_utc, occurrences, summarize};

use super::*;

fn words(numbers: &[u16]) -> Vec<u8> {
    numbers.iter().flat_map(|it| it.to_le_bytes()).collect()
}

fn longs(numbers: &[u32]) -> Vec<u8> {
    numbers.iter().flat_map(|it| it.to_le_bytes()).collect()
}

fn minutes(time: &str) -> u32 {
    ((seconds(time) - EPOCH) / 60).try_into().unwrap()
}

/// Central Europe's rule. `padding` precedes each onset.
fn rule(padding: &[u8]) -> Vec<u8> {
    let biases = longs(&[-60, 0, -60].map(i32::cast_unsigned));
    let [standard, daylight] =
        [(10, 3), (3, 2)].map(|(month, hour)| words(&[0, month, 0, 5, hour, 0, 0, 0]));
    [&biases, padding, &standard, padding, &daylight].concat()
}

fn zone(name: &str) -> Value {
    let header = words(&[0x102, 0, 2, name.len().try_into().unwrap()]);
    Value::Binary(
        [
            header,
            utf16(name),
            words(&[1, 0x102, 0x3e, 2]),
            vec![0; 16],
            rule(&[]),
        ]
        .concat(),
    )
}

/// A RecurrencePattern of four occurrences. `kinds` are the frequency, the pattern type and the calendar.
fn pattern(kinds: [u16; 3], period: u32, days: &[u32], first: &str, removed: &[&str]) -> Vec<u8> {
    let day = |day: &str| minutes(&format!("{day}T000000"));
    let removed: Vec<_> = removed.iter().map(|it| day(it)).collect();
    let ending = [0x2022, 4, 1, removed.len().try_into().unwrap()];
    let numbers = [
        &[0, period, 0],
        days,
        &ending,
        &removed,
        &[0, day(first), day("20400101")],
    ];
    [
        words(&[0x3004, 0x3004]),
        words(&kinds),
        longs(&numbers.concat()),
    ]
    .concat()
}

/// From 9:00 to 10:00 in Berlin.
fn series(pattern: &[u8], exceptions: &[u8]) -> Item {
    let blob = [pattern, &longs(&[0x3006, 0x3009, 540, 600]), exceptions].concat();
    item(
        "IPM.Appointment",
        [
            (keys::RECURRENCE, Value::Binary(blob)),
            (keys::SERIES_ZONE, zone("W. Europe Standard Time")),
        ],
    )
}

fn global_id(date: [u8; 4], data: &[u8]) -> Value {
    binary(&[&[4; 16][..], &date, &[0; 20], data].concat())
}

/// A weekly meeting whose second occurrence is deleted, and whose third is moved.
pub(super) fn sample() -> Item {
    let times = longs(&["20260331T140000", "20260331T150000", "20260330T090000"].map(minutes));
    let exception = [
        words(&[1]),
        times.clone(),
        words(&[0x21, 2, 1]),
        b"?".to_vec(),
        longs(&[0]),
    ];
    let extended = [
        longs(&[0, 4, 0, 0]),
        times,
        words(&[1]),
        utf16("移"),
        longs(&[0, 0]),
    ];
    let weekly = pattern(
        [0x200b, 1, 0],
        1,
        &[0b10],
        "20260316",
        &["20260323", "20260330"],
    );
    let mut series = series(&weekly, &[exception, extended].concat().concat());
    series.properties.extend([
        (keys::SUBJECT, text("Weekly")),
        (
            keys::GLOBAL_ID,
            global_id([0; 4], b"vCal-Uid\x01\0\0\0one@example.org\0"),
        ),
        (keys::MEETING_STATE, Value::Integer(3)),
        (keys::OWN_ANSWER, Value::Integer(2)),
        (keys::IS_PRIVATE, Value::Integer(1)),
        (keys::SEQUENCE, Value::Integer(3)),
        (Key::Tag(0x0065), text("boss@example.org")),
    ]);
    series.recipients = vec![
        recipient(1, "Me", "me@example.org"),
        recipient(2, "Bo", "bo@example.org"),
        recipient(3, "Hall", "hall@example.org"),
    ];
    series.recipients[1].insert(keys::ANSWER, Value::Integer(4));
    series.recipients[2].insert(keys::DISPLAY_TYPE, Value::Integer(7));
    let moved = item(
        "IPM.OLE.CLASS",
        [
            (keys::REPLACED_START, time("20260330T070000")),
            (keys::TEXT, text("Later")),
        ],
    );
    let exception = Attachment {
        properties: [(keys::ATTACHMENT_FLAGS, Value::Integer(2))].into(),
        item: Some(moved),
    };
    series.attachments = vec![exception, file("agenda.txt", b"one")];
    series
}

/// The starts in UTC, to the hour.
fn starts(text: &str) -> String {
    let calendar = Component::parse(text.as_bytes()).unwrap();
    summarize(&calendar).unwrap();
    let period = Period::new(0, seconds("20400101T000000"));
    let all = occurrences(&calendar, period, &Zone::UTC).unwrap();
    let starts: Vec<_> = all
        .iter()
        .map(|it| format_utc(it.start)[..11].to_owned())
        .collect();
    starts.join(" ")
}

#[test]
fn a_series_keeps_its_zone_its_people_and_its_changes() {
    let mut context = Context::default();
    context.directory.set_owner("ME@example.org");
    let (text, omissions) = converted(&sample(), &context);
    assert_eq!(omissions, [""; 0]);
    assert_eq!(starts(&text), "20260316T08 20260331T12 20260406T07");
    assert_lines(
        &text,
        &[
            "UID:one@example.org",
            "SEQUENCE:3",
            "CLASS:PRIVATE",
            "ORGANIZER:mailto:boss@example.org",
            "ATTENDEE;CN=Me;ROLE=REQ-PARTICIPANT;PARTSTAT=TENTATIVE:mailto:me@example.org",
            "ATTENDEE;CN=Bo;ROLE=OPT-PARTICIPANT;PARTSTAT=DECLINED:mailto:bo@example.org",
            "ATTENDEE;CN=Hall;CUTYPE=ROOM;ROLE=NON-PARTICIPANT;PARTSTAT=NEEDS-ACTION:mailto:hall@example.org",
            "RECURRENCE-ID;TZID=Europe/Berlin:20260330T090000",
            "SUMMARY:移",
            "DESCRIPTION:Later",
            "TRANSP:TRANSPARENT",
        ],
    );
    assert_eq!(text.matches("\nATTACH;").count(), 1);
}

#[test]
fn patterns_give_the_days_that_outlook_shows() {
    for (frequency, kind, period, days, expected) in [
        (
            0x200a,
            0,
            2880,
            &[][..],
            "20260130 20260201 20260203 20260205",
        ),
        (0x200a, 1, 1, &[0x3e], "20260129 20260130 20260202 20260203"),
        (0x200b, 1, 2, &[0b11], "20260105 20260111 20260119 20260125"),
        (0x200c, 2, 1, &[30], "20260130 20260228 20260330 20260430"),
        (0x200c, 2, 1, &[31], "20260131 20260228 20260331 20260430"),
        (0x200c, 4, 3, &[31], "20260131 20260430 20260731 20261031"),
        (
            0x200c,
            3,
            1,
            &[0b100, 2],
            "20260113 20260210 20260310 20260414",
        ),
        (
            0x200c,
            3,
            1,
            &[0x3e, 5],
            "20260130 20260227 20260331 20260430",
        ),
        (0x200d, 2, 12, &[29], "20240229 20250228 20260228 20270228"),
        (
            0x200d,
            3,
            24,
            &[0b1_0000, 4],
            "20261126 20281123 20301128 20321125",
        ),
    ] {
        let item = series(
            &pattern([frequency, kind, 0], period, days, &expected[..8], &[]),
            &[0; 2],
        );
        let starts = starts(&whole(&item));
        let found: Vec<_> = starts.split(' ').map(|it| &it[..8]).collect();
        assert_eq!(found.join(" "), expected);
    }
}

#[test]
fn a_lunar_pattern_is_reported() {
    let item = series(
        &pattern([0x200d, 2, 15], 12, &[1], "20260217", &[]),
        &[0; 2],
    );
    let (text, omissions) = converted(&item, &Context::default());
    assert_eq!(starts(&text), "20260217T08");
    assert_eq!(omissions, ["the recurrence: its months are not Gregorian"]);
}

#[test]
fn a_zone_without_a_name_is_defined_by_its_rule() {
    let mut item = series(
        &pattern([0x200a, 0, 0], 1440, &[], "20260327", &[]),
        &[0; 2],
    );
    let expected = "20260327T08 20260328T08 20260329T07 20260330T07";
    item.properties
        .insert(keys::SERIES_ZONE, zone("Customized Time Zone"));
    assert_eq!(starts(&whole(&item)), expected);
    item.properties.remove(&keys::SERIES_ZONE);
    item.properties
        .insert(keys::ZONE_RULE, Value::Binary(rule(&[0; 2])));
    item.properties
        .insert(keys::ZONE_LABEL, text("Tokyo Standard Time"));
    assert_eq!(starts(&whole(&item)), expected);
}

#[test]
fn an_all_day_event_has_dates_and_exchanges_uid() {
    let mut item = item(
        "IPM.Appointment",
        [
            (keys::START, time("20260301T230000")),
            (keys::END, time("20260302T230000")),
            (keys::IS_ALL_DAY, Value::Integer(1)),
            (keys::GLOBAL_ID, global_id([0; 4], b"\xab")),
        ],
    );
    let uid = format!("UID:{}{}AB", "04".repeat(16), "00".repeat(24));
    assert_lines(
        &whole(&item),
        &[
            &uid,
            "DTSTART;VALUE=DATE:20260302",
            "DTEND;VALUE=DATE:20260303",
        ],
    );
    item.attachments.push(file("big", &vec![0; 1500 << 10]));
    let (_, omissions) = converted(&item, &Context::default());
    assert_eq!(
        omissions,
        ["the attachment \"big\": a calendar object holds at most 2 MiB"]
    );
}

#[test]
fn a_response_is_mail_with_a_calendar_part() {
    let mut item = item(
        "IPM.Schedule.Meeting.Resp.Neg",
        [
            (keys::START, time("20260302T090000")),
            (
                keys::GLOBAL_ID,
                global_id([7, 0xea, 3, 2], b"vCal-Uid\x01\0\0\0one"),
            ),
            (Key::Tag(0x0065), text("bo@example.org")),
        ],
    );
    item.recipients.push(recipient(1, "", "boss@example.org"));
    assert_lines(
        &whole(&item),
        &[
            "From: <bo@example.org>",
            "METHOD:REPLY",
            "UID:one",
            "RECURRENCE-ID:20260302T090000Z",
            "ORGANIZER:mailto:boss@example.org",
            "ATTENDEE;PARTSTAT=DECLINED:mailto:bo@example.org",
        ],
    );
}

#[test]
fn a_task_keeps_its_dates_and_progress() {
    let text = whole(&item(
        "IPM.Task",
        [
            (keys::TASK_DUE, time("20260302T000000")),
            (keys::TASK_STATUS, Value::Integer(1)),
            (keys::TASK_OWNERSHIP, Value::Integer(1)),
            (keys::TASK_OWNER, text("Bo")),
            (keys::TASK_PROGRESS, Value::Float(0.25)),
            (
                keys::TASK_RECURRENCE,
                Value::Binary(pattern([0x200a, 0, 0], 1440, &[], "20260301", &[])),
            ),
        ],
    ));
    assert_eq!(
        summarize(&Component::parse(text.as_bytes()).unwrap())
            .unwrap()
            .component,
        "VTODO"
    );
    assert_lines(
        &text,
        &[
            "DUE;VALUE=DATE:20260302",
            "STATUS:IN-PROCESS",
            "DESCRIPTION:Assigned to: Bo",
            "PERCENT-COMPLETE:25",
            "RRULE:FREQ=DAILY;UNTIL=20400101",
        ],
    );
}

#[test]
fn an_occurrence_for_a_groups_member_has_the_series_uid_and_the_answer() {
    let mut item = item(
        "IPM.Appointment",
        [
            (keys::START, time("20260303T100000")),
            (keys::REPLACED_START, time("20260302T090000")),
            (
                keys::GLOBAL_ID,
                global_id([7, 0xea, 3, 2], b"vCal-Uid\x01\0\0\0one"),
            ),
            (keys::MEETING_STATE, Value::Integer(3)),
            (keys::OWN_ANSWER, Value::Integer(2)),
            (Key::Tag(0x0065), text("boss@example.org")),
            (Key::Tag(0x0078), text("me@example.org")),
        ],
    );
    item.recipients.push(recipient(1, "All", "all@example.org"));
    let text = whole(&item);
    let answer = "ATTENDEE;PARTSTAT=TENTATIVE:mailto:me@example.org";
    assert_lines(
        &text,
        &["UID:one", "RECURRENCE-ID:20260302T090000Z", answer],
    );
    assert_eq!(starts(&text), "20260303T10");
}

#[test]
fn a_mutated_pattern_or_zone_still_gives_a_calendar() {
    let mut random = fastrand::Rng::with_seed(57);
    let mut sample = sample();
    sample.attachments.clear();
    sample
        .properties
        .insert(keys::ZONE_RULE, Value::Binary(rule(&[0; 2])));
    for _ in 0..150 {
        let mut item = sample.clone();
        for _ in 0..random.usize(1..6) {
            let key = if random.u8(..4) == 0 {
                keys::ZONE_RULE
            } else {
                keys::RECURRENCE
            };
            let Some(Value::Binary(bytes)) = item.properties.get_mut(&key) else {
                panic!("the sample has both");
            };
            let at = random.usize(..bytes.len());
            bytes[at] = [0, 0xff, random.u8(..16), random.u8(..)][random.usize(..4)];
        }
        if let Object::Event(event) = convert(&item, &Context::default()).object {
            let calendar = Component::parse(event.text.as_bytes()).unwrap();
            assert!(calendar.master().is_some(), "{}", event.text);
        }
    }
}
