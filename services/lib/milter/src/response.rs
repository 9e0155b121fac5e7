//! The packets that the milter sends.

use bytes::{Buf, Bytes, BytesMut};
use postino_types::{EnhancedStatus, Reply};

use crate::Error;

/// The longest packet that is accepted, in bytes: 1 MiB is the most that libmilter can be built for.
const MAX_PACKET: usize = 1 << 20;
/// The limits of a milter's SMTP reply: lines, and characters in each.
const MAX_REPLY: (usize, usize) = (32, 400);

/// The milter's answer to a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Go on with the next step.
    Continue,
    /// The message is accepted, and the milter wants no further step.
    Accept,
    /// Accept the message and drop it.
    Discard,
    /// Refuse the recipient (after RCPT) or the message with this 4xx or 5xx reply.
    Refuse(Reply),
}

/// A header field as the milter sent it. Neither part has been validated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeaderField {
    /// The field's name.
    pub name: String,
    /// The text after the colon. It may lack the leading space, and lines may end with LF alone.
    pub value: Bytes,
}

/// A change to the message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Add a field at the end of the header.
    Append(HeaderField),
    /// Add a field at this position, counted from 0.
    Insert(usize, HeaderField),
    /// Replace this occurrence, counted from 1, of the fields with that name. An empty value removes
    /// it. If there is no such occurrence, the field is appended.
    Replace(usize, HeaderField),
    /// The next part of the body that replaces the message's.
    Body(Bytes),
    /// Quarantine the message.
    Quarantine,
}

/// A packet of the milter.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Response {
    Options {
        version: u32,
        protocol: u32,
    },
    Decision(Decision),
    /// Like `Continue`, and the milter wants no more steps of this kind.
    Skip,
    /// The milter needs more time.
    Progress,
    Change(Change),
}

/// Takes the next packet's code and data from `input`; `None` if it is incomplete.
pub(crate) fn split_packet(input: &mut BytesMut) -> Result<Option<(u8, Bytes)>, Error> {
    let Some(length) = input.first_chunk() else {
        return Ok(None);
    };
    let length = u32::from_be_bytes(*length) as usize;
    if length == 0 || length > MAX_PACKET {
        return Err(Error::Length(length));
    }
    if input.len() < 4 + length {
        return Ok(None);
    }
    input.advance(4);
    let mut data = input.split_to(length).freeze();
    Ok(Some((data.get_u8(), data)))
}

impl Response {
    /// Parses a packet.
    pub(crate) fn parse(code: u8, data: Bytes) -> Result<Self, Error> {
        let refuse = |code, status, text| {
            let reply = Reply::new(code, status, text);
            Some(Self::Decision(Decision::Refuse(reply)))
        };
        let response = match code {
            // Lists of wanted macros may follow. They are ignored: all known macros are always sent.
            b'O' => number(&data, 0)
                .zip(number(&data, 8))
                .map(|(version, protocol)| Self::Options { version, protocol }),
            b'c' => Some(Self::Decision(Decision::Continue)),
            b'a' => Some(Self::Decision(Decision::Accept)),
            b'd' => Some(Self::Decision(Decision::Discard)),
            b'r' => refuse(550, EnhancedStatus::permanent(7, 1), "Rejected by a filter"),
            // The last two ask for the connection to be closed.
            b't' | b'4' | b'f' => {
                let text = "Deferred by a filter, try again later";
                refuse(451, EnhancedStatus::temporary(7, 1), text)
            }
            b'y' => reply(&data).map(|reply| Self::Decision(Decision::Refuse(reply))),
            b's' => Some(Self::Skip),
            b'p' => Some(Self::Progress),
            b'q' => Some(Self::Change(Change::Quarantine)),
            b'b' => Some(Self::Change(Change::Body(data))),
            b'h' | b'i' | b'm' => header_change(code, &data).map(Self::Change),
            b'+' | b'-' | b'2' | b'e' => return Err(Error::EnvelopeChange),
            _ => return Err(Error::Unexpected(code.into())),
        };
        response.ok_or(Error::Malformed(code.into()))
    }
}

fn number(data: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*data.get(offset..)?.first_chunk()?))
}

fn header_change(code: u8, data: &Bytes) -> Option<Change> {
    let (index, strings) = match code {
        b'h' => (0, &data[..]),
        _ => (number(data, 0)? as usize, data.get(4..)?),
    };
    let mut strings = strings.strip_suffix(b"\0")?.split(|byte| *byte == 0);
    let field = HeaderField {
        name: String::from_utf8(strings.next()?.to_vec()).ok()?,
        value: data.slice_ref(strings.next()?),
    };
    strings.next().is_none().then_some(match code {
        b'h' => Change::Append(field),
        b'i' => Change::Insert(index, field),
        _ => Change::Replace(index, field),
    })
}

/// Parses `550 5.7.1 text`, or several such lines. Percent signs arrive doubled.
fn reply(data: &[u8]) -> Option<Reply> {
    let text = String::from_utf8_lossy(data.strip_suffix(b"\0")?).replace("%%", "%");
    let code: u16 = text.get(..3)?.parse().ok()?;
    let mut status = match code {
        400..=499 => EnhancedStatus::temporary(7, 1),
        500..=599 => EnhancedStatus::permanent(7, 1),
        _ => return None,
    };
    let mut lines = Vec::new();
    for line in text.lines().take(MAX_REPLY.0) {
        let mut line = line.get(4..).unwrap_or_default();
        let (first, rest) = line.split_once(' ').unwrap_or((line, ""));
        if let Ok(given) = first.parse::<EnhancedStatus>() {
            line = rest;
            if given.class() == status.class() {
                status = given;
            }
        }
        let ascii = line.chars().map(|c| if c.is_ascii() { c } else { '?' });
        lines.push(ascii.take(MAX_REPLY.1).collect());
    }
    Some(Reply::from_lines(code, Some(status), lines))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_keeps_its_codes_and_text() {
        for (sent, expected) in [
            ("554 5.7.0 100%% spam\0", Some("554 5.7.0 100% spam")),
            ("450 later\0", Some("450 4.7.1 later")),
            ("450 5.1.1 mixed\0", Some("450 4.7.1 mixed")),
            (
                "550-5.7.2 one\r\n550 5.7.2 two\0",
                Some("550 5.7.2 one two"),
            ),
            ("250 2.0.0 fine\0", None),
            ("55\0", None),
            ("550 no end", None),
        ] {
            let parsed = reply(sent.as_bytes()).map(|reply| reply.to_string());
            assert_eq!(parsed.as_deref(), expected, "{sent:?}");
        }
    }

    #[test]
    fn a_header_change_has_exactly_two_strings() {
        let field = HeaderField {
            name: "A".into(),
            value: "v".into(),
        };
        let parse = |code, data: &'static str| header_change(code, &data.into());
        assert_eq!(parse(b'h', "A\0v\0"), Some(Change::Append(field.clone())));
        assert_eq!(
            parse(b'i', "\0\0\0\x02A\0v\0"),
            Some(Change::Insert(2, field.clone()))
        );
        assert_eq!(
            parse(b'm', "\0\0\0\x01A\0v\0"),
            Some(Change::Replace(1, field))
        );
        for bad in ["", "A\0", "A\0v", "A\0v\0w\0"] {
            assert_eq!(parse(b'h', bad), None, "{bad:?}");
        }
    }
}
