use super::{at, event, object, period, starts, starts_in};
use crate::{Error, Period, Series, Zone, expand, limit_recurrence_set, occurrences, summarize};

#[test]
fn rules_dates_and_overrides_combine() {
    for (lines, expected) in [
        ("RRULE:FREQ=DAILY;COUNT=3", "0326T0800 0327T0800 0328T0700"),
        ("RRULE:FREQ=DAILY;UNTIL=20270327", "0326T0800 0327T0800"),
        ("RRULE:FREQ=DAILY;UNTIL=20270327T075959Z", "0326T0800"),
        ("RRULE:FREQ=MONTHLY;BYMONTHDAY=31;COUNT=3", "0326T0800 0331T0700 0531T0700"),
        ("RRULE:FREQ=YEARLY;BYWEEKNO=-1;COUNT=2", "0326T0800 1231T0800"),
        ("RRULE:FREQ=DAILY;COUNT=3 EXDATE:20270326T080000Z EXDATE;VALUE=DATE:20270328", "0327T0800"),
        ("RDATE:20270326T080000Z,20270101T000000Z/PT1H", "0101T0000 0326T0800"),
        ("RRULE:FREQ=DAILY;COUNT=2 | RECURRENCE-ID:20270327T080000Z DTSTART:20270101T100000Z SUMMARY:a", "0101T1000a 0326T0800"),
        (
            "RRULE:FREQ=DAILY;COUNT=4 | RECURRENCE-ID;RANGE=THISANDFUTURE@20270327T090000 DTSTART@20270427T110000 SUMMARY:a
             | RECURRENCE-ID@20270328T090000 SUMMARY:b",
            "0326T0800 0328T0700b 0427T0900a 0429T0900a",
        ),
    ] {
        let calendar = event(&format!("DTSTART@20270326T090000 DURATION:PT1H {lines}"));
        assert_eq!(starts(&calendar), expected, "{lines}");
        let summary = summarize(&calendar).unwrap();
        for found in occurrences(&calendar, Period::ALL, &Zone::UTC).unwrap() {
            assert!(summary.first_start.unwrap() < found.start && found.end < summary.last_end.unwrap());
            let second = Period::new(found.start, found.start + 1);
            assert_eq!(occurrences(&calendar, second, &Zone::UTC), Ok(vec![found]), "{lines}");
        }
    }
}

#[test]
fn whole_days_follow_the_readers_zone() {
    let calendar =
        event("DTSTART;VALUE=DATE:20270327 RRULE:FREQ=DAILY;COUNT=2 EXDATE:20270326T230000Z");
    let found = occurrences(&calendar, Period::ALL, &Zone::named("Europe/Rome").unwrap()).unwrap();
    let spans = Vec::from_iter(
        found
            .iter()
            .map(|found| (found.start, found.end, found.all_day)),
    );
    assert_eq!(spans, [(at("20270327T23"), at("20270328T22"), true)]);
}

#[test]
fn expansion_skips_ahead_and_fails_beyond_its_limits() {
    let repeating = |rule| event(&format!("DTSTART:20270101T000000Z RRULE:FREQ={rule}"));
    let hourly = repeating("HOURLY");
    assert_eq!(summarize(&hourly).unwrap().last_end, None);
    assert_eq!(
        starts_in(&hourly, period("9000", "90000101T02")),
        "0101T0000 0101T0100"
    );
    assert_eq!(
        occurrences(&hourly, Period::ALL, &Zone::UTC),
        Err(Error::TooManyOccurrences)
    );
    for rule in [
        "SECONDLY",
        "MINUTELY;BYMONTH=2;BYMONTHDAY=29,1,2,3,4,5,6,7",
        "SECONDLY;INTERVAL=2;BYSECOND=1",
    ] {
        assert_eq!(
            summarize(&repeating(rule)),
            Err(Error::TooManyOccurrences),
            "{rule}"
        );
    }
    for rule in [
        "YEARLY;INTERVAL=4294967295",
        "WEEKLY;INTERVAL=4294967295;COUNT=4294967295",
    ] {
        assert_eq!(starts(&repeating(rule)), "0101T0000");
    }
}

#[test]
fn time_ranges_follow_the_tables_of_rfc_4791() {
    let (two, three) = ("20270102T000000Z", "20270103T000000Z");
    for (kind, lines, expected) in [
        (
            "VEVENT",
            format!("DTSTART:{two} DTEND:{three}"),
            [false, true, false],
        ),
        ("VEVENT", format!("DTSTART:{two}"), [false, true, false]),
        (
            "VTODO",
            format!("DTSTART:{two} DURATION:P1D"),
            [false, true, true],
        ),
        (
            "VTODO",
            format!("DTSTART:{two} DUE:{three}"),
            [false, true, false],
        ),
        ("VTODO", format!("DUE:{two}"), [true, false, false]),
        (
            "VTODO",
            format!("DUE:{two} RRULE:FREQ=DAILY;INTERVAL=2"),
            [true, false, true],
        ),
        ("VTODO", format!("COMPLETED:{two}"), [true, true, false]),
        ("VTODO", format!("CREATED:{two}"), [false, true, true]),
        ("VTODO", String::new(), [true; 3]),
        (
            "VJOURNAL",
            "DTSTART;VALUE=DATE:20270102".into(),
            [false, true, false],
        ),
        ("VJOURNAL", String::new(), [false; 3]),
    ] {
        let calendar = object(kind, &lines);
        let series = Series::new(&calendar, &Zone::UTC).unwrap();
        let days = [
            period("2027", two),
            period(two, three),
            period(three, "20270104"),
        ];
        assert_eq!(
            days.map(|day| series.overlaps(&calendar.components[0], day).unwrap()),
            expected,
            "{kind} {lines}"
        );
    }
}

#[test]
fn alarms_repeat_and_widen_the_bounds() {
    let calendar = event(
        "DTSTART@20270401T090000 RRULE:FREQ=YEARLY BEGIN:VALARM TRIGGER:-P7D REPEAT:1 DURATION:PT2H END:VALARM",
    );
    let (series, item) = (
        Series::new(&calendar, &Zone::UTC).unwrap(),
        &calendar.components[0],
    );
    let fires = |hour: &i64| {
        let start = at("20280325") + hour * 3600;
        series
            .alarm_overlaps(item, &item.components[0], Period::new(start, start + 3600))
            .unwrap()
    };
    assert_eq!(Vec::from_iter((0..24).filter(fires)), [8, 10]);
    assert!(summarize(&calendar).unwrap().first_start.unwrap() < at("20270325"));
}

#[test]
fn partial_views_have_only_the_period() {
    let calendar = event(
        "DTSTART@20270320T090000 DURATION:P1D RRULE:FREQ=WEEKLY X-A:b | RECURRENCE-ID@20270403T090000 DTSTART@20270501T090000",
    );
    let expected =
        event("DTSTART:20270327T080000Z DURATION:PT23H X-A:b RECURRENCE-ID:20270327T080000Z");
    assert_eq!(
        expand(&calendar, period("20270325", "20270405"), &Zone::UTC),
        Ok(expected)
    );
    let months = [
        period("202703", "202704"),
        period("202704", "202705"),
        period("202705", "202706"),
    ];
    let kept = months.map(|month| {
        limit_recurrence_set(&calendar, month, &Zone::UTC)
            .unwrap()
            .components
            .len()
    });
    assert_eq!(kept, [1, 2, 2]);
}
