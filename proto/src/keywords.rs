//! The limits on the keywords of a mailbox. Apply uses these values, so a change needs a feature level.

use crate::store::v1::SpecialUse;

/// Keywords in use in one mailbox.
pub const LIMIT: usize = 256;
/// The same in Trash, from feature level 11.
pub const TRASH_LIMIT: usize = 480;

/// Keywords that clients and Postino set by themselves. From feature level 11 they do not count towards a limit.
pub const WELL_KNOWN: [&str; 13] = [
    "$Forwarded",
    "$Important",
    "$Junk",
    "$MDNSent",
    "$muted",
    "$new",
    "$NotJunk",
    "$Phishing",
    "$SubmitPending",
    "$Submitted",
    "Junk",
    "NonJunk",
    "NotJunk",
];

/// Whether this is one of [`WELL_KNOWN`], in any case.
pub fn is_well_known(name: &str) -> bool {
    WELL_KNOWN.iter().any(|it| it.eq_ignore_ascii_case(name))
}

/// The limit from feature level 11, for a mailbox with this `SpecialUse`.
pub fn limit(special_use: i32) -> usize {
    match special_use == i32::from(SpecialUse::Trash) {
        true => TRASH_LIMIT,
        false => LIMIT,
    }
}
