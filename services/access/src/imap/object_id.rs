//! Object ids (RFC 8474). Clients keep them, so their form must not change.

use std::fmt;

use data_encoding::HEXLOWER;
use postino_types::AccountId;

/// The id of an email or a thread: a letter and 16 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ObjectId([u8; 17]);

impl ObjectId {
    fn new(letter: u8, number: u64) -> Self {
        let mut text = [letter; 17];
        HEXLOWER.encode_mut(&number.to_be_bytes(), &mut text[1..]);
        Self(text)
    }
}

impl PartialEq<&str> for ObjectId {
    fn eq(&self, text: &&str) -> bool {
        self.0 == text.as_bytes()
    }
}

impl AsRef<[u8]> for ObjectId {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.escape_ascii().fmt(f)
    }
}

/// EMAILID. Copies of a message share it.
pub(super) fn email(id: u64) -> ObjectId {
    ObjectId::new(b'E', id)
}

/// THREADID; `None` while the store has assigned none.
pub(super) fn thread(id: u64) -> Option<ObjectId> {
    (id != 0).then(|| ObjectId::new(b'T', id))
}

/// MAILBOXID. It changes with UIDVALIDITY, since it promises that UIDs stay valid (section 4).
/// That of a shared mailbox names its owner, because each account counts its mailboxes from 1.
pub(super) fn mailbox(owner: Option<AccountId>, id: u64, uid_validity: u32) -> String {
    match owner {
        Some(owner) => format!("M{id:x}-{uid_validity:x}-{:x}", owner.get()),
        None => format!("M{id:x}-{uid_validity:x}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_forms_are_fixed() {
        assert_eq!(email(0x1000_0000_00ab), "E00001000000000ab");
        assert_ne!(email(0x1000_0000_00ab), "E00001000000000AB");
        assert_eq!(thread(u64::MAX).unwrap().to_string(), "Tffffffffffffffff");
        assert_eq!(thread(0), None);
        assert_eq!(mailbox(None, 17, 255), "M11-ff");
        assert_eq!(mailbox(Some(AccountId::new(10)), 17, 255), "M11-ff-a");
    }
}
