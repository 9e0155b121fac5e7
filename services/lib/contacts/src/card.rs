//! One vCard.

use std::fmt;

use postino_calendar::{Component, Property, parse_utc};

use crate::{Error, Version, group, legacy, version};

/// The bytes of the largest card.
pub const MAX_SIZE: usize = 2 << 20;
/// Properties and list items other than a group's members. calcard's time is quadratic in them.
pub(crate) const MAX_VALUES: usize = 2000;

/// A vCard 3.0 or 4.0 with a UID. `Display` writes it with folded lines and CRLF.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Card {
    pub(crate) component: Component,
    uid: String,
    pub(crate) warnings: Vec<String>,
    pub(crate) is_partial: bool,
}

impl Card {
    /// Reads an address object resource (RFC 6352 section 5.1).
    ///
    /// # Errors
    /// The data is not exactly one vCard 3.0 or 4.0 with a UID, or exceeds a limit.
    pub fn parse(data: &[u8]) -> Result<Self, Error> {
        if data.len() > MAX_SIZE {
            return Err(Error::TooLarge);
        }
        let (mut component, is_repaired) = Component::parse_repaired(data)?;
        component.properties.iter_mut().for_each(legacy::repair);
        let mut card = Self::new(component).checked()?;
        card.warnings
            .extend(is_repaired.then(|| "a line is not NAME:value".to_owned()));
        Ok(card)
    }

    pub(crate) fn new(component: Component) -> Self {
        let uid = component.text("UID").unwrap_or_default().trim().to_owned();
        Self {
            component,
            uid,
            warnings: Vec::new(),
            is_partial: false,
        }
    }

    pub(crate) fn checked(self) -> Result<Self, Error> {
        let card = &self.component;
        if !card.is("VCARD") || !card.components.is_empty() {
            return Err(Error::Invalid("The data is not a single vCard.".to_owned()));
        }
        let version = card.value("VERSION").unwrap_or_default().trim();
        if !matches!(version, "3.0" | "4.0") {
            return Err(Error::Version(version.chars().take(20).collect()));
        }
        if self.uid.is_empty() || card.all("UID").any(|it| it.text().trim() != self.uid) {
            return Err(Error::NoUid);
        }
        let values = card.properties.iter().map(|it| match it.name.as_str() {
            "N" | "NICKNAME" | "CATEGORIES" | "JSPROP" => it.value.split(',').count(),
            _ => usize::from(!group::is_member(it)),
        });
        match values.sum::<usize>() > MAX_VALUES {
            true => Err(Error::TooLarge),
            false => Ok(self),
        }
    }

    /// Adds the required properties that are missing. The same content gets the same UID.
    pub(crate) fn completed(component: Component) -> Self {
        let mut card = Self::new(component);
        // Control characters are not written.
        let is_blank = |it: char| it.is_ascii_control() || it.is_whitespace();
        if card.uid.chars().all(is_blank) {
            card.uid = derive_uid(&card.component);
            card.component.set(Property::from_text("UID", &card.uid));
        }
        if card.texts("FN").next().is_none() {
            let name = Property::from_text("FN", &card.full_name());
            card.component.set(name);
        }
        // RFC 2426 section 3.1.2. Apple shows a group under its family name.
        if card.version() == Version::V3 && card.component.property("N").is_none() {
            let family = card.component.value("FN").filter(|_| card.is_group());
            let name = format!("{};;;;", family.unwrap_or_default());
            card.component.push(Property::new("N", name));
        }
        card
    }

    pub(crate) fn set_uid(&mut self, uid: &str) {
        uid.clone_into(&mut self.uid);
        self.component.set(Property::from_text("UID", uid));
    }

    /// The UID, which is not empty.
    pub fn uid(&self) -> &str {
        &self.uid
    }

    /// What was repaired or left out when the card was read.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Whether a line, a photo, a logo or a sound was left out when the card was read from a file.
    pub fn is_partial(&self) -> bool {
        self.is_partial
    }

    /// The content lines.
    pub fn component(&self) -> &Component {
        &self.component
    }

    /// The unescaped values of the properties with this name, without empty ones.
    pub fn texts<'a>(&'a self, name: &'a str) -> impl Iterator<Item = String> + 'a {
        let texts = self
            .component
            .all(name)
            .map(|it| it.text().trim().to_owned());
        texts.filter(|it| !it.is_empty())
    }

    /// The components of the first property with this name.
    pub fn parts(&self, name: &str) -> Vec<String> {
        let property = self.component.property(name);
        property.map(|it| it.split(';')).unwrap_or_default()
    }

    /// The time of `REV` or `CREATED`, in Unix seconds.
    pub fn time(&self, name: &str) -> Option<i64> {
        parse_utc(&version::basic_date(self.component.value(name)?))
    }

    /// The name to show: `FN`, or else the name's parts, the organisation, an address or a number.
    pub fn full_name(&self) -> String {
        self.texts("FN").next().unwrap_or_else(|| {
            let parts = self.parts("N");
            let words = [3, 1, 2, 0, 4].into_iter().filter_map(|at| parts.get(at));
            let words: Vec<_> = words.flat_map(|it| it.split_whitespace()).collect();
            let others = ["NICKNAME", "EMAIL", "TEL"].map(|name| self.texts(name).next());
            let names = [words.join(" ")].into_iter().chain(self.parts("ORG"));
            let mut names = names.chain(others.into_iter().flatten());
            names.find(|it| !it.is_empty()).unwrap_or_default()
        })
    }

    /// The email addresses, the preferred one first.
    pub fn emails(&self) -> Vec<String> {
        let mut all: Vec<_> = self.component.all("EMAIL").cloned().collect();
        all.iter_mut().for_each(version::upgrade);
        let preference = |it: &Property| it.parameter("PREF")?.parse::<u8>().ok();
        all.sort_by_key(|it| preference(it).unwrap_or(u8::MAX));
        let texts = all.iter().map(|it| it.text().trim().to_owned());
        texts.filter(|it| !it.is_empty()).collect()
    }
}

impl fmt::Display for Card {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.component)
    }
}

/// Apple's own id, or a UUID of version 8 (RFC 9562) from the properties that a second export repeats.
fn derive_uid(card: &Component) -> String {
    let apple = card.text("X-ABUID").unwrap_or_default();
    if let Some((id, _)) = apple.trim().split_once(':').filter(|it| !it.0.is_empty()) {
        return id.to_owned();
    }
    let mut hash = blake3::Hasher::new();
    for it in &card.properties {
        if !matches!(it.name.as_str(), "REV" | "PRODID" | "VERSION" | "UID") {
            hash.update(format!("{}:{}\n", it.name, it.value).as_bytes());
        }
    }
    let hex = hash.finalize().to_hex();
    let [a, b, c, d, e] = [0..8, 8..12, 12..15, 15..18, 18..30].map(|range| &hex[range]);
    format!("{a}-{b}-8{c}-8{d}-{e}")
}
