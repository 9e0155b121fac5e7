use super::*;

const BOB: &str = "/O=ORG/OU=FIRST/CN=RECIPIENTS/CN=BOB";

pub(super) fn sample() -> Item {
    let reply = one_off("Desk", "desk@example.org");
    let length = u32::try_from(reply.len()).unwrap().to_le_bytes();
    let html = r#"{\rtf1\fromhtml1{\*\htmltag <img src="cid:logo">}}"#;
    let categories = Value::List(vec![text("Red team"), text("$Junk"), text("é")]);
    let mut item = item(
        "IPM.Note",
        [
            (keys::SUBJECT, text("Plan\r\nBcc: eve@example.org")),
            (keys::SUBMITTED, time("20260302T090000")),
            (keys::DELIVERED, time("20260302T090500")),
            (keys::FLAGS, Value::Integer(1)),
            (keys::LAST_VERB, Value::Integer(104)),
            (keys::FLAG_STATUS, Value::Integer(2)),
            (keys::IN_REPLY_TO, text("<1@example.org>")),
            (keys::TEXT, text("Hello")),
            (keys::RTF, rtf(html)),
            (
                keys::REPLY_ENTRIES,
                binary(&[&[1, 0, 0, 0], &length[..], &length, &reply].concat()),
            ),
            (Key::Tag(0x0042), text("Boss")),
            (Key::Tag(0x0065), text("boss@example.org")),
            (Key::Tag(0x0c1f), text("aide@example.org")),
            (
                Key::Name(keys::PUBLIC_STRINGS, "Keywords".to_owned()),
                categories,
            ),
        ],
    );
    item.recipients = vec![
        recipient(1, "Bob", BOB),
        recipient(3, "Cy", "cy@example.org"),
    ];
    item.attachments = vec![file("logo.png", b"PNG"), file("a.txt", b"one\ntwo")];
    item.attachments[0]
        .properties
        .insert(keys::CONTENT_ID, text("logo"));
    item
}

fn mail(item: &Item) -> Mail {
    match convert(item, &Context::default()).object {
        Object::Mail(mail) => mail,
        other => panic!("{other:?}"),
    }
}

#[test]
fn properties_become_fields_and_parts() {
    let message = whole(&sample());
    assert_eq!(message, whole(&sample()));
    assert_lines(
        &message,
        &[
            "Date: Mon, 02 Mar 2026 09:00:00 +0000",
            "From: \"Boss\" <boss@example.org>",
            "Sender: <aide@example.org>",
            "Reply-To: \"Desk\" <desk@example.org>",
            "To: \"Bob\" <bob@unknown.invalid>",
            "Bcc: \"Cy\" <cy@example.org>",
            "Subject: Plan Bcc: eve@example.org",
            "In-Reply-To: <1@example.org>",
            "<img src=\"cid:logo\">",
            "Content-ID: <logo>",
            "b25lCnR3bw==",
        ],
    );
    let types = message
        .lines()
        .filter_map(|it| it.strip_prefix("Content-Type: ")?.split(';').next());
    assert_eq!(
        types.collect::<Vec<_>>().join(" "),
        "multipart/mixed multipart/alternative text/plain multipart/related text/html image/png text/plain"
    );
}

/// With other bytes, a repeated import would store a message again that the user has moved or deleted.
#[test]
fn the_bytes_are_those_of_the_releases() {
    let mut item = sample();
    let long = "Minutes of the quarterly planning meeting ".repeat(3);
    item.properties.insert(keys::SUBJECT, text(&long));
    item.properties.insert(keys::TEXT, text("Caffè\nPerché"));
    item.attachments.push(file(&format!("{long}.pdf"), b"PDF"));
    let message = whole(&item);
    assert_eq!(
        blake3::hash(message.as_bytes()).to_hex().as_str(),
        "643565e73bf6f82cfbe09cbd901bba150d3434b697ed4ba32c9c0507ddcb8582",
        "{message}"
    );
}

#[test]
fn flags_and_the_arrival_time_are_kept() {
    let mut item = sample();
    assert_eq!(
        mail(&item).flags,
        [
            "\\Seen",
            "\\Flagged",
            "$Forwarded",
            "Red_team",
            "=24Junk",
            "=c3=a9"
        ]
    );
    assert_eq!(mail(&item).arrival, Some(seconds("20260302T090500")));
    for none in [
        Value::Time(0),
        time("19700101T000000"),
        time("45010101T000000"),
    ] {
        item.properties.insert(keys::DELIVERED, none);
        assert_eq!(mail(&item).arrival, Some(seconds("20260302T090000")));
    }
}

#[test]
fn x500_addresses_are_resolved_from_other_items() {
    let other = item(
        "IPM.Note",
        [
            (Key::Tag(0x0c1f), text(&BOB.to_lowercase())),
            (Key::Tag(0x5d01), text("bob@example.org")),
        ],
    );
    let mut context = Context::default();
    context.directory.learn(&other);
    assert_lines(
        &converted(&sample(), &context).0,
        &["To: \"Bob\" <bob@example.org>"],
    );
}

#[test]
fn original_fields_are_kept_without_the_mime_fields() {
    let fields = "Microsoft Mail Internet Headers Version 2.0\nReceived: by a;\n\tnow\nFrom: a@b.test\n\
        Content-Type: application/ms-tnef;\n name=x\nMessage-ID: <2@b.test>\n\nX-Part: 1\n";
    let item = item(
        "IPM.Note",
        [
            (keys::TRANSPORT_HEADERS, text(fields)),
            (keys::SUBJECT, text("Hi")),
            (Key::Tag(0x0065), text("c@b.test")),
        ],
    );
    assert!(whole(&item).starts_with(
        "Received: by a;\r\n\tnow\r\nFrom: a@b.test\r\nMessage-ID: <2@b.test>\r\nSubject: Hi\r\n\
         MIME-Version: 1.0\r\nContent-Type: text/plain;"
    ));
}

#[test]
fn strings_follow_the_code_page() {
    for (key, number) in [
        (keys::CODE_PAGE, 932),
        (keys::INTERNET_CODE_PAGE, 50220),
        (keys::LOCALE, 1041),
    ] {
        let subject = Value::Text8(b"\x93\xfa\x96\x7b\0".to_vec());
        let item = item(
            "IPM.Note",
            [(key, Value::Integer(number)), (keys::SUBJECT, subject)],
        );
        assert_eq!(convert(&item, &Context::default()).title, "日本");
    }
}

#[test]
fn smime_bytes_are_kept() {
    let entity =
        "Content-Type: multipart/signed; boundary=b\r\n\r\n--b\r\n\r\nsigned \r\n--b--\r\n";
    let mut signed = item("IPM.Note.SMIME.MultipartSigned", []);
    signed
        .attachments
        .push(file("smime.p7m", entity.as_bytes()));
    assert!(whole(&signed).ends_with(&format!("MIME-Version: 1.0\r\n{entity}")));
    let mut opaque = item("IPM.Note.SMIME", []);
    opaque.attachments.push(file(
        "smime.p7m",
        b"\x30\x80\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x03",
    ));
    let kind = "Content-Type: application/pkcs7-mime; smime-type=enveloped-data;name=\"smime.p7m\"";
    assert_lines(&whole(&opaque), &[kind, "MIAGCSqGSIb3DQEHAw=="]);
}

#[test]
fn what_cannot_be_attached_is_reported() {
    let mut outer = item("IPM.Note", []);
    for _ in 0..=MAX_DEPTH {
        let inner = std::mem::replace(&mut outer, item("IPM.Note", []));
        outer.attachments.push(Attachment {
            item: Some(inner),
            ..Attachment::default()
        });
    }
    for (name, method) in [("chart", 6), ("link", 2)] {
        let properties = [
            (keys::LONG_NAME, text(name)),
            (keys::METHOD, Value::Integer(method)),
        ];
        outer.attachments.push(Attachment {
            properties: properties.into(),
            item: None,
        });
    }
    let (message, omissions) = converted(&outer, &Context::default());
    assert_eq!(message.matches("message/rfc822").count(), MAX_DEPTH);
    assert!(omissions[0].ends_with("it is nested too deeply"));
    assert_eq!(
        omissions[1..],
        [
            "the attachment \"chart\": it is an OLE object",
            "the attachment \"link\": it is only a link to a file"
        ]
    );
}

#[test]
fn a_bounce_names_its_recipients() {
    let mut item = item(
        "REPORT.IPM.Note.NDR",
        [(Key::Tag(0x0078), text("me@example.org"))],
    );
    item.recipients
        .push(recipient(1, "Gone", "gone@example.org"));
    item.recipients[0].insert(keys::DIAGNOSTIC, text("550 5.1.1"));
    assert_lines(
        &whole(&item),
        &["To: <me@example.org>", "gone@example.org", "550 5.1.1"],
    );
}

#[test]
fn formatted_rtf_is_attached() {
    for (document, is_attached) in [(r"{\rtf1 a}", false), (r"{\rtf1 \strike a}", true)] {
        let message = whole(&item("IPM.Note", [(keys::RTF, rtf(document))]));
        assert_eq!(message.contains("message.rtf"), is_attached, "{message}");
    }
}

#[test]
fn a_cloud_attachment_becomes_a_shortcut() {
    let mut item = item("IPM.Note", []);
    item.attachments.push(file("Plan.docx", b""));
    item.attachments[0].properties.extend([
        (keys::METHOD, Value::Integer(7)),
        (keys::LONG_PATH, text("https://a.test/p")),
    ]);
    let message = whole(&item);
    assert!(message.contains("Plan.docx.url"), "{message}");
    assert_lines(
        &message,
        &["W0ludGVybmV0U2hvcnRjdXRdDQpVUkw9aHR0cHM6Ly9hLnRlc3QvcA0K"],
    );
}
