//! Conversion between vCard 3 and 4 (RFC 6350 appendix A). A property without a counterpart stays as it is.

use postino_calendar::{Parameter, Property};

use crate::group::{APPLE_KIND, APPLE_MEMBER};
use crate::{Card, Media};

/// Apple writes a date without a year with this parameter and year.
const NO_YEAR: (&str, &str) = ("X-APPLE-OMIT-YEAR", "1604");

/// The versions that an address book holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    /// RFC 2426.
    V3,
    /// RFC 6350.
    V4,
}

impl Card {
    /// The card's version.
    pub fn version(&self) -> Version {
        match self.component.value("VERSION").map(str::trim) {
            Some("4.0") => Version::V4,
            _ => Version::V3,
        }
    }

    /// The card in this version.
    #[must_use]
    pub fn to_version(&self, version: Version) -> Self {
        if version == self.version() {
            return self.clone();
        }
        let (number, convert): (_, fn(&mut Property)) = match version {
            Version::V3 => ("3.0", downgrade),
            Version::V4 => ("4.0", upgrade),
        };
        let mut card = self.component.clone();
        card.remove("VERSION");
        card.properties.insert(0, Property::new("VERSION", number));
        card.properties.iter_mut().for_each(convert);
        Self::completed(card)
    }
}

/// Gives a property the form of vCard 4, unless it has it.
pub(crate) fn upgrade(property: &mut Property) {
    if take_type(property, "PREF") && property.parameter("PREF").is_none() {
        property.set_parameter("PREF", "1");
    }
    match property.name.as_str() {
        APPLE_KIND => "KIND".clone_into(&mut property.name),
        APPLE_MEMBER => "MEMBER".clone_into(&mut property.name),
        "EMAIL" => _ = take_type(property, "INTERNET"),
        "PHOTO" | "LOGO" | "SOUND" | "KEY" => upgrade_media(property),
        // Google and Apple escape the colon.
        "URL" => property.value = property.value.replace("\\:", ":"),
        "GEO" if !property.value.contains(':') => {
            property.value = format!("geo:{}", property.text().replace(';', ","));
        }
        "BDAY" | "ANNIVERSARY" | "DEATHDATE" | "REV"
            if !property.has_parameter("VALUE", "text") =>
        {
            let date = basic_date(&property.value);
            let rest = property
                .parameter(NO_YEAR.0)
                .and_then(|year| date.strip_prefix(year));
            property.value = rest.map_or_else(|| date.clone(), |rest| format!("--{rest}"));
            property.remove_parameter(NO_YEAR.0);
            property.remove_parameter("VALUE");
        }
        _ => {}
    }
}

/// Gives a property of vCard 4 the form of vCard 3.
pub(crate) fn downgrade(property: &mut Property) {
    if property.has_parameter("PREF", "1") {
        property.remove_parameter("PREF");
        property.parameters.push(Parameter::new("TYPE", "PREF"));
    }
    split_types(property);
    match property.name.as_str() {
        "KIND" => APPLE_KIND.clone_into(&mut property.name),
        "MEMBER" => APPLE_MEMBER.clone_into(&mut property.name),
        "PHOTO" | "LOGO" | "SOUND" | "KEY" => downgrade_media(property),
        "TEL" => {
            property.remove_parameter("VALUE");
            property.value = property.value.trim_start_matches("tel:").to_owned();
        }
        "GEO" => property.value = property.text().trim_start_matches("geo:").replace(',', ";"),
        "BDAY" | "ANNIVERSARY" | "DEATHDATE" => {
            let date = basic_date(&property.value).replacen("--", NO_YEAR.1, 1);
            if date.len() == 8 && date.bytes().all(|it| it.is_ascii_digit()) {
                if property.value.starts_with("--") {
                    property.set_parameter(NO_YEAR.0, NO_YEAR.1);
                }
                property.value = format!("{}-{}-{}", &date[..4], &date[4..6], &date[6..]);
            }
        }
        _ => {}
    }
}

/// A date or timestamp in the basic format of ISO 8601, without fractions of a second.
pub(crate) fn basic_date(value: &str) -> String {
    let (date, time) = value.split_at(value.find('T').unwrap_or(value.len()));
    let date = match date.split('-').collect::<Vec<_>>()[..] {
        ["", "", month, day] if !month.is_empty() => format!("--{month}{day}"),
        [year, month, day] if year.len() == 4 => format!("{year}{month:0>2}{day:0>2}"),
        _ => date.to_owned(),
    };
    let (time, fraction) = time.split_once('.').unwrap_or((time, ""));
    let zone = fraction.trim_start_matches(|c: char| c.is_ascii_digit());
    format!("{date}{time}{zone}").replace(':', "")
}

/// The examples of RFC 6350 quote a whole list: `TYPE="work,voice"`.
fn split_types(property: &mut Property) {
    for types in property
        .parameters
        .iter_mut()
        .filter(|it| it.name == "TYPE")
    {
        let values = types.values.iter().flat_map(|it| it.split(','));
        types.values = values.map(str::to_owned).collect();
    }
}

/// Removes a value of `TYPE`, and returns whether it was there.
fn take_type(property: &mut Property, value: &str) -> bool {
    split_types(property);
    let was_there = property.has_parameter("TYPE", value);
    property.parameters.retain_mut(|it| {
        it.name != "TYPE" || {
            it.values.retain(|it| !it.eq_ignore_ascii_case(value));
            !it.values.is_empty()
        }
    });
    was_there
}

fn upgrade_media(property: &mut Property) {
    if property.parameter("ENCODING").is_none() {
        property.value = property.value.replace("\\:", ":").replace("\\,", ",");
        return;
    }
    let format = property
        .parameter("TYPE")
        .unwrap_or_default()
        .to_ascii_lowercase();
    let media_type = match (property.name.as_str(), format.as_str()) {
        _ if format.is_empty() || format.contains('/') => format,
        ("KEY", "pgp") => "application/pgp-keys".to_owned(),
        ("KEY", "x509") => "application/pkix-cert".to_owned(),
        ("KEY", _) => format!("application/{format}"),
        ("SOUND", _) => format!("audio/{format}"),
        _ => format!("image/{format}"),
    };
    if let Some(media) = Media::from_base64(&property.value, &media_type) {
        property.value = media.to_uri();
        for name in ["ENCODING", "TYPE", "VALUE"] {
            property.remove_parameter(name);
        }
    }
}

fn downgrade_media(property: &mut Property) {
    if let Some(media) = Media::from_uri(&property.text()) {
        let format = match media.media_type.rsplit('/').next().unwrap_or_default() {
            "pgp-keys" => "pgp",
            "pkix-cert" => "x509",
            format => format,
        };
        property.remove_parameter("VALUE");
        property.remove_parameter("MEDIATYPE");
        property.set_parameter("ENCODING", "b");
        property.set_parameter("TYPE", &format.to_ascii_uppercase());
        property.value = media.base64();
    } else if property
        .parameter("VALUE")
        .or(property.parameter("ENCODING"))
        .is_none()
    {
        property.set_parameter("VALUE", "uri");
    }
}
