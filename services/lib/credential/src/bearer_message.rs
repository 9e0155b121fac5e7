//! The messages of the SASL mechanisms that carry an access token.

use postino_types::Secret;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Bearer {
    /// RFC 7628.
    OAuthBearer,
    /// Its predecessor, which most mail clients use.
    XOAuth2,
}

impl Bearer {
    /// The login name, if there is one, and the token. `None` if the message is malformed.
    ///
    /// The token is empty if `auth` has none, which is how a client asks for the scope (RFC 7628
    /// section 4.3).
    pub(crate) fn parse(self, message: &str) -> Option<(Option<String>, Secret)> {
        let mut fields = message.strip_suffix("\x01\x01")?.split('\x01');
        let first = fields.next()?;
        let login = match self {
            Self::XOAuth2 => first.strip_prefix("user=")?.to_owned(),
            Self::OAuthBearer => gs2_name(first)?,
        };
        let auth = fields.find_map(|field| field.strip_prefix("auth="))?;
        let token = match auth.split_once(' ') {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case("Bearer") => token.trim(),
            _ => "",
        };
        Some(((!login.is_empty()).then_some(login), Secret::new(token)))
    }

    /// The challenge that reports a refused token (RFC 7628 section 3.2.2).
    pub(crate) fn refusal(self) -> &'static str {
        match self {
            Self::OAuthBearer => r#"{"status":"invalid_token","scope":"openid email"}"#,
            Self::XOAuth2 => r#"{"status":"401","schemes":"bearer","scope":"openid email"}"#,
        }
    }
}

/// The name in a GS2 header without channel binding (RFC 5801 section 4); it may be empty.
fn gs2_name(header: &str) -> Option<String> {
    let name = header.strip_prefix(['n', 'y'])?.strip_prefix(',')?;
    match name.strip_suffix(',')? {
        "" => Some(String::new()),
        name => Some(
            name.strip_prefix("a=")?
                .replace("=2C", ",")
                .replace("=3D", "="),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::Bearer::{OAuthBearer, XOAuth2};

    #[test]
    fn messages_give_a_name_and_a_token() {
        for (mechanism, message, expected) in [
            (
                OAuthBearer,
                "n,a=a=2Cb@c,|host=h|auth=Bearer t=||",
                Some((Some("a,b@c"), "t=")),
            ),
            (OAuthBearer, "y,,|auth=bearer t||", Some((None, "t"))),
            (OAuthBearer, "n,,|auth=||", Some((None, ""))),
            (OAuthBearer, "p=tls-unique,,|auth=Bearer t||", None),
            (OAuthBearer, "n,,|host=h||", None),
            (
                XOAuth2,
                "user=a@c|auth=Bearer t||",
                Some((Some("a@c"), "t")),
            ),
            (XOAuth2, "user=a@c|auth=Bearer t", None),
            (XOAuth2, "", None),
        ] {
            let parsed = mechanism.parse(&message.replace('|', "\x01"));
            let parsed = parsed
                .as_ref()
                .map(|(login, token)| (login.as_deref(), token.expose()));
            assert_eq!(parsed, expected, "{message}");
        }
    }
}
