//! What a user's entry says beside names and addresses: expiry, the last password change, and Exchange's
//! settings.

use super::entry::Entry;

pub(super) const EXPIRY: &[&str] = &[
    "accountExpires",
    "shadowExpire",
    "pwdEndTime",
    "krbPrincipalExpiration",
];
/// Those of Active Directory, OpenLDAP's password policy, and FreeIPA.
pub(super) const PASSWORD_CHANGED: [&str; 3] = ["pwdLastSet", "pwdChangedTime", "krbLastPwdChange"];
const HIDDEN: &str = "msExchHideFromAddressLists";
const MAILBOX_TYPE: &str = "msExchRecipientTypeDetails";
/// The characters of a password stamp that are kept.
const STAMP_LIMIT: usize = 64;
const DAY_MS: u64 = 86_400_000;

/// The attributes that [`Details::of`] and [`has_expired`] read.
pub(super) fn attributes<'a>() -> Vec<&'a str> {
    [EXPIRY, &PASSWORD_CHANGED, &[HIDDEN, MAILBOX_TYPE]].concat()
}

#[derive(Default)]
pub(super) struct Details {
    /// Changes with the password. `None` if the server does not say.
    pub(super) password_stamp: Option<String>,
    /// Settings that have no effect here, each with its consequence.
    pub(super) unmapped: Vec<&'static str>,
}

impl Details {
    pub(super) fn of(entry: &Entry) -> Self {
        let stamp = PASSWORD_CHANGED
            .iter()
            .find_map(|it| entry.texts(it).next());
        let is_hidden = entry
            .texts(HIDDEN)
            .any(|it| it.eq_ignore_ascii_case("TRUE"));
        let hidden = "msExchHideFromAddressLists is not copied: the address book lists the user";
        let kind = entry.texts(MAILBOX_TYPE).find_map(mailbox_type);
        Self {
            password_stamp: stamp
                .filter(|it| !it.is_empty())
                .map(|it| it.chars().take(STAMP_LIMIT).collect()),
            unmapped: kind
                .into_iter()
                .chain(is_hidden.then_some(hidden))
                .collect(),
        }
    }
}

/// Each type has one value for a mailbox on premises, and one for a mailbox in Exchange Online.
fn mailbox_type(value: &str) -> Option<&'static str> {
    match value.parse::<u64>().ok()? {
        0x4 | 0x8_0000_0000 => Some(
            "a shared mailbox in Exchange is copied as an ordinary account; see postino account convert",
        ),
        0x10 | 0x20 | 0x2_0000_0000 | 0x4_0000_0000 => Some(
            "a room or equipment in Exchange is copied as an ordinary account; see postino account convert",
        ),
        _ => None,
    }
}

pub(super) fn has_expired(entry: &Entry, now_ms: u64) -> bool {
    // Days since 1970. -1 means never, and so does 0 for most programs (shadow(5)).
    let mut days = entry.texts("shadowExpire").flat_map(str::parse::<u64>);
    let times = entry.texts("pwdEndTime");
    let times = times.chain(entry.texts("krbPrincipalExpiration"));
    let mut times = times.filter_map(generalized_time);
    entry.has_expired(now_ms)
        || days.any(|day| day > 0 && day <= now_ms / DAY_MS)
        || times.any(|seconds| i128::from(seconds) * 1000 <= i128::from(now_ms))
}

/// Unix seconds, without the fraction (RFC 4517 section 3.3.13).
pub(super) fn generalized_time(text: &str) -> Option<i64> {
    let (time, zone) = text.split_at(text.find(['Z', '+', '-'])?);
    let digits = format!("{:0<14}", time.split(['.', ',']).next()?);
    let zone = format!("{:0<5}", zone.replace('Z', "+"));
    let time = jiff::Timestamp::strptime("%Y%m%d%H%M%S%z", digits + &zone);
    time.ok().map(jiff::Timestamp::as_second)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::ldap) fn entry(attributes: &[(&str, &str)]) -> Entry {
        let mut entry = Entry::default();
        for (name, value) in attributes {
            let values = vec![value.as_bytes().to_vec()];
            entry.attributes.push(((*name).to_owned(), values));
        }
        entry
    }

    #[test]
    fn a_user_expires_at_the_time_in_any_of_the_attributes() {
        let noon_of_1_march_2024 = 1_709_294_400_000;
        for (name, value, has) in [
            ("shadowExpire", "19783", true),
            ("shadowExpire", "19784", false),
            ("shadowExpire", "-1", false),
            ("shadowExpire", "0", false),
            ("pwdEndTime", "20240301120000Z", true),
            ("pwdEndTime", "20240301120001Z", false),
            ("pwdEndTime", "20240301115959.5Z", true),
            ("pwdEndTime", "202403011259+01", true),
            ("pwdEndTime", "2024030111-0130", false),
            ("pwdEndTime", "000001010000Z", true),
            ("pwdEndTime", "99991231235959Z", false),
            ("pwdEndTime", "soon-é", false),
            ("krbPrincipalExpiration", "20230101000000Z", true),
            ("accountExpires", "116444736000000000", true),
        ] {
            let found = has_expired(&entry(&[(name, value)]), noon_of_1_march_2024);
            assert_eq!(found, has, "{name}: {value}");
        }
    }

    #[test]
    fn each_server_has_its_own_password_stamp() {
        for name in ["pwdlastset", "pwdchangedtime", "krblastpwdchange"] {
            let stamp = Details::of(&entry(&[(name, "0")])).password_stamp;
            assert_eq!(stamp.as_deref(), Some("0"));
        }
        assert_eq!(Details::of(&entry(&[])).password_stamp, None);
    }

    #[test]
    fn only_special_mailboxes_of_exchange_are_reported() {
        for (kind, hidden, words) in [
            ("1", "FALSE", &[][..]),
            ("2147483648", "TRUE", &["address book"][..]),
            ("4", "TRUE", &["shared", "address book"][..]),
            ("34359738368", "FALSE", &["shared"][..]),
            ("16", "FALSE", &["room"][..]),
            ("17179869184", "FALSE", &["equipment"][..]),
        ] {
            let found = Details::of(&entry(&[(MAILBOX_TYPE, kind), (HIDDEN, hidden)])).unmapped;
            assert_eq!(found.len(), words.len(), "{kind}");
            assert!(found.iter().zip(words).all(|(it, word)| it.contains(word)));
        }
    }
}
