//! Comparing text (RFC 4790, RFC 5051).

use std::borrow::Cow;

use postino_message::text::casemap;

use super::parse::invalid;
use crate::Refusal;
use crate::xml::{CALDAV, CARDDAV, Element};

const OCTET: &str = "i;octet";
const ASCII: &str = "i;ascii-casemap";
const UNICODE: &str = "i;unicode-casemap";
/// The supported collations.
pub const COLLATIONS: [&str; 3] = [OCTET, ASCII, UNICODE];

/// A `text-match`, or the `match` of a search for principals.
#[derive(Debug, Clone)]
pub struct TextMatch {
    fold: fn(&str) -> Cow<'_, str>,
    compare: fn(&str, &str) -> bool,
    needle: String,
    is_negated: bool,
}

impl TextMatch {
    /// Reads the element. The default collation is ASCII in CalDAV, and Unicode elsewhere.
    pub fn parse(element: &Element) -> Result<Self, Refusal> {
        let (namespace, default) = match element.name() {
            (CALDAV, _) => (CALDAV, ASCII),
            _ => (CARDDAV, UNICODE),
        };
        let collation = element.attribute("collation").filter(|it| *it != "default");
        let fold: fn(&str) -> Cow<'_, str> = match collation.unwrap_or(default) {
            OCTET => |text| text.into(),
            ASCII => |text| text.to_ascii_lowercase().into(),
            UNICODE => |text| casemap(text).into(),
            _ => {
                let message = format!("The collations are {}.", COLLATIONS.join(", "));
                return Err(Refusal::failed((namespace, "supported-collation"), message));
            }
        };
        Ok(Self {
            fold,
            compare: match element.attribute("match-type") {
                None | Some("contains") => |text, needle| text.contains(needle),
                Some("equals") => |text, needle| text == needle,
                Some("starts-with") => |text, needle| text.starts_with(needle),
                Some("ends-with") => |text, needle| text.ends_with(needle),
                Some(_) => return Err(invalid(element, "The match-type is not known.")),
            },
            needle: fold(element.text()).into_owned(),
            is_negated: element.attribute("negate-condition") == Some("yes"),
        })
    }

    /// Whether a text matches.
    pub fn matches(&self, text: &str) -> bool {
        self.matches_any([text].into_iter())
    }

    /// Whether any value has the text; if negated, whether none has.
    pub(super) fn matches_any<'a>(&self, mut values: impl Iterator<Item = &'a str>) -> bool {
        values.any(|text| (self.compare)(&(self.fold)(text), &self.needle)) != self.is_negated
    }
}
