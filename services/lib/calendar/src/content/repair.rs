//! Repairs lines that programs write against the grammar, so that one line does not cost the object.

use std::borrow::Cow;
use std::iter::from_fn;

use super::line::{property, unfolded};
use super::property::unescape;
use super::write::is_name_character;
use super::{Property, escape};

/// The most lines that continue one property's parameters without indentation.
const MAX_JOINED: usize = 8;
/// The shortest line of a base64 value, other than its last.
const MIN_BASE64_LINE: usize = 32;
/// The most repairs of one text that are described.
const MAX_REPAIRS: usize = 1000;

/// Without one of these lines, an event would have the wrong time or audience.
const ESSENTIAL: &str =
    "DTSTART DTEND DURATION RRULE RDATE EXDATE RECURRENCE-ID CLASS X-CALENDARSERVER-ACCESS";
/// Properties in which users type line breaks.
const TEXTS: &str = "DESCRIPTION SUMMARY LOCATION COMMENT X-ALT-DESC NOTE LABEL ADR";

const JOINED: &str = "a line break without indentation was read as part of the value";
/// The repair that loses a line. The others keep the content.
pub const SKIPPED: &str = "the line is not NAME:value, and was left out";
const NO_COUNT: &str = "the rule's COUNT is not positive, and was left out";

/// What was repaired in a text, by line.
#[derive(Default)]
pub(crate) struct Repairs(pub(crate) Vec<(usize, &'static str)>);

impl Repairs {
    pub(super) fn add(&mut self, line: usize, repair: &'static str) {
        if self.0.len() < MAX_REPAIRS {
            self.0.push((line, repair));
        }
    }

    pub(super) fn skip(&mut self, line: &Line<'_>) {
        // Other repairs must not hide a loss.
        self.0.truncate(MAX_REPAIRS - 1);
        self.add(line.number, SKIPPED);
    }

    /// Appends a line that is no property to the value before it, or skips it.
    pub(super) fn absorb(
        &mut self,
        line: &Line<'_>,
        previous: Option<&mut Property>,
    ) -> Result<(), String> {
        if has(ESSENTIAL, first_word(&line.text)) {
            return Err("expected NAME:value".into());
        }
        match previous {
            // vCard 2.1 does not always indent the lines of a base64 value.
            Some(previous)
                if is_base64(previous) && continues_base64(&previous.value, line.text.trim()) =>
            {
                previous.value.push_str(line.text.trim())
            }
            Some(previous) if has(TEXTS, &previous.name) && !is_head(&line.text) => {
                previous.value.push_str("\\n");
                previous.value.push_str(&escape(&unescape(&line.text)));
                self.add(line.number, JOINED);
            }
            _ => self.skip(line),
        }
        Ok(())
    }
}

/// A content line.
pub(super) struct Line<'a> {
    /// Of its first physical line.
    pub(super) number: usize,
    text: Cow<'a, str>,
    pub(super) property: Option<Property>,
    pub(super) repair: Option<&'static str>,
}

impl Line<'_> {
    /// Whether it is a `BEGIN` or an `END`.
    pub(super) fn is_boundary(&self) -> bool {
        self.property.as_ref().is_some_and(is_boundary)
    }

    /// Whether it can be the rest of an unfinished line. iCloud's last line of a place looks like a
    /// property: `Freedonia:geo:1.0,2.0`.
    fn continues(&self) -> bool {
        match &self.property {
            Some(property) => property.value.starts_with("geo:") && !property.is("GEO"),
            None => !has(ESSENTIAL, first_word(&self.text)),
        }
    }
}

/// The lines of a text. Parameters that go on in lines without indentation are joined.
pub(super) fn lines(text: &str) -> impl Iterator<Item = Line<'_>> {
    let mut lines = unfolded(text)
        .map(|(number, text)| Line {
            number,
            property: property(&text).filter(|found| !is_prose(found)),
            text,
            repair: None,
        })
        .peekable();
    from_fn(move || {
        let mut line = lines.next()?;
        for _ in 0..MAX_JOINED {
            if line.property.is_some() || !is_head(&line.text) {
                break;
            }
            let Some(next) = lines.next_if(Line::continues) else {
                break;
            };
            // Apple's parameters hold postal addresses. Elsewhere, a fold has lost its space.
            if line.text.starts_with("X-") {
                line.text.to_mut().push('\n');
            }
            line.text.to_mut().push_str(&next.text);
            line.property = property(&line.text).filter(|found| !is_prose(found));
            line.repair = line.property.is_some().then_some(JOINED);
        }
        if line.property.as_mut().is_some_and(remove_count) {
            line.repair = Some(NO_COUNT);
        }
        Some(line)
    })
}

/// Some programs write `COUNT=-1` for no count, or `COUNT=0` beside `UNTIL`. Returns whether the
/// property was such a rule.
fn remove_count(rule: &mut Property) -> bool {
    if !rule.is("RRULE") {
        return false;
    }
    let has_end = rule.value.to_ascii_uppercase().contains("UNTIL=");
    let is_void = |part: &&str| {
        let count = part
            .split_once('=')
            .filter(|(name, _)| name.trim().eq_ignore_ascii_case("COUNT"))
            .and_then(|(_, count)| count.trim().parse::<i64>().ok());
        count.is_some_and(|count| count < 0 || (count == 0 && has_end))
    };
    let (void, kept): (Vec<&str>, Vec<&str>) = rule.value.split(';').partition(is_void);
    if void.is_empty() {
        return false;
    }
    rule.value = kept.join(";");
    true
}

fn has(names: &str, name: &str) -> bool {
    names.split(' ').any(|found| found == name)
}

fn first_word(text: &str) -> &str {
    text.split(|character| !is_name_character(character))
        .next()
        .unwrap_or_default()
}

/// Whether the text starts as a property with parameters does.
fn is_head(text: &str) -> bool {
    let name = first_word(text);
    !name.is_empty() && !name.contains(char::is_lowercase) && text[name.len()..].starts_with(';')
}

fn is_boundary(property: &Property) -> bool {
    property.is("BEGIN") || property.is("END")
}

/// Whether it is a line of a description, such as `End: 5 pm`.
fn is_prose(property: &Property) -> bool {
    let name = property.value.trim();
    is_boundary(property) && name.starts_with(|first: char| first.is_ascii_digit())
}

/// Only the first parameters count, so that the cost of a line is bounded.
fn is_base64(property: &Property) -> bool {
    property.parameters.iter().take(8).any(|parameter| {
        let encoding = parameter.values.first().unwrap_or(&parameter.name);
        encoding.eq_ignore_ascii_case("BASE64")
            || (parameter.name == "ENCODING" && encoding.eq_ignore_ascii_case("B"))
    })
}

/// A short line must complete the value, since a stray word has only base64 characters too.
fn continues_base64(value: &str, line: &str) -> bool {
    let digits = line.trim_end_matches('=');
    let is_digit = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'+' | b'/');
    digits.bytes().all(is_digit)
        && (digits.is_empty() || !value.ends_with('='))
        && (line.len() >= MIN_BASE64_LINE || (value.len() + line.len()).is_multiple_of(4))
}
