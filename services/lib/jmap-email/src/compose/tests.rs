use serde_json::json;

use super::*;
use crate::tests::get;

fn write(email: &Value) -> Result<Vec<u8>, SetError> {
    let blobs = HashMap::from([("U".to_owned(), Bytes::from_static(b"A: b\n\nc"))]);
    let defaults = Defaults {
        now: 0,
        unique: "u",
        domain: "x.test",
    };
    Ok(Draft::parse(email.as_object().unwrap())?.write(&blobs, defaults))
}

#[test]
fn an_invitation_keeps_its_method() {
    let written = |media_type: &str| {
        let email = json!({"attachments": [{"blobId": "U", "type": media_type}]});
        String::from_utf8(write(&email).unwrap()).unwrap()
    };
    assert!(written("text/calendar; x=y; Method=\"REQUEST\"").contains("method=\"REQUEST\""));
    assert!(!written("text/calendar; method=a\r\nB: c").contains("method"));
    assert!(!written("text/plain; method=REQUEST").contains("method"));
    assert!(!written("text/calendar; x=\"y;method=CANCEL\"").contains("method"));
    for media_type in [
        "text/calendar; x=\";method=CANCEL;\"; method=REPLY",
        "text/calendar;\r\n method=REPLY\r\n",
    ] {
        assert!(written(media_type).contains("method=\"REPLY\""));
    }
}

#[test]
fn header_values_come_back_as_given() {
    let person = json!({"name": "Zoë \"Z\", <boss>; a@b", "email": "zoe@x.test"});
    for (property, value) in [
        ("subject", json!("Grüße ".repeat(40) + "!")),
        ("subject", json!("=?utf-8?q?a=0D=0Ab?=")),
        ("subject", json!("x".repeat(2000))),
        ("subject", json!("")),
        (
            "to",
            json!([person, {"name": "A, \\B", "email": "\"a b\"@x.test"}, {"name": null, "email": "half"}]),
        ),
        (
            "header:Cc:asGroupedAddresses",
            json!([{"name": "Team", "addresses": [person]}]),
        ),
        ("sentAt", json!("2014-10-30T14:12:00-03:30")),
        ("sentAt", json!("2014-10-30T14:12:00Z")),
        ("references", json!(["1@x", "2@x"])),
        (
            "header:List-Post:asURLs",
            json!(["mailto:l@x.test", "https://x.test/"]),
        ),
        ("header:X-Raw:all", json!([" a\r\n\tb", "c"])),
    ] {
        let email = json!({property: value});
        assert_eq!(get(&write(&email).unwrap(), &[property], json!({})), email);
    }
}

#[test]
fn text_comes_back_as_given() {
    for text in ["", "a\n.\nb \n", "é \n\n=41\t", "a\rb", &"x".repeat(2000)] {
        let message =
            write(&json!({"textBody": [{"partId": "t"}], "bodyValues": {"t": {"value": text}}}))
                .unwrap();
        assert!(
            message.is_ascii()
                && message
                    .split(|byte| *byte == b'\n')
                    .all(|line| line.len() < 100)
        );
        let email = get(
            &message,
            &["bodyValues", "messageId"],
            json!({"fetchAllBodyValues": true}),
        );
        assert_eq!(email["bodyValues"]["1"]["value"], text);
        assert_eq!(email["messageId"], json!(["u@x.test"]));
    }
}

#[test]
fn bodies_and_attachments_are_nested() {
    let name = "Übersicht \"1\"; ".repeat(9) + ".eml";
    let message = write(&json!({
        "textBody": [{"partId": "1"}],
        "htmlBody": [{"partId": "1"}],
        "bodyValues": {"1": {"value": "a"}},
        "attachments": [
            {"blobId": "U", "type": "image/png", "cid": "c@x"},
            {"blobId": "U", "type": "message/rfc822", "name": name},
        ],
    }));
    let message = message.unwrap();
    let expected = json!({"type": "multipart/mixed", "subParts": [
        {"type": "multipart/alternative", "subParts": [
            {"type": "text/plain"},
            {"type": "multipart/related", "subParts": [{"type": "text/html"}, {"type": "image/png"}]},
        ]},
        {"type": "message/rfc822"},
    ]});
    let email = get(
        &message,
        &["bodyStructure"],
        json!({"bodyProperties": ["type"]}),
    );
    assert_eq!(email["bodyStructure"], expected);
    let email = get(
        &message,
        &["attachments"],
        json!({"bodyProperties": ["name", "size", "disposition"]}),
    );
    let expected = json!([
        {"name": null, "size": 7, "disposition": "inline"},
        {"name": name, "size": 9, "disposition": "attachment"},
    ]);
    assert_eq!(email["attachments"], expected);
}

#[test]
fn no_text_adds_a_header_field() {
    for text in [
        "a\r\nBcc: e@x.test",
        "a\nBcc: e@x.test",
        "a\rBcc: e@x.test",
        "a\r\n\r\n b",
        "a\r\n",
    ] {
        let mut emails = vec![
            json!({"subject": text}),
            json!({"header:X": text}),
            json!({format!("header:{text}"): "a"}),
            json!({"to": [{"email": text}]}),
            json!({"to": [{"name": text, "email": "a@x.test"}]}),
            json!({"header:To:asGroupedAddresses": [{"name": text, "addresses": []}]}),
            json!({"messageId": [text]}),
            json!({"header:X:asURLs": [text]}),
            json!({"attachments": [{"blobId": "U", "language": [text]}]}),
        ];
        for property in [
            "type",
            "charset",
            "name",
            "disposition",
            "cid",
            "location",
            "header:X",
        ] {
            emails.push(json!({"attachments": [{"blobId": "U", property: text}]}));
        }
        for email in emails {
            assert_eq!(
                write(&email).map_err(|error| error.kind),
                Err("invalidProperties"),
                "{email}"
            );
        }
    }
}

#[test]
fn the_rules_of_rfc_8621_are_checked() {
    let text = json!({"partId": "1"});
    for mut email in [
        json!({"id": "E1"}),
        json!({"headers": []}),
        json!({"subject": "a", "header:subject": " b"}),
        json!({"header:From:asText": "a"}),
        json!({"header:Content-Type": " a/b"}),
        json!({"to": [{"email": "a>, <b@x.test"}]}),
        json!({"to": [{"email": "a\"@x.test"}]}),
        json!({"bodyStructure": text, "textBody": [text]}),
        json!({"subject": "a", "bodyStructure": {"partId": "1", "header:Subject": " b"}}),
        json!({"bodyStructure": {"type": "multipart/mixed", "partId": "1"}}),
        json!({"textBody": [text, text]}),
        json!({"textBody": [{"partId": "1", "type": "text/html"}]}),
        json!({"textBody": [{"partId": "2"}]}),
        json!({"textBody": [{"partId": "1", "blobId": "U"}]}),
        json!({"textBody": [{"partId": "1", "charset": "utf-8"}]}),
        json!({"textBody": [{"partId": "1", "header:Content-Transfer-Encoding": " 8bit"}]}),
        json!({"bodyValues": {"2": {"value": "a", "isTruncated": true}}}),
    ] {
        email["bodyValues"]["1"] = json!({"value": "a"});
        assert_eq!(
            write(&email).map_err(|error| error.kind),
            Err("invalidProperties"),
            "{email}"
        );
    }
}

#[test]
fn a_streamed_blob_gives_the_same_message() {
    let email = json!({"attachments": [{"blobId": "U", "type": "application/pdf"}]});
    let draft = Draft::parse(email.as_object().unwrap()).unwrap();
    let defaults = Defaults {
        now: 0,
        unique: "u",
        domain: "x.test",
    };
    for size in [0, 1, 2, 3, 56, 57, 58, 114, 2964, 10_000] {
        let content: Vec<u8> = (0..=250).cycle().take(size).collect();
        let streamed = HashMap::from([("U".to_owned(), size as u64)]);
        let (written, gaps) = draft.write_with_gaps(&HashMap::new(), &streamed, defaults);
        assert_eq!(gaps.len(), 1);
        let (mut encoder, mut lines) = (GapEncoder::default(), Vec::new());
        for chunk in content.chunks(100) {
            lines.extend(encoder.feed(chunk));
        }
        lines.extend(encoder.finish());
        assert_eq!(lines.len() as u64, gaps[0].encoded_size());
        let (before, after) = written.split_at(gaps[0].offset);
        let blobs = HashMap::from([("U".to_owned(), Bytes::from(content))]);
        let joined = [before, &lines[..], after].concat();
        assert_eq!(joined, draft.write(&blobs, defaults));
    }
}
