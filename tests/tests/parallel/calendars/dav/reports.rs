//! Queries, expansion, partial data and exports.

use postino_tests::dav::{CALDAV, CARDDAV, card, document, event};

use super::*;

pub(super) async fn events(alice: &Dav) -> Result<()> {
    let path = calendar(alice, "reports").await?;
    let weekly = "DTSTART;TZID=Europe/Rome:20200106T100000\nDURATION:PT1H\nRRULE:FREQ=WEEKLY\nSUMMARY:Weekly";
    for (name, text) in [
        ("weekly", event("weekly", weekly)),
        ("once", event("once", NOON)),
        (
            "task",
            event("task", "SUMMARY:Task").replace("VEVENT", "VTODO"),
        ),
    ] {
        alice.put(&format!("{path}{name}"), &text).await?;
    }
    assert_eq!(
        names(&alice.report(&path, &event_query("", "")).await?),
        ["once", "weekly"]
    );

    // Summer time starts between the two Mondays.
    let weeks = "start='20300325T000000Z' end='20300402T000000Z'";
    let range = format!("<C:time-range {weeks}/>");
    let data = format!(
        "<C:comp name='VCALENDAR'><C:comp name='VEVENT'><C:prop name='DTSTART'/></C:comp></C:comp><C:expand {weeks}/>"
    );
    let found = alice.report(&path, &event_query(&data, &range)).await?;
    assert_eq!(names(&found), ["weekly"]);
    let lines = value(&found, (CALDAV, "calendar-data"))?.lines();
    let lines: Vec<_> = lines.filter(|it| !it.contains(":V")).collect();
    assert_eq!(
        lines,
        [
            "VERSION:2.0",
            "DTSTART:20300325T090000Z",
            "DTSTART:20300401T080000Z"
        ]
    );
    let endless = event_query(
        "<C:expand start='20200101T000000Z' end='25000101T000000Z'/>",
        "",
    );
    assert_eq!(
        names(&alice.report(&path, &endless).await?),
        ["once", "weekly 403"]
    );

    let query = document(&format!("<C:free-busy-query>{range}</C:free-busy-query>"));
    let busy = alice.send("REPORT", &path, &[], &query).await?.text();
    assert!(busy.contains("20300401T080000Z/20300401T090000Z"), "{busy}");
    let export = alice.get(&path).await?;
    assert_eq!(
        ["BEGIN:VCALENDAR", "END:VCALENDAR", "\nUID:"].map(|it| export.matches(it).count()),
        [1, 1, 3]
    );
    Ok(())
}

pub(super) async fn cards(alice: &Dav) -> Result<()> {
    let path = alice.book("default/");
    for (name, lines) in [
        ("a", "FN:Café A\nTEL:1"),
        ("b", "FN:Café B"),
        ("c", "FN:Bar"),
    ] {
        alice
            .put(
                &format!("{path}{name}"),
                &card(name, lines).replace("3.0", "4.0"),
            )
            .await?;
    }
    let query = |limit: usize| {
        format!(
            "<CR:addressbook-query><prop><CR:address-data version='3.0'><CR:prop name='FN'/></CR:address-data></prop>\
             <CR:filter><CR:prop-filter name='FN'><CR:text-match>CAFÉ</CR:text-match></CR:prop-filter></CR:filter>\
             <CR:limit><CR:nresults>{limit}</CR:nresults></CR:limit></CR:addressbook-query>"
        )
    };
    assert_eq!(names(&alice.report(&path, &query(2)).await?), ["a", "b"]);
    let found = alice.report(&path, &query(1)).await?;
    assert_eq!(names(&found), ["a", "default 507"]);
    assert_eq!(
        value(&found, (CARDDAV, "address-data"))?,
        "BEGIN:VCARD\r\nVERSION:3.0\r\nFN:Café A\r\nEND:VCARD\r\n"
    );
    for (agent, version) in [
        ("iOS/18.0 dataaccessd/1.0", "VERSION:3.0"),
        ("DAVx5", "VERSION:4.0"),
    ] {
        let export = alice
            .send("GET", &path, &[("User-Agent", agent)], "")
            .await?;
        assert_eq!(export.text().matches(version).count(), 3);
    }
    Ok(())
}
