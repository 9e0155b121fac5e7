use postino_contacts::Card;

use super::*;

pub(super) fn sample_group() -> Item {
    let contact = [&[0; 4], party::WRAPPED, &[0xc3], &[7; 70]].concat();
    let wrapped = [
        &[0; 4],
        party::WRAPPED,
        &[0],
        &one_off("B", "b@example.org"),
    ]
    .concat();
    let members = [&contact, &wrapped, &contact].map(|it| binary(it));
    let copies = [
        one_off("A", "a@example.org"),
        Vec::from([0]),
        one_off("Inner", "Unknown"),
    ];
    item(
        "IPM.DistList",
        [
            (keys::GROUP_NAME, text("Team")),
            (keys::MEMBERS, Value::List(members.to_vec())),
            (
                keys::ONE_OFF_MEMBERS,
                Value::List(copies.map(Value::Binary).to_vec()),
            ),
        ],
    )
}

#[test]
fn a_group_keeps_the_members_that_have_an_address() {
    let (text, omissions) = converted(&sample_group(), &Context::default());
    let card = Card::parse(text.as_bytes()).unwrap();
    assert!(card.is_group());
    assert_eq!(
        card.members(),
        ["mailto:a@example.org", "mailto:b@example.org"]
    );
    assert_lines(
        &text,
        &["X-ADDRESSBOOKSERVER-MEMBER;X-CN=A:mailto:a@example.org"],
    );
    assert_eq!(omissions, ["the member \"Inner\": it has no SMTP address"]);
}

#[test]
fn a_contact_keeps_its_addresses_and_photo() {
    let mut item = item(
        "IPM.Contact.Custom",
        [
            (keys::DISPLAY_NAME, text("Ann; Lee")),
            (Key::Tag(0x3a1c), text("+1 555")),
            (Key::Tag(0x3a59), text("Oslo")),
            (Key::Tag(0x3a27), text("Oslo")),
            (Key::Id(keys::ADDRESS, 0x8083), text("/o=Org/cn=ann")),
            (Key::Id(keys::ADDRESS, 0x8084), text("ann@example.org")),
        ],
    );
    item.attachments.push(file("ContactPicture.jpg", b"JPG"));
    item.attachments[0]
        .properties
        .insert(keys::IS_PHOTO, Value::Integer(1));
    let card = whole(&item);
    assert_lines(
        &card,
        &[
            "FN:Ann\\; Lee",
            "EMAIL;TYPE=INTERNET:ann@example.org",
            "TEL;TYPE=CELL:+1 555",
            "ADR;TYPE=HOME:;;;Oslo;;;",
        ],
    );
    assert_eq!(card.matches("\nADR").count(), 1);
    assert!(
        card.contains("\nPHOTO;") && card.contains(":SlBH\r\n"),
        "{card}"
    );
}

#[test]
fn a_birthday_is_the_same_day_from_any_zone() {
    // Midnight in Auckland, Berlin and Honolulu, and Exchange's neutral time.
    for stored in [
        "19650313T110000",
        "19650313T230000",
        "19650314T100000",
        "19650314T115900",
    ] {
        assert_lines(
            &whole(&item("IPM.Contact", [(Key::Tag(0x3a42), time(stored))])),
            &["BDAY:1965-03-14"],
        );
    }
}

#[test]
fn an_edited_copy_has_its_own_uid() {
    let uid = |name, phone| {
        let properties = [
            (keys::SEARCH_KEY, binary(b"key")),
            (keys::DISPLAY_NAME, text(name)),
            (Key::Tag(0x3a1c), text(phone)),
        ];
        Card::parse(whole(&item("IPM.Contact", properties)).as_bytes())
            .unwrap()
            .uid()
            .to_owned()
    };
    assert_eq!(uid("Ann", "1"), uid("Ann", "2"));
    assert_ne!(uid("Ann", "1"), uid("Bob", "1"));
}

#[test]
fn a_large_group_has_its_members_in_a_stream() {
    let block =
        |data: &[u8]| [&u32::try_from(data.len()).unwrap().to_le_bytes()[..], data].concat();
    let contact = [&[0; 4], party::WRAPPED, &[0xc3], &[7; 70]].concat();
    // The version, the build, the flags, the count and three sizes, which nothing needs.
    let mut stream = [1_u32, 14, 0, 2, 0, 0, 0].map(u32::to_le_bytes).concat();
    for ids in [
        [one_off("C", "c@example.org"), Vec::new()],
        [contact, one_off("D", "d@example.org")],
    ] {
        stream.extend([block(&ids[0]), block(&ids[1]), block(&[])].concat());
    }
    stream.extend([0; 8]);
    let mut group = sample_group();
    group
        .properties
        .insert(keys::MEMBER_STREAM, binary(&stream));
    let card = Card::parse(whole(&group).as_bytes()).unwrap();
    assert_eq!(
        card.members(),
        ["mailto:c@example.org", "mailto:d@example.org"]
    );
    group
        .properties
        .insert(keys::MEMBER_STREAM, binary(&stream[..99]));
    let (_, omissions) = converted(&group, &Context::default());
    assert_eq!(omissions[0], "some members: the list is damaged");
}

#[test]
fn a_contact_keeps_its_certificate_and_custom_fields() {
    let named = |name: &str| Key::Name(keys::PUBLIC_STRINGS, name.to_owned());
    let settings = b"\x01\0\x08\0\x01\0\0\0\x03\0\x07\0\x30\x01\x02\x08\0\x07\0\x30\x01\x02";
    let mut item = item(
        "IPM.Contact",
        [
            (keys::CERTIFICATES, Value::List(vec![binary(settings)])),
            (keys::RTF, rtf(r"{\rtf1\b Met in Oslo}")),
            (Key::Tag(0x3a4a), text("C-7")),
            (
                keys::FIELD_DEFINITIONS,
                binary(&[&[4][..], &utf16("Tier")].concat()),
            ),
            (named("Tier"), Value::Integer(2)),
            (named("AddInState"), text("x")),
        ],
    );
    let card = whole(&item);
    let note = "NOTE:Met in Oslo\\n\\nCustomer ID: C-7\\nTier: 2";
    assert_lines(&card, &["KEY;ENCODING=b;TYPE=X509:MAEC", note]);
    assert_eq!(card.matches("\nKEY").count(), 1);
    let warnings = |item: &Item| convert(item, &Context::default()).warnings.join("|");
    assert!(warnings(&item).ends_with("loses its formatting"));
    item.properties.insert(keys::CLASS, text("IPM.Note"));
    assert_eq!(
        warnings(&item),
        "a message's custom fields are not imported"
    );
}

#[test]
fn a_later_export_keeps_the_uid() {
    let uid = |created| {
        let properties = [
            (keys::SEARCH_KEY, binary(b"key")),
            (keys::CREATED, time(created)),
        ];
        Card::parse(whole(&item("IPM.Contact", properties)).as_bytes())
            .unwrap()
            .uid()
            .to_owned()
    };
    assert_eq!(uid("20260301T000000"), uid("20260401T000000"));
}
