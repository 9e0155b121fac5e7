//! Recognises hashes without a scheme. One that is taken for plaintext would log in.

use crate::{Problem, Remedy};

/// The last character of a DES-CRYPT hash has only four bits.
const DES_ENDS: &str = ".26AEIMQUYcgkosw";

/// The form of a hash without a scheme.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// A digest of at least 128 bits, perhaps with a salt.
    Hex,
    /// The same in Base64, with padding.
    PaddedBase64,
    /// The same without padding.
    Base64,
    /// DES-CRYPT, or its extension by BSDi.
    Des,
    /// MySQL's `OLD_PASSWORD()`, and Oracle's DES.
    ShortHex,
}

impl Form {
    pub(super) fn of(field: &str) -> Option<Self> {
        let text = field.trim().trim_matches(['"', '\'']);
        let has = |test: fn(&u8) -> bool| text.bytes().any(|it| test(&it));
        // MySQL, SQL Server and PostgreSQL mark their hexadecimal values.
        let mut marked = ["*", "0x", "\\x"].into_iter();
        let digits = marked.find_map(|it| text.strip_prefix(it)).unwrap_or(text);
        if digits.bytes().all(|it| it.is_ascii_hexdigit()) {
            match digits.len() {
                32.. => return Some(Self::Hex),
                16 if has(u8::is_ascii_alphabetic) => return Some(Self::ShortHex),
                _ => {}
            }
        }
        let capitals = text.bytes().skip(1).filter(u8::is_ascii_uppercase).count();
        let is_mixed = |least: usize| capitals >= least && has(u8::is_ascii_lowercase);
        let is_des = match text.strip_prefix('_') {
            Some(rest) => rest.len() == 19 && is_made_of(rest, "./"),
            None => text.len() == 13 && is_made_of(text, "./"),
        };
        if is_des && is_mixed(1) && text.ends_with(|last: char| DES_ENDS.contains(last)) {
            return Some(Self::Des);
        }
        let bare = text.trim_end_matches('=');
        if bare.len() < 22 || !is_made_of(bare, "+/-_.") {
            return None;
        }
        let is_whole = text.len().is_multiple_of(4);
        if is_whole && matches!(text.len() - bare.len(), 1 | 2) {
            return Some(Self::PaddedBase64);
        }
        // The lengths of MD5, SHA-1, SHA-256 and SHA-512 without their padding.
        let fits = is_whole || matches!(text.len(), 22 | 27 | 43 | 86);
        (fits && is_mixed(text.len().div_ceil(6))).then_some(Self::Base64)
    }

    /// Whether hardly any password has this form, so that one value is proof enough.
    pub(super) fn is_distinct(self) -> bool {
        matches!(self, Self::Hex | Self::PaddedBase64)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Hex | Self::ShortHex => "hexadecimal",
            Self::PaddedBase64 | Self::Base64 => "Base64",
            Self::Des => "DES-CRYPT",
        }
    }
}

fn is_made_of(text: &str, others: &str) -> bool {
    let is_allowed = |one: char| one.is_ascii_alphanumeric() || others.contains(one);
    text.chars().all(is_allowed)
}

/// Counts the passwords without a scheme, and those of them that have the form of a hash.
#[derive(Default)]
pub(super) struct Census {
    values: usize,
    hashes: usize,
    /// The first hash that would be imported as plaintext, with its line.
    first: Option<(u64, Form)>,
}

impl Census {
    pub(super) fn add(&mut self, line: u64, field: &str) {
        let form = Form::of(field);
        self.values += 1;
        self.hashes += usize::from(form.is_some());
        let doubtful = form.filter(|it| !it.is_distinct());
        self.first = self.first.or(doubtful.map(|it| (line, it)));
    }

    /// Fails if most values are hashes. A column of hashes may also have a few words, such as `unset`.
    pub(super) fn check(&self) -> Result<(), Problem> {
        let Some((line, form)) = self.first.filter(|_| self.hashes * 2 > self.values) else {
            return Ok(());
        };
        let why = format!(
            "the passwords look like {} hashes without a scheme; name their scheme, or PLAIN if \
             they are plaintext",
            form.name()
        );
        Err(Problem::new(line, why).with(Remedy::Scheme))
    }
}
