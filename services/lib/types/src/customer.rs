//! The names of customers in envelopes, rankings, metrics and `--sender`.

use std::borrow::Cow;

const ORGANISATION: &str = "org:";

/// An organisation or a domain. The two can have the same name, so each has its own spelling: `acme` and
/// `org:shop.test` are organisations, and `acme.` and `shop.test` are domains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Customer<'a> {
    /// An organisation's name.
    Organisation(&'a str),
    /// A domain's name.
    Domain(&'a str),
}

impl<'a> Customer<'a> {
    /// The customer that a spelling means. The name is not validated.
    pub fn from_spelling(text: &'a str) -> Self {
        match text.strip_prefix(ORGANISATION) {
            Some(name) => Self::Organisation(name),
            None if is_one_label(text) => Self::Organisation(text),
            None => Self::Domain(text.strip_suffix('.').unwrap_or(text)),
        }
    }

    /// The spelling that no other customer has.
    pub fn spelling(self) -> Cow<'a, str> {
        match self {
            Self::Organisation(name) if !is_one_label(name) => {
                Cow::Owned(format!("{ORGANISATION}{name}"))
            }
            Self::Domain(name) if is_one_label(name) => Cow::Owned(format!("{name}.")),
            Self::Organisation(name) | Self::Domain(name) => Cow::Borrowed(name),
        }
    }
}

fn is_one_label(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    !name.is_empty() && name.bytes().all(is_allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_organisation_and_a_domain_of_one_name_differ() {
        for (customer, text) in [
            (Customer::Organisation("acme"), "acme"),
            (Customer::Domain("acme"), "acme."),
            (Customer::Organisation("acme."), "org:acme."),
            (Customer::Organisation("shop.test"), "org:shop.test"),
            (Customer::Domain("shop.test"), "shop.test"),
            (Customer::Domain("[ipv6:::1]"), "[ipv6:::1]"),
            (Customer::Domain(""), ""),
        ] {
            assert_eq!(customer.spelling(), text);
            assert_eq!(Customer::from_spelling(text), customer);
        }
    }
}
