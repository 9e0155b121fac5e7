//! The optional extensions: their EHLO keywords, and their parameters of `MAIL` and `RCPT`.

use super::session::{Channel, Session};
use crate::{CommandError, MailOptions, RecipientOptions};

/// The largest value of a limit (RFC 9422 section 4).
const MAX_LIMIT: usize = 999_999;

/// The optional extensions that a session offers. The default is none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Extensions {
    /// DSN (RFC 3461).
    pub dsn: bool,
    /// SMTPUTF8 (RFC 6531).
    pub smtputf8: bool,
    /// CHUNKING (RFC 3030).
    pub chunking: bool,
    /// LIMITS (RFC 9422).
    pub limits: bool,
    /// REQUIRETLS (RFC 8689); it is offered only within TLS.
    pub require_tls: bool,
}

/// The options of the latest `MAIL` and `RCPT`.
#[derive(Debug, Default)]
pub(super) struct Given {
    mail: MailOptions,
    recipient: RecipientOptions,
}

impl Session {
    /// Sets the optional extensions. Call it before the first input.
    pub fn offer(&mut self, extensions: Extensions) {
        self.offered = extensions;
    }

    /// The options of the `MAIL` that the latest action asked about.
    pub fn mail_options(&self) -> &MailOptions {
        &self.given.mail
    }

    /// The options of the `RCPT` that the latest action asked about.
    pub fn recipient_options(&self) -> &RecipientOptions {
        &self.given.recipient
    }

    /// The lines that the optional extensions add to the EHLO reply.
    pub(super) fn offered_keywords(&self) -> impl Iterator<Item = String> + use<> {
        let recipients = self.settings.limits.recipients.min(MAX_LIMIT);
        let keywords = [
            (self.offered.dsn, "DSN".to_owned()),
            (self.offered.smtputf8, "SMTPUTF8".to_owned()),
            (self.offered.chunking, "CHUNKING".to_owned()),
            (self.offered.limits, format!("LIMITS RCPTMAX={recipients}")),
            (self.offers_require_tls(), "REQUIRETLS".to_owned()),
        ];
        let offered = keywords.into_iter().filter(|(is_offered, _)| *is_offered);
        offered.map(|(_, keyword)| keyword)
    }

    fn offers_require_tls(&self) -> bool {
        self.offered.require_tls && self.channel == Channel::Tls
    }

    /// Reads the options of a `MAIL` or `RCPT` line. Returns the line without them, if it has any.
    pub(super) fn take_options(&mut self, line: &[u8]) -> Result<Option<String>, CommandError> {
        let is = |verb: &[u8]| line.get(..4).is_some_and(|v| v.eq_ignore_ascii_case(verb));
        let is_mail = is(b"MAIL");
        if !is_mail && !is(b"RCPT") {
            return Ok(None);
        }
        *self.given = Given::default();
        let split = str::from_utf8(line).ok().and_then(split_after_path);
        let Some((command, parameters)) = split else {
            return Ok(None);
        };
        let (mut rest, mut found) = (command.to_owned(), false);
        for parameter in parameters.split_ascii_whitespace() {
            let (keyword, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            let keyword = keyword.to_ascii_uppercase();
            let is_option = match is_mail {
                true if parameter.eq_ignore_ascii_case("REQUIRETLS") => {
                    self.given.mail.require_tls = self.offers_require_tls();
                    self.given.mail.require_tls
                }
                true => self.offered.dsn && self.given.mail.read_dsn(&keyword, value)?,
                false => self.offered.dsn && self.given.recipient.read_dsn(&keyword, value)?,
            };
            found |= is_option;
            if !is_option {
                rest.extend([" ", parameter]);
            }
        }
        Ok(found.then_some(rest))
    }
}

/// Splits a line at the first blank after its path; `None` if there is none. Blanks within quotes or
/// angle brackets belong to the path.
fn split_after_path(line: &str) -> Option<(&str, &str)> {
    let path = line.split_once(':')?.1.trim_start();
    let (mut quoted, mut escaped, mut depth) = (false, false, 0u32);
    for (at, c) in path.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => quoted = !quoted,
            _ if quoted => {}
            '<' => depth += 1,
            '>' => depth = depth.saturating_sub(1),
            ' ' | '\t' if depth == 0 => return Some(line.split_at(line.len() - path.len() + at)),
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_in_a_path_is_no_parameter() {
        for (line, parameters) in [
            ("RCPT TO:<a@b> NOTIFY=NEVER", Some(" NOTIFY=NEVER")),
            ("RCPT TO: a@b\tX", Some("\tX")),
            ("MAIL FROM:<> RET=FULL", Some(" RET=FULL")),
            (r#"RCPT TO:<"a\"> NOTIFY=NEVER "@b> X"#, Some(" X")),
            ("RCPT TO:< a@b >", None),
            ("RCPT", None),
        ] {
            let split = split_after_path(line);
            assert_eq!(split.map(|(_, rest)| rest), parameters, "{line}");
        }
    }
}
