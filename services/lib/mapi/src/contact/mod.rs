//! A contact as a vCard (MS-OXOCNTC, MS-OXVCARD).

mod certificates;
mod group;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub(crate) use group::group;
use postino_calendar::format_utc;
use postino_contacts::Builder;

use crate::attachment::{File, label};
use crate::body::Body;
use crate::calendar::{description, nearest_midnight};
use crate::keys::{self, ADDRESS};
use crate::party::{Party, contact_roles};
use crate::source::{DAY, Source};
use crate::{Document, Key};

/// With its encoding and a note, the card stays below the store's limit.
const MAX_PHOTO: usize = 1 << 20;

/// Property ids from 0x8000 on are numeric names in the address set.
const TEXTS: [(&str, u16); 11] = [
    ("NICKNAME", 0x3a4f),
    ("TITLE", 0x3a17),
    ("ROLE", 0x3a46),
    ("X-PHONETIC-FIRST-NAME", 0x802c),
    ("X-PHONETIC-LAST-NAME", 0x802d),
    ("X-PHONETIC-ORG", 0x802e),
    ("X-MS-IMADDRESS", 0x8062),
    ("X-CUSTOM1", 0x804f),
    ("X-CUSTOM2", 0x8050),
    ("X-CUSTOM3", 0x8051),
    ("X-CUSTOM4", 0x8052),
];

/// Each with its types, or else a label.
const PHONES: [(u16, &[&str], &str); 19] = [
    (0x3a1a, &["VOICE", "PREF"], ""),
    (0x3a08, &["WORK", "VOICE"], ""),
    (0x3a1b, &["WORK", "VOICE"], ""),
    (0x3a09, &["HOME", "VOICE"], ""),
    (0x3a2f, &["HOME", "VOICE"], ""),
    (0x3a1c, &["CELL"], ""),
    (0x3a1f, &["VOICE"], ""),
    (0x3a21, &["PAGER"], ""),
    (0x3a1e, &["CAR"], ""),
    (0x3a2d, &["ISDN"], ""),
    (0x3a24, &["WORK", "FAX"], ""),
    (0x3a25, &["HOME", "FAX"], ""),
    (0x3a23, &["FAX"], ""),
    (0x3a57, &[], "Company"),
    (0x3a2e, &[], "Assistant"),
    (0x3a02, &[], "Callback"),
    (0x3a1d, &[], "Radio"),
    (0x3a2c, &[], "Telex"),
    (0x3a4b, &[], "TTY"),
];

/// The post office box, street, city, region, code and country.
const HOME: [u16; 6] = [0x3a5e, 0x3a5d, 0x3a59, 0x3a5c, 0x3a5b, 0x3a5a];
const WORK: [u16; 6] = [0x804a, 0x8045, 0x8046, 0x8047, 0x8048, 0x8049];
const OTHER: [u16; 6] = [0x3a64, 0x3a63, 0x3a5f, 0x3a62, 0x3a61, 0x3a60];
/// Usually a copy of one of the others.
const MAILING: [u16; 6] = [0x3a2b, 0x3a29, 0x3a27, 0x3a28, 0x3a2a, 0x3a26];

const RELATIONS: [(&str, u16); 4] = [
    ("_$!<Spouse>!$_", 0x3a48),
    ("_$!<Child>!$_", 0x3a58),
    ("_$!<Manager>!$_", 0x3a4e),
    ("_$!<Assistant>!$_", 0x3a30),
];

fn key(id: u16) -> Key {
    match id {
        0x8000.. => Key::Id(ADDRESS, id.into()),
        _ => Key::Tag(id),
    }
}

pub(crate) fn person(source: &Source<'_>, omissions: &mut Vec<String>) -> Document {
    let text = |id| source.text(key(id)).unwrap_or_default();
    let mut card = Builder::default();
    let name = source.line(keys::DISPLAY_NAME).or_else(|| source.subject());
    card.text("FN", &[], &name.unwrap_or_default());
    card.parts(
        "N",
        &[],
        &[0x3a11, 0x3a06, 0x3a44, 0x3a45, 0x3a05].map(text),
    );
    let mut organization = [0x3a16, 0x3a18, 0x3a19].map(text).to_vec();
    while organization.pop_if(|it| it.is_empty()).is_some() {}
    card.parts("ORG", &[], &organization);
    for (name, id) in TEXTS {
        card.text(name, &[], &text(id));
    }
    emails(source, &mut card, omissions);
    for (id, types, label) in PHONES {
        card.text("TEL", types, &text(id));
        card.label(label);
    }
    let mut places = Vec::new();
    for (types, ids) in [
        (&["WORK"][..], WORK),
        (&["HOME"], HOME),
        (&[], OTHER),
        (&[], MAILING),
    ] {
        let mut place = ids.map(text).to_vec();
        place.insert(1, String::new());
        if ids != MAILING || !places.contains(&place) {
            card.parts("ADR", types, &place);
        }
        places.push(place);
    }
    let business = source
        .line(key(0x3a51))
        .or_else(|| source.line(key(0x802b)));
    card.uri("URL", &["WORK"], &business.unwrap_or_default());
    card.uri("URL", &["HOME"], &text(0x3a50));
    card.text(
        "BDAY",
        &[],
        &date(source, 0x80de, 0x3a42).unwrap_or_default(),
    );
    card.text(
        "X-ABDATE",
        &[],
        &date(source, 0x80df, 0x3a41).unwrap_or_default(),
    );
    card.label("_$!<Anniversary>!$_");
    for (label, id) in RELATIONS {
        for name in source.lines(key(id)) {
            card.text("X-ABRELATEDNAMES", &[], &name);
            card.label(label);
        }
    }
    certificates::add(source, &mut card, omissions);
    finish(source, card, omissions)
}

fn emails(source: &Source<'_>, card: &mut Builder, omissions: &mut Vec<String>) {
    for (role, address_type) in contact_roles().into_iter().zip([0x8082, 0x8092, 0x80a2]) {
        let is_fax = source
            .line(key(address_type))
            .is_some_and(|it| it.eq_ignore_ascii_case("FAX"));
        let Some(party) = Party::read(source, role).filter(|_| !is_fax) else {
            continue;
        };
        match (party.resolved(&source.context.directory), party.native) {
            (Some(address), _) => card.text("EMAIL", &["INTERNET"], &address),
            (None, Some(native)) if native.starts_with('/') => {
                omissions.push(format!(
                    "the address {native:.300}: its SMTP address is unknown"
                ));
            }
            (None, typed) => card.text("EMAIL", &[], &typed.unwrap_or_default()),
        }
    }
}

/// `local` has the date as it was entered. `utc` has its midnight in the user's zone.
fn date(source: &Source<'_>, local: u16, utc: u16) -> Option<String> {
    let day = source.time(key(local)).or_else(|| {
        let time = source.time(key(utc))?;
        // Exchange writes 11:59 UTC, which is the same day almost everywhere.
        let is_neutral = time.rem_euclid(DAY) == DAY / 2 - 60;
        Some(if is_neutral {
            time
        } else {
            nearest_midnight(time)
        })
    })?;
    let digits = format_utc(day);
    Some([0..4, 4..6, 6..8].map(|range| &digits[range]).join("-"))
}

/// Adds what contacts and groups have in common.
fn finish(source: &Source<'_>, mut card: Builder, omissions: &mut Vec<String>) -> Document {
    let uid = source.derived_uid();
    card.text("UID", &[], &uid);
    card.list("CATEGORIES", &source.categories());
    let body = Body::read(source, omissions);
    card.text(
        "NOTE",
        &[],
        &description(source, &body, omissions).unwrap_or_default(),
    );
    if body.has_pictures {
        omissions.push("the pictures in the note: a contact has only text".to_owned());
    }
    let mut has_photo = false;
    for attachment in &source.item.attachments {
        let Some(file) = File::read(source, attachment, omissions) else {
            continue;
        };
        let reason = if has_photo || !source.of(&attachment.properties).is_set(keys::IS_PHOTO) {
            "a contact has no attachments"
        } else if file.data.len() > MAX_PHOTO {
            "the photo is over 1 MiB"
        } else {
            let format = if file.data.starts_with(b"\x89PNG") {
                "png"
            } else {
                "jpeg"
            };
            let data = STANDARD.encode(&file.data);
            card.uri("PHOTO", &[], &format!("data:image/{format};base64,{data}"));
            has_photo = true;
            continue;
        };
        omissions.push(format!("{}: {reason}", label(file.name.as_deref())));
    }
    let text = card.finish().component().to_string();
    Document { uid, text }
}
