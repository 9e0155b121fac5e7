use serde_json::{Value, json};

use super::{JPEG, assert_has, card, lines};
use crate::{Card, Error};

fn apple() -> Card {
    let lines = format!(
        "N:Example;Alice;;;\nFN:Alice Example\nORG:Example\\, Inc.;\n\
         item1.EMAIL;type=INTERNET;type=pref;X-KEPT=1:alice@example.org\nitem1.X-ABLabel:_$!<Other>!$_\n\
         EMAIL;type=WORK:work@example.org\nTEL;type=CELL;type=VOICE:+1 555\n\
         item2.ADR;type=HOME:;;1 Main St;Town;;123;\nitem2.X-ABADR:us\nURL:http\\://example.org\n\
         BDAY;X-APPLE-OMIT-YEAR=1604:1604-05-17\nitem3.X-ABDATE:2001-02-03\nitem3.X-ABLabel:Met\n\
         PHOTO;ENCODING=b;TYPE=JPEG:{JPEG}\nREV:2026-01-02T03:04:05Z\nUID:A-1"
    );
    card("3.0", &lines)
}

fn edit(card: &Card, change: impl FnOnce(&mut Value)) -> Result<Card, Error> {
    let mut object = Value::Object(card.to_jscontact());
    change(&mut object);
    card.edited(object.as_object().unwrap())
}

#[test]
fn apples_conventions_are_understood() {
    let object = apple().to_jscontact();
    assert_eq!(
        object["emails"]["email1"],
        json!({"address": "alice@example.org", "pref": 1, "label": "Other"})
    );
    assert_eq!(
        object["organizations"]["org1"],
        json!({"name": "Example, Inc."})
    );
    assert_eq!(object["links"]["url1"]["uri"], "http://example.org");
    assert_eq!(
        object["anniversaries"]["bday1"]["date"],
        json!({"@type": "PartialDate", "month": 5, "day": 17})
    );
    assert_eq!(
        object["media"]["photo1"]["uri"],
        format!("data:image/jpeg;base64,{JPEG}")
    );
    assert_eq!(object["updated"], "2026-01-02T03:04:05Z");
    assert_eq!(
        object["vCardProps"][1],
        json!(["x-abdate", {"group": "item3"}, "unknown", "2001-02-03"])
    );
    assert_has(
        &Card::from_jscontact(&object).unwrap(),
        &["item3.X-ABDATE:2001-02-03", "item3.X-ABLABEL:Met"],
    );
}

#[test]
fn an_edit_changes_only_its_own_lines() {
    let old = apple();
    assert_eq!(lines(&edit(&old, |_| {}).unwrap()), lines(&old));
    let new = edit(&old, |it| {
        it["emails"]["email1"]["address"] = json!("new@example.org");
        it["addresses"]["adr1"]["components"][0]["value"] = json!("2 Main St");
    });
    let (old, mut new) = (lines(&old), lines(&new.unwrap()));
    assert_eq!(new.len(), old.len());
    new.retain(|it| !old.contains(it));
    assert_eq!(
        new,
        [
            "item1.EMAIL;TYPE=PREF;X-KEPT=1:new@example.org",
            "item1.X-ABLABEL:Other",
            "item2.ADR;TYPE=HOME:;;2 Main St;Town;;123;"
        ]
    );
}

#[test]
fn an_entry_keeps_its_id_when_another_is_removed() {
    let new = edit(&apple(), |it| {
        it["emails"] = json!({"email2": it["emails"]["email2"]})
    })
    .unwrap();
    assert_eq!(
        new.to_jscontact()["emails"],
        json!({"email2": {"address": "work@example.org", "contexts": {"work": true}}})
    );
    assert!(!new.to_string().contains("item1"));
}

#[test]
fn each_property_reads_back_as_it_was_written() {
    let text = "a;b,c:\\n \"q\" ^n é\nEND:VCARD";
    let part = |kind: &str, value: &str| json!({"kind": kind, "value": value});
    let all = json!({
        "kind": "org",
        "created": "2026-01-02T03:04:05Z",
        "name": {"components": [part("surname", text), part("given", "Alice")]},
        "nicknames": {"n": {"name": text}},
        "emails": {"e": {"address": "a@example.org", "label": text, "pref": 2, "example.org:x": [1]}},
        "phones": {"1": {"number": "+1 555,2;3", "features": {"mobile": true}, "contexts": {"private": true}}},
        "addresses": {
            "a": {"components": [part("apartment", "4"), part("name", text), part("locality", "Town")], "full": "\"A\": 100%22\nTown"},
            "b": {"components": [part("number", "1"), part("name", "Main St")], "isOrdered": true, "countryCode": "US"},
        },
        "organizations": {"o": {"name": text, "units": [{"name": "Sales"}]}, "p": {"units": [{"name": "Sales"}]}},
        "titles": {"t": {"kind": "title", "name": text}},
        "notes": {"n": {"note": text}, "m": {"note": "data:,x"}},
        "links": {"l": {"uri": "https://example.org/a,b;c?d=e"}},
        "onlineServices": {"x": {"uri": "xmpp:a@example.org"}, "y": {"service": "Chat", "user": "alice"}},
        "anniversaries": {
            "b": {"kind": "birth", "date": {"@type": "PartialDate", "year": 1980, "month": 5, "day": 7}},
            "w": {"kind": "wedding", "date": {"@type": "PartialDate", "year": 2001, "month": 2}},
        },
        "media": {"p": {"kind": "photo", "uri": format!("data:image/jpeg;base64,{JPEG}")}},
        "keywords": {"a,b": true, "c": true},
        "relatedTo": {"urn:uuid:b": {"relation": {"friend": true}}},
        "localizations": {"it": {"titles/t/name": "Capo"}},
        "example.org:custom": {"text": text},
        "uid": "a",
    });
    let all = all.as_object().unwrap();
    for stored in [
        Card::from_jscontact(all),
        card("4.0", "UID:a\nFN:A").edited(all),
    ]
    .map(Result::unwrap)
    {
        let read = Value::Object(stored.to_jscontact());
        let wrong = all.iter().filter(|(name, value)| read[name] != **value);
        let wrong: Vec<_> = wrong
            .map(|(name, _)| format!("{name}: {}", read[name]))
            .collect();
        assert!(wrong.is_empty(), "{}\n{stored}", wrong.join("\n"));
    }
}

#[test]
fn a_group_keeps_the_form_of_its_version() {
    for (version, prefix, uid) in [
        ("3.0", "X-ADDRESSBOOKSERVER-", "g"),
        ("4.0", "", "urn:uuid:g"),
    ] {
        let old = card(
            version,
            &format!("UID:{uid}\nFN:Team\n{prefix}KIND:group\n{prefix}MEMBER:urn:uuid:a"),
        );
        let new = edit(&old, |it| {
            it["members"] = json!({"b": true, "urn:uuid:c": true})
        })
        .unwrap();
        assert_eq!(new.to_jscontact()["kind"], "group");
        assert_eq!(new.members(), ["b", "urn:uuid:c"]);
        assert_eq!(
            Vec::from_iter(new.texts(&format!("{prefix}MEMBER"))),
            ["urn:uuid:b", "urn:uuid:c"]
        );
    }
}

#[test]
fn an_invalid_value_is_refused_by_name() {
    for (name, value) in [
        ("uid", json!("other")),
        ("emails", json!(["a@example.org"])),
        ("emails", json!({"e": {"address": 1}})),
        ("phones", json!({"a:b": {"number": "1"}})),
        (
            "anniversaries",
            json!({"b": {"kind": "birth", "date": {"month": 13, "day": 1}}}),
        ),
        ("vCardProps", json!([["x\nend", {}, "text", "VCARD"]])),
    ] {
        assert_eq!(
            edit(&apple(), |it| it[name] = value),
            Err(Error::Property(name.to_owned()))
        );
    }
}
