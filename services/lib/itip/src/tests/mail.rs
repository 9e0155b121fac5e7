use super::*;

#[test]
fn the_text_describes_the_meeting_and_user_text_stays_text() {
    let lines = WEEKLY.replace(
        "Plan",
        "Caffè\\nBcc: x@far.test\nLOCATION:Room 4\\, left\nDESCRIPTION:One\\nTwo",
    );
    let sent = Person::new(ALICE).put(calendar("", &lines));
    let raw = sent[0].to_mail(Headers {
        name: "Alice \"A\"\nX",
        delegate: Some(BOB),
        ..HEADERS
    });
    assert!(
        raw.is_ascii()
            && !String::from_utf8_lossy(&raw)
                .replace("\r\n", "")
                .contains(['\r', '\n'])
    );
    let mail = MessageParser::new().parse(&raw).expect("an email");
    assert_eq!(
        (mail.subject(), mail.bcc().is_some()),
        (Some("Invitation: Caffè Bcc: x@far.test"), false)
    );
    assert_eq!(
        mail.sender().and_then(|it| it.first()?.address()),
        Some(BOB)
    );
    assert!(mail.root_part().is_content_type("multipart", "alternative"));
    assert_eq!(
        mail.part(2)
            .expect("a part")
            .content_type()
            .and_then(|it| it.attribute("method")),
        Some("REQUEST")
    );
    assert_eq!(
        mail.body_text(0).expect("a text").replace('\r', ""),
        "Alice \"A\" X invites you to this event.\n\nCaffè Bcc: x@far.test\n\
         When: Monday, 7 January 2030, 10:00 to 11:00 (Europe/Rome)\nRepeats: every week, 4 times\n\
         Where: Room 4, left\nOrganiser: alice@example.org\nAttendees: bob@example.org, carol@far.test\n\nOne\nTwo\n"
    );
}

#[test]
fn only_the_calendar_part_has_the_html_of_a_description() {
    let html = "DESCRIPTION:<b>One</b><br>Two";
    let sent = Person::new(ALICE).put(calendar("", &format!("{WEEKLY}\n{html}")));
    let raw = sent[0].to_mail(HEADERS);
    let mail = MessageParser::new().parse(&raw).expect("an email");
    let text = mail.body_text(0).expect("a text").replace('\r', "");
    assert!(text.ends_with("\n\nOne\nTwo\n"), "{text}");
    assert!(String::from_utf8_lossy(&mail.part(2).expect("a part").decoded()).contains(html));
}

#[test]
fn the_text_names_the_last_day_of_a_series() {
    for (until, day) in [
        ("20300121T085959Z", "Sunday, 20"),
        ("20300121T090000Z", "Monday, 21"),
        ("20300121", "Monday, 21"),
    ] {
        let lines = WEEKLY.replace("COUNT=4", &format!("UNTIL={until}"));
        let raw = Person::new(ALICE).put(calendar("", &lines))[0].to_mail(HEADERS);
        let mail = MessageParser::new().parse(&raw).expect("an email");
        let text = mail.body_text(0).expect("a text");
        assert!(
            text.contains(&format!("until {day} January 2030")),
            "{text}"
        );
    }
}

#[test]
fn mail_names_principals_by_their_addresses() {
    for organizer in [
        "ORGANIZER:/dav/principals/alice@example.org/",
        "ORGANIZER;EMAIL=alice@example.org:/dav/principals/alice@example.org/",
    ] {
        let lines = WEEKLY
            .replace("ORGANIZER:mailto:alice@example.org", organizer)
            .replace(
                "mailto:bob@example.org",
                "/dav/principals/bob%40example.org/",
            );
        let sent = Person::new(ALICE).put(calendar("", &lines));
        assert_eq!(outline(&sent), ["REQUEST 0 to bob carol"]);
        let part = text(&sent[0].calendar);
        assert!(
            part.contains("ORGANIZER:mailto:alice@example.org"),
            "{part}"
        );
        assert!(
            part.contains(":mailto:bob@example.org") && !part.contains("/dav/"),
            "{part}"
        );
    }
}

#[test]
fn only_the_calendar_part_for_people_has_a_private_title() {
    let raw = |it: &Message| String::from_utf8_lossy(&it.to_mail(HEADERS)).into_owned();
    let lines =
        format!("{WEEKLY}\nCLASS:PRIVATE\nLOCATION:Clinic\nATTENDEE:mailto:room@example.org");
    let mut request = Person::new(ALICE).put(calendar("", &lines)).remove(0);
    let rooms = ["room@example.org".to_owned()].into();
    let booking = request.split_off_rooms(&rooms).expect("a room");
    assert_eq!(request.recipients, [BOB, CAROL]);
    assert!(text(by_mail(&request).calendar()).contains("SUMMARY:Plan"));
    let bytes = request.to_mail(HEADERS);
    let mail = MessageParser::new().parse(&bytes).expect("an email");
    assert_eq!(mail.subject(), Some("Invitation: Private event"));
    let body = mail.body_text(0).expect("a text");
    assert!(body.contains("7 January") && !body.contains("Plan") && !body.contains("Clinic"));

    let accepted = lines.replace(
        "ATTENDEE:mailto:bob",
        "ATTENDEE;PARTSTAT=ACCEPTED:mailto:bob",
    );
    let reply = Person::new(BOB).put(calendar("", &accepted)).remove(0);
    assert!(raw(&reply).contains("Subject: Accepted: Private event"));
    for message in [booking, reply] {
        let all = raw(&message) + &text(by_mail(&message).calendar());
        assert!(
            all.contains("CLASS:PRIVATE") && all.contains("20300107T100000"),
            "{all}"
        );
        for secret in ["Plan", "Clinic", CAROL] {
            assert!(!all.contains(secret), "{all}");
        }
    }
}

#[test]
fn the_subject_names_a_single_date() {
    let raw = accepted().0.exclude(SECOND)[0].to_mail(HEADERS);
    let mail = MessageParser::new().parse(&raw).expect("an email");
    assert_eq!(
        mail.subject(),
        Some("Cancelled: Plan (Monday, 14 January 2030)")
    );
}
