//! The parameters of `MAIL` and `RCPT` that travel with a message: DSN (RFC 3461 section 4) and
//! REQUIRETLS (RFC 8689 section 2).

use postino_types::hex_escape;

use crate::CommandError;

/// Characters of an encoded ENVID and ORCPT (RFC 3461 sections 4.4 and 4.2).
const MAX_ENVID: usize = 100;
const MAX_ORCPT: usize = 500;

/// The options of a message.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MailOptions {
    /// `ENVID=`, decoded: printable ASCII.
    pub envelope_id: Option<String>,
    /// `RET=`.
    pub returned: Option<Returned>,
    /// `REQUIRETLS`.
    pub require_tls: bool,
}

/// How much of the message a failure DSN returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Returned {
    /// `HDRS`.
    Headers,
    /// `FULL`.
    Full,
}

/// The options of one recipient.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecipientOptions {
    /// `NOTIFY=`.
    pub notify: Option<Notify>,
    /// `ORCPT=` as `type;address`, decoded: printable ASCII. An address beyond ASCII has the type
    /// `utf-8` and the escapes of RFC 6533 section 3.
    pub original: Option<String>,
}

/// The events that the sender wants a DSN for. The default is `NEVER`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Notify {
    /// `SUCCESS`.
    pub success: bool,
    /// `FAILURE`.
    pub failure: bool,
    /// `DELAY`.
    pub delay: bool,
}

impl MailOptions {
    /// Reads a DSN parameter; false if the keyword, in upper case, names none.
    pub(crate) fn read_dsn(&mut self, keyword: &str, value: &str) -> Result<bool, CommandError> {
        match keyword {
            "ENVID" => once(&mut self.envelope_id, envelope_id(value)),
            "RET" => once(&mut self.returned, returned(value)),
            _ => Ok(false),
        }
    }

    /// The DSN parameters, each after a space.
    pub(crate) fn dsn_parameters(&self) -> String {
        let returned = match self.returned {
            Some(Returned::Headers) => " RET=HDRS",
            Some(Returned::Full) => " RET=FULL",
            None => "",
        };
        returned.to_owned() + &parameter("ENVID", self.envelope_id.as_deref(), MAX_ENVID)
    }
}

impl RecipientOptions {
    /// Reads a DSN parameter; false if the keyword, in upper case, names none.
    pub(crate) fn read_dsn(&mut self, keyword: &str, value: &str) -> Result<bool, CommandError> {
        match keyword {
            "NOTIFY" => once(&mut self.notify, notify(value)),
            "ORCPT" => once(&mut self.original, original(value)),
            _ => Ok(false),
        }
    }

    /// The DSN parameters, each after a space.
    pub(crate) fn dsn_parameters(&self) -> String {
        let notify = self.notify.map(|notify| {
            let events = [
                notify.success.then_some("SUCCESS"),
                notify.failure.then_some("FAILURE"),
                notify.delay.then_some("DELAY"),
            ];
            match events.into_iter().flatten().collect::<Vec<_>>().join(",") {
                events if events.is_empty() => " NOTIFY=NEVER".to_owned(),
                events => format!(" NOTIFY={events}"),
            }
        });
        notify.unwrap_or_default() + &parameter("ORCPT", self.original.as_deref(), MAX_ORCPT)
    }
}

/// An invalid value and a repeated parameter are errors (RFC 3461 section 4.5).
fn once<T>(slot: &mut Option<T>, value: Option<T>) -> Result<bool, CommandError> {
    if slot.is_some() || value.is_none() {
        return Err(CommandError::ParameterValue);
    }
    *slot = value;
    Ok(true)
}

fn envelope_id(value: &str) -> Option<String> {
    from_xtext(value, MAX_ENVID).filter(|id| id.is_ascii())
}

fn returned(value: &str) -> Option<Returned> {
    match value.to_ascii_uppercase().as_str() {
        "HDRS" => Some(Returned::Headers),
        "FULL" => Some(Returned::Full),
        _ => None,
    }
}

fn notify(value: &str) -> Option<Notify> {
    let mut notify = Notify::default();
    if value.eq_ignore_ascii_case("NEVER") {
        return Some(notify);
    }
    for event in value.to_ascii_uppercase().split(',') {
        match event {
            "SUCCESS" => notify.success = true,
            "FAILURE" => notify.failure = true,
            "DELAY" => notify.delay = true,
            _ => return None,
        }
    }
    Some(notify)
}

fn original(value: &str) -> Option<String> {
    let decoded = from_xtext(value, MAX_ORCPT)?;
    let (kind, address) = decoded.split_once(';')?;
    let is_atom = |b: u8| b.is_ascii_alphanumeric() || b == b'-';
    if kind.is_empty() || address.is_empty() || !kind.bytes().all(is_atom) {
        return None;
    }
    let is_utf8 = kind.eq_ignore_ascii_case("utf-8");
    if !is_utf8 && address.is_ascii() {
        return Some(decoded);
    }
    // In the type `utf-8`, a backslash already starts an escape.
    let escape = |c: char| match c {
        '\\' if is_utf8 => c.to_string(),
        ' ' | '+' | '=' | '\\' | '\u{80}'.. => format!("\\x{{{:X}}}", u32::from(c)),
        _ => c.to_string(),
    };
    let escaped: String = address.chars().map(escape).collect();
    Some(format!("utf-8;{escaped}"))
}

/// Decodes xtext. A control character is invalid: the value is written into a DSN.
fn from_xtext(value: &str, limit: usize) -> Option<String> {
    if !(1..=limit).contains(&value.len()) {
        return None;
    }
    let (mut bytes, mut decoded) = (value.bytes(), Vec::new());
    while let Some(byte) = bytes.next() {
        decoded.push(match byte {
            b'+' => hex_escape(&[bytes.next()?, bytes.next()?])?,
            _ => byte,
        });
    }
    let text = String::from_utf8(decoded).ok()?;
    (!text.contains(char::is_control)).then_some(text)
}

/// A parameter in xtext. One that is too long is left out, since the next hop would refuse it.
fn parameter(keyword: &str, value: Option<&str>, limit: usize) -> String {
    let encode = |byte: u8| match byte.is_ascii_graphic() && !matches!(byte, b'+' | b'=') {
        true => char::from(byte).to_string(),
        false => format!("+{byte:02X}"),
    };
    let encoded: String = value.unwrap_or_default().bytes().map(encode).collect();
    match (1..=limit).contains(&encoded.len()) {
        true => format!(" {keyword}={encoded}"),
        false => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The parameter as the next hop gets it; `None` if it is refused.
    fn relayed(parameter: &str) -> Option<String> {
        let (keyword, value) = parameter.split_once('=').expect("a value");
        let (mut mail, mut recipient) = (MailOptions::default(), RecipientOptions::default());
        let known =
            mail.read_dsn(keyword, value).ok()? || recipient.read_dsn(keyword, value).ok()?;
        assert!(known, "{parameter}");
        Some(mail.dsn_parameters() + &recipient.dsn_parameters())
    }

    #[test]
    fn valid_parameters_are_passed_on() {
        for (given, expected) in [
            ("RET=hdrs", " RET=HDRS"),
            ("RET=FULL", " RET=FULL"),
            ("ENVID=a+2bb+20c=", " ENVID=a+2Bb+20c+3D"),
            ("NOTIFY=never", " NOTIFY=NEVER"),
            ("NOTIFY=delay,SUCCESS", " NOTIFY=SUCCESS,DELAY"),
            ("ORCPT=rfc822;a+2Bb@c", " ORCPT=rfc822;a+2Bb@c"),
            ("ORCPT=rfc822;j+C3+B6@c", r" ORCPT=utf-8;j\x{F6}@c"),
            ("ORCPT=utf-8;jö@c", r" ORCPT=utf-8;j\x{F6}@c"),
            (r"ORCPT=UTF-8;j\x{F6}@c", r" ORCPT=utf-8;j\x{F6}@c"),
            (&format!("ORCPT=utf-8;{}@c", "ö".repeat(100)), ""),
        ] {
            assert_eq!(relayed(given).as_deref(), Some(expected), "{given}");
        }
    }

    #[test]
    fn invalid_parameters_are_refused() {
        for given in [
            "RET=",
            "RET=ALL",
            "ENVID=",
            "ENVID=a+2",
            "ENVID=a+0D+0AX:y",
            "ENVID=ö",
            &format!("ENVID={}", "x".repeat(101)),
            "NOTIFY=",
            "NOTIFY=NEVER,SUCCESS",
            "NOTIFY=SUCCESS,",
            "ORCPT=a@b",
            "ORCPT=;a@b",
            "ORCPT=rfc822;",
            "ORCPT=rfc822;a+0A@b",
            "ORCPT=rfc822;a+FF@b",
        ] {
            assert_eq!(relayed(given), None, "{given}");
        }
    }
}
