//! The responses of the ACL extension (RFC 4314 sections 3.6 to 3.8), and the shared namespaces.
//!
//! `mailbox` is a name in its wire form. Rights are letters of standard rights.

use postino_types::SEPARATOR;

use crate::request::{RIGHTS, VIRTUAL_RIGHTS};
use crate::string::{LiteralKind, put_astring};

/// Writes `ACL` with pairs of an identifier and its rights.
pub fn put_acl(out: &mut Vec<u8>, mailbox: &[u8], entries: &[(String, String)]) {
    let entries = entries.iter();
    let words = entries.flat_map(|(identifier, rights)| [identifier.clone(), with_virtual(rights)]);
    put(out, "ACL", mailbox, words);
}

/// Writes `LISTRIGHTS`. The identifier always has `required`, and can get each other right on its own.
pub fn put_list_rights(out: &mut Vec<u8>, mailbox: &[u8], identifier: &str, required: &str) {
    let (all, required) = (with_virtual(RIGHTS), with_virtual(required));
    let mut words = vec![identifier.to_owned(), required.clone()];
    let optional = all.chars().filter(|right| !required.contains(*right));
    words.extend(optional.map(String::from));
    put(out, "LISTRIGHTS", mailbox, words);
}

/// Writes `MYRIGHTS`.
pub fn put_my_rights(out: &mut Vec<u8>, mailbox: &[u8], rights: &str) {
    put(out, "MYRIGHTS", mailbox, [with_virtual(rights)]);
}

/// Writes `NAMESPACE` (RFC 2342) with the top levels of the other users' and the shared namespace, which
/// must need no escaping. Personal mailboxes have no prefix.
pub fn put_namespaces(out: &mut Vec<u8>, other_users: &str, shared: &str) {
    let space = |top: &str| format!("((\"{top}{SEPARATOR}\" \"{SEPARATOR}\"))");
    let (other_users, shared) = (space(other_users), space(shared));
    let line = format!("* NAMESPACE ((\"\" \"{SEPARATOR}\")) {other_users} {shared}\r\n");
    out.extend_from_slice(line.as_bytes());
}

/// A virtual right is shown with any of its members (section 2.1.1).
fn with_virtual(rights: &str) -> String {
    let mut letters = rights.to_owned();
    for (right, members) in VIRTUAL_RIGHTS {
        if members.chars().any(|member| rights.contains(member)) {
            letters.push(right);
        }
    }
    letters
}

fn put(out: &mut Vec<u8>, name: &str, mailbox: &[u8], words: impl IntoIterator<Item = String>) {
    out.extend_from_slice(format!("* {name} ").as_bytes());
    out.extend_from_slice(mailbox);
    for word in words {
        out.push(b' ');
        put_astring(out, &word, LiteralKind::Synchronizing);
    }
    out.extend_from_slice(b"\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_show_virtual_rights_and_quote_identifiers() {
        let mut out = Vec::new();
        let entries = [("a \"b".into(), "lrk".into()), ("c".into(), "e".into())];
        put_acl(&mut out, b"INBOX", &entries);
        put_list_rights(&mut out, b"INBOX", "anyone", "");
        put_list_rights(&mut out, b"INBOX", "bob", "lrswite");
        put_my_rights(&mut out, b"INBOX", RIGHTS);
        put_namespaces(&mut out, "A", "B");
        let expected = "* ACL INBOX \"a \\\"b\" lrkc c ed\r\n\
            * LISTRIGHTS INBOX anyone \"\" l r s w i p k x t e a c d\r\n\
            * LISTRIGHTS INBOX bob lrswited p k x a c\r\n\
            * MYRIGHTS INBOX lrswipkxteacd\r\n\
            * NAMESPACE ((\"\" \"/\")) ((\"A/\" \"/\")) ((\"B/\" \"/\"))\r\n";
        assert_eq!(String::from_utf8_lossy(&out), expected);
    }
}
