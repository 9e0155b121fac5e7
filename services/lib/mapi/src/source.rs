//! Typed access to an item that is being converted.

use std::ops::Deref;

use postino_message::outlook::{rtf, windows_code_page};
use postino_message::replace_controls;

use crate::{Context, Item, Key, Properties, Value, decode, keys};

pub(crate) const DAY: i64 = 86_400;
/// The start of 1601, from which MAPI counts, in Unix seconds.
pub(crate) const EPOCH: i64 = -11_644_473_600;
/// Late in 4499. Outlook writes the year 4501 for "none".
const NEVER: i64 = 79_838_000_000;

/// Properties with the code page of their 8-bit strings. An empty text counts as absent.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) properties: &'a Properties,
    pub(crate) code_page: Option<u32>,
}

impl<'a> View<'a> {
    /// Other properties of the same item.
    pub(crate) fn of<'b>(&self, properties: &'b Properties) -> View<'b> {
        View {
            properties,
            code_page: self.code_page,
        }
    }

    pub(crate) fn text(&self, key: Key) -> Option<String> {
        self.decoded(self.properties.get(&key)?)
    }

    fn decoded(&self, value: &Value) -> Option<String> {
        let text = match value {
            Value::Text(text) => text.replace('\0', ""),
            Value::Text8(bytes) => decode(bytes, self.code_page),
            _ => return None,
        };
        (!text.trim().is_empty()).then_some(text)
    }

    /// A text without control characters.
    pub(crate) fn line(&self, key: Key) -> Option<String> {
        Some(one_line(&self.text(key)?)).filter(|line| !line.is_empty())
    }

    pub(crate) fn list(&self, key: Key) -> &'a [Value] {
        match self.properties.get(&key) {
            Some(Value::List(values)) => values,
            other => other.map(std::slice::from_ref).unwrap_or_default(),
        }
    }

    pub(crate) fn lines(&self, key: Key) -> Vec<String> {
        let texts = self.list(key).iter().filter_map(|it| self.decoded(it));
        texts.map(|text| one_line(&text)).collect()
    }

    pub(crate) fn integer(&self, key: Key) -> Option<i64> {
        match self.properties.get(&key)? {
            Value::Integer(number) => Some(*number),
            _ => None,
        }
    }

    pub(crate) fn is_set(&self, key: Key) -> bool {
        self.has_bit(key, -1)
    }

    pub(crate) fn has_bit(&self, key: Key, bit: i64) -> bool {
        self.integer(key).is_some_and(|bits| bits & bit != 0)
    }

    pub(crate) fn binary(&self, key: Key) -> Option<&'a [u8]> {
        match self.properties.get(&key)? {
            Value::Binary(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// In Unix seconds.
    pub(crate) fn time(&self, key: Key) -> Option<i64> {
        match self.properties.get(&key)? {
            Value::Time(ticks) => {
                Some(ticks / 10_000_000 + EPOCH).filter(|it| (EPOCH + DAY..NEVER).contains(it))
            }
            _ => None,
        }
    }

    /// The first of these times that is after the first day of 1970, which other programs write for "none".
    pub(crate) fn stamp<const N: usize>(&self, keys: [Key; N]) -> Option<i64> {
        let mut times = keys.into_iter().filter_map(|key| self.time(key));
        times.find(|time| *time >= DAY)
    }

    pub(crate) fn subject(&self) -> Option<String> {
        let subject = self.text(keys::SUBJECT)?;
        // A marker and the length of the prefix may come first (MS-PST section 2.5.3.1.1.1).
        let marker = if subject.starts_with('\u{1}') { 2 } else { 0 };
        let subject: String = subject.chars().skip(marker).collect();
        Some(one_line(&subject)).filter(|line| !line.is_empty())
    }

    pub(crate) fn categories(&self) -> Vec<String> {
        self.lines(Key::Name(keys::PUBLIC_STRINGS, "Keywords".to_owned()))
    }
}

pub(crate) fn one_line(text: &str) -> String {
    replace_controls(text).trim().to_owned()
}

/// An item and what is known around it.
pub(crate) struct Source<'a> {
    pub(crate) item: &'a Item,
    pub(crate) context: &'a Context,
    /// How many items enclose it.
    pub(crate) depth: usize,
    view: View<'a>,
}

impl<'a> Deref for Source<'a> {
    type Target = View<'a>;

    fn deref(&self) -> &View<'a> {
        &self.view
    }
}

impl<'a> Source<'a> {
    pub(crate) fn new(item: &'a Item, context: &'a Context) -> Self {
        Self::at(item, context, 0, context.code_page)
    }

    pub(crate) fn attached(&self, item: &'a Item) -> Self {
        Self::at(item, self.context, self.depth + 1, self.code_page)
    }

    fn at(item: &'a Item, context: &'a Context, depth: usize, outer: Option<u32>) -> Self {
        let mut view = View {
            properties: &item.properties,
            code_page: None,
        };
        let number = |key| u32::try_from(view.integer(key)?).ok();
        // 8-bit strings are never UTF-16, and ASCII says nothing about their other bytes.
        let own = number(keys::CODE_PAGE).filter(|page| !matches!(page, 0 | 1200 | 20127));
        // Mail in plain English is often labelled Latin-1 or Latin-9, whatever the language of its names.
        let internet = number(keys::INTERNET_CODE_PAGE).filter(|it| !matches!(it, 28591 | 28605));
        view.code_page = own
            .or_else(|| internet.and_then(windows_code_page))
            .or(outer)
            .or_else(|| number(keys::LOCALE).and_then(locale_code_page))
            .or_else(|| rtf::read(&rtf::decompress(view.binary(keys::RTF)?)?).code_page);
        Self {
            item,
            context,
            depth,
            view,
        }
    }

    /// Whether its class is this one or derives from it.
    pub(crate) fn is(&self, class: &str) -> bool {
        let own = self.line(keys::CLASS).unwrap_or_default();
        own.split_at_checked(class.len())
            .is_some_and(|(start, rest)| {
                start.eq_ignore_ascii_case(class) && (rest.is_empty() || rest.starts_with('.'))
            })
    }

    pub(crate) fn title(&self) -> String {
        let title = self.subject().or_else(|| self.line(keys::DISPLAY_NAME));
        title.unwrap_or_default()
    }

    pub(crate) fn recipients(&self) -> impl Iterator<Item = View<'a>> {
        self.item.recipients.iter().map(|row| self.of(row))
    }

    /// An id for an item that has none, which is the same in a later export. A copy keeps the search key, so
    /// more goes into it; but not the creation time, which may be that of the export.
    pub(crate) fn derived_uid(&self) -> String {
        let naming = [
            keys::SEARCH_KEY,
            keys::DELIVERED,
            keys::SUBJECT,
            keys::DISPLAY_NAME,
        ];
        let has_key = self.binary(keys::SEARCH_KEY).is_some();
        let mut hasher = blake3::Hasher::new();
        for (key, value) in self.properties {
            if !has_key || naming.contains(key) {
                hash(value, &mut hasher);
            }
        }
        let hex = hasher.finalize().to_hex();
        [0..8, 8..12, 12..16, 16..20, 20..32]
            .map(|range| &hex[range])
            .join("-")
    }
}

fn hash(value: &Value, hasher: &mut blake3::Hasher) {
    match value {
        Value::Integer(number) | Value::Time(number) => hasher.update(&number.to_le_bytes()),
        Value::Float(number) => hasher.update(&number.to_le_bytes()),
        Value::Text(text) => hasher.update(text.as_bytes()),
        Value::Text8(bytes) | Value::Binary(bytes) => hasher.update(bytes),
        Value::List(values) => return values.iter().for_each(|value| hash(value, hasher)),
    }
    .update(&[0xff]);
}

/// The code page of a Windows locale, unless it is the default 1252.
fn locale_code_page(locale: u32) -> Option<u32> {
    Some(match (locale & 0x3ff, locale >> 10 & 0x3f) {
        (0x04, 1 | 3 | 5) => 950,
        (0x04, _) => 936,
        (0x11, _) => 932,
        (0x12, _) => 949,
        (0x1e, _) => 874,
        (0x02 | 0x19 | 0x22 | 0x23 | 0x2f | 0x3f, _) | (0x1a, 3 | 7 | 10) => 1251,
        (0x05 | 0x0e | 0x15 | 0x18 | 0x1a | 0x1b | 0x1c | 0x24, _) => 1250,
        (0x08, _) => 1253,
        (0x1f, _) => 1254,
        (0x0d, _) => 1255,
        (0x01 | 0x20 | 0x29, _) => 1256,
        (0x25..=0x27, _) => 1257,
        (0x2a, _) => 1258,
        _ => return None,
    })
}
