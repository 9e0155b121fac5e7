//! Search keys, with those of the extensions.

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

use super::spaces;
use crate::command::{HEADER_KEYS, SearchKey};
use crate::cursor::{Cursor, Parsed, SyntaxError};
use crate::date::Date;
use crate::sequence::SequenceSet;

/// The charset of a search's strings.
#[derive(Clone, Copy)]
pub(super) enum Strings {
    In(&'static Encoding),
    /// UTF-8, or else Latin-1, which Jakarta Mail sends after it has enabled UTF8=ACCEPT.
    Unlabelled,
}

/// One condition of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Key {
    /// A key of IMAP4rev1, or `MODSEQ`.
    Base(SearchKey),
    /// `$` and `UID $` (RFC 5182)
    Saved,
    /// `OLDER` (RFC 5032), in seconds
    Older(u32),
    /// `YOUNGER` (RFC 5032), in seconds
    Younger(u32),
    /// `SAVEDBEFORE` (RFC 8514)
    SavedBefore(Date),
    /// `SAVEDON` (RFC 8514)
    SavedOn(Date),
    /// `SAVEDSINCE` (RFC 8514)
    SavedSince(Date),
    /// `SAVEDATESUPPORTED` (RFC 8514)
    SaveDateSupported,
    /// `EMAILID` (RFC 8474)
    EmailId(Box<str>),
    /// `THREADID` (RFC 8474)
    ThreadId(Box<str>),
    /// `NOT`
    Not(Box<Key>),
    /// `OR`
    Or(Box<Key>, Box<Key>),
    /// A list in parentheses
    And(Vec<Key>),
}

impl Key {
    /// Reads a key that is not `NOT`, `OR` or a list.
    pub(super) fn parse_simple(cursor: &mut Cursor<'_>, charset: Strings) -> Parsed<Self> {
        match cursor.peek() {
            Some(b'0'..=b'9' | b'*') => {
                SequenceSet::parse(cursor).map(|set| Self::Base(SearchKey::Sequence(set)))
            }
            _ => Self::parse_named(cursor, charset),
        }
    }

    fn parse_named(cursor: &mut Cursor<'_>, charset: Strings) -> Parsed<Self> {
        let name = cursor.keyword()?;
        let name = name.as_str();
        match (name, SearchKey::without_argument(name)) {
            (_, Some(key)) => return Ok(Self::Base(key)),
            ("$", _) => return Ok(Self::Saved),
            ("SAVEDATESUPPORTED", _) => return Ok(Self::SaveDateSupported),
            _ => spaces(cursor)?,
        }
        Ok(match name {
            "UID" if cursor.take_word("$") => Self::Saved,
            "OLDER" => Self::Older(interval(cursor)?),
            "YOUNGER" => Self::Younger(interval(cursor)?),
            "SAVEDBEFORE" => Self::SavedBefore(Date::parse(cursor)?),
            "SAVEDON" => Self::SavedOn(Date::parse(cursor)?),
            "SAVEDSINCE" => Self::SavedSince(Date::parse(cursor)?),
            "EMAILID" => Self::EmailId(object_id(cursor)?),
            "THREADID" => Self::ThreadId(object_id(cursor)?),
            "BODY" => Self::Base(SearchKey::Body(text(cursor, charset)?)),
            "TEXT" => Self::Base(SearchKey::Text(text(cursor, charset)?)),
            "HEADER" => {
                let field = cursor.astring()?.to_ascii_uppercase();
                spaces(cursor)?;
                Self::Base(SearchKey::Header(field.into(), text(cursor, charset)?))
            }
            _ if HEADER_KEYS.contains(&name) => {
                Self::Base(SearchKey::Header(name.into(), text(cursor, charset)?))
            }
            _ => Self::Base(SearchKey::parse_argument(cursor, name)?),
        })
    }
}

fn text(cursor: &mut Cursor<'_>, charset: Strings) -> Parsed<Box<str>> {
    let octets = cursor.astring_bytes()?;
    let encoding = match charset {
        Strings::In(encoding) => encoding,
        Strings::Unlabelled if std::str::from_utf8(&octets).is_ok() => UTF_8,
        Strings::Unlabelled => WINDOWS_1252,
    };
    let text = encoding.decode_without_bom_handling_and_without_replacement(&octets);
    text.map(Into::into)
        .ok_or(SyntaxError("a string is not valid in the search's charset"))
}

fn interval(cursor: &mut Cursor<'_>) -> Parsed<u32> {
    match cursor.number()? {
        0 => Err(SyntaxError("the interval must not be 0")),
        seconds => Ok(seconds),
    }
}

/// `objectid` of RFC 8474 section 7.
fn object_id(cursor: &mut Cursor<'_>) -> Parsed<Box<str>> {
    let id = cursor.astring()?;
    let is_allowed = |octet: u8| octet.is_ascii_alphanumeric() || matches!(octet, b'_' | b'-');
    match (1..=255).contains(&id.len()) && id.bytes().all(is_allowed) {
        true => Ok(id),
        false => Err(SyntaxError("the object id is not valid")),
    }
}
