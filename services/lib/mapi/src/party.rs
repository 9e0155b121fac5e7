//! Senders and recipients, from properties and from entry ids (MS-OXCDATA section 2.2.5).

use postino_message::outlook::{Reader, UTF_16};

use crate::source::{View, one_line};
use crate::{Directory, Key, decode, keys};

/// Ends the address of a party whose SMTP address is not known.
pub(crate) const UNKNOWN_DOMAIN: &str = "@unknown.invalid";

// The providers of entry ids.
pub(crate) const ONE_OFF: &[u8] =
    b"\x81\x2b\x1f\xa4\xbe\xa3\x10\x19\x9d\x6e\x00\xdd\x01\x0f\x54\x02";
const ADDRESS_BOOK: &[u8] = b"\xdc\xa7\x40\xc8\xc0\x42\x10\x1a\xb4\xb9\x08\x00\x2b\x2f\xe1\x82";
pub(crate) const WRAPPED: &[u8] =
    b"\xc0\x91\xad\xd3\x51\x9d\xcf\x11\xa4\xa9\x00\xaa\x00\x47\xfa\xa4";

/// The keys of a name, an address of any type, an SMTP address and an entry id.
pub(crate) type Role = [Key; 4];

const fn role(name: u16, address: u16, smtp: u16, entry: u16) -> Role {
    [
        Key::Tag(name),
        Key::Tag(address),
        Key::Tag(smtp),
        Key::Tag(entry),
    ]
}

/// On whose behalf the item was sent.
pub(crate) const AUTHOR: Role = role(0x0042, 0x0065, 0x5d02, 0x0041);
pub(crate) const SENDER: Role = role(0x0c1a, 0x0c1f, 0x5d01, 0x0c19);
/// For whose mailbox the item was received.
pub(crate) const RECEIVER: Role = role(0x0044, 0x0078, 0x5d08, 0x0043);
/// Who received it, which may be a delegate.
pub(crate) const ACTUAL_RECEIVER: Role = role(0x0040, 0x0076, 0x5d07, 0x003f);
pub(crate) const RECIPIENT: Role = role(0x3001, 0x3003, 0x39fe, 0x0fff);

/// One of a contact's three addresses. The original display name is the SMTP address, even of an Exchange user.
pub(crate) fn contact_roles() -> [Role; 3] {
    let role = |first: u32| [0, 3, 4, 5].map(|it| Key::Id(keys::ADDRESS, first + it));
    [0x8080, 0x8090, 0x80a0].map(role)
}

#[derive(Clone, Default)]
pub(crate) struct Party {
    pub(crate) name: Option<String>,
    pub(crate) smtp: Option<String>,
    /// An X.500 address, or one of another type.
    pub(crate) native: Option<String>,
}

impl Party {
    pub(crate) fn read(view: &View<'_>, [name, address, smtp, entry]: Role) -> Option<Self> {
        let entry = view
            .binary(entry)
            .and_then(|id| Self::of_entry(id, view.code_page));
        let entry = entry.unwrap_or_default();
        let own = Self::new(view.line(name), view.line(address));
        let stated = view.line(smtp).and_then(|it| smtp_address(&it));
        let party = Self {
            name: own.name.or(entry.name),
            smtp: own.smtp.or(stated).or(entry.smtp),
            native: own.native.or(entry.native),
        };
        (party.name.is_some() || party.smtp.is_some() || party.native.is_some()).then_some(party)
    }

    /// The author, or else the sender.
    pub(crate) fn author(view: &View<'_>) -> Option<Self> {
        match (Self::read(view, AUTHOR), Self::read(view, SENDER)) {
            (Some(mut author), Some(sender)) => {
                if author.native.is_some() && author.native == sender.native {
                    author.smtp = author.smtp.or(sender.smtp);
                }
                Some(author)
            }
            (author, sender) => author.or(sender),
        }
    }

    pub(crate) fn new(name: Option<String>, address: Option<String>) -> Self {
        let smtp = address.as_deref().and_then(smtp_address);
        Self {
            name: name.filter(|it| !it.is_empty()),
            native: address.filter(|it| smtp.is_none() && !it.is_empty()),
            smtp,
        }
    }

    pub(crate) fn of_entry(id: &[u8], code_page: Option<u32>) -> Option<Self> {
        let id = match id.get(4..20)? == WRAPPED {
            true => id.get(21..)?,
            false => id,
        };
        let mut reader = Reader(id.get(4..)?);
        match reader.take(16)? {
            ONE_OFF => {
                let (_version, flags) = (reader.u16()?, reader.u16()?);
                let mut next = || match flags & 0x8000 {
                    0 => terminated(&mut reader, 1, code_page),
                    _ => terminated(&mut reader, 2, Some(UTF_16)),
                };
                let (name, _type, address) = (next(), next(), next());
                Some(Self::new(name, address))
            }
            ADDRESS_BOOK => {
                let _version_and_type = reader.take(8)?;
                Some(Self::new(None, terminated(&mut reader, 1, code_page)))
            }
            _ => None,
        }
    }

    /// The SMTP address, if the file has it.
    pub(crate) fn resolved(&self, directory: &Directory) -> Option<String> {
        let listed = || directory.find(self.native.as_deref()?);
        // Outlook shows an address as the name if it knows no other.
        let named = || smtp_address(self.name.as_deref()?);
        self.smtp.clone().or_else(listed).or_else(named)
    }

    /// The SMTP address, or else a stable one to which nothing can be delivered.
    pub(crate) fn address(&self, directory: &Directory) -> String {
        self.resolved(directory).unwrap_or_else(|| {
            let known = self.native.as_ref().or(self.name.as_ref());
            let known = known.map(|it| it.to_lowercase()).unwrap_or_default();
            let last = known.rsplit("/cn=").next().unwrap_or_default();
            let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_ .".contains(c);
            let words: Vec<_> = last.split([' ', '.']).filter(|it| !it.is_empty()).collect();
            let local = match !words.is_empty() && last.len() <= 64 && last.chars().all(is_plain) {
                true => words.join("."),
                false => blake3::hash(known.as_bytes()).to_hex()[..12].to_owned(),
            };
            format!("{local}{UNKNOWN_DOMAIN}")
        })
    }
}

/// A string that ends with a NUL of `width` bytes.
fn terminated(reader: &mut Reader<'_>, width: usize, code_page: Option<u32>) -> Option<String> {
    let mut units = reader.0.chunks_exact(width);
    let length = units.position(|unit| unit.iter().all(|byte| *byte == 0))?;
    Some(one_line(&decode(
        reader.take((length + 1) * width)?,
        code_page,
    )))
}

/// The address in `text`, if it can stand in a header without quotes.
pub(crate) fn smtp_address(text: &str) -> Option<String> {
    let quoted = |open, close| text.strip_prefix(open)?.strip_suffix(close);
    let text = quoted('<', '>')
        .or_else(|| quoted('\'', '\''))
        .unwrap_or(text);
    let text = match text.split_at_checked(5) {
        Some((prefix, rest)) if prefix.eq_ignore_ascii_case("smtp:") => rest,
        _ => text,
    };
    let (local, domain) = text.split_once('@')?;
    let is_special = |c: char| c.is_whitespace() || c.is_control() || "()<>[]:;@\\,\"".contains(c);
    let is_atom = |part: &str| !part.is_empty() && !part.contains(is_special);
    let is_x500 = text.starts_with('/') && text.contains('=');
    (is_atom(local) && is_atom(domain) && text.len() <= 254 && !is_x500).then(|| text.to_owned())
}
