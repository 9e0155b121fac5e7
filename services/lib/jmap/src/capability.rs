//! The names of the capabilities that the server has.

/// RFC 8620.
pub const CORE: &str = "urn:ietf:params:jmap:core";
/// RFC 8621 section 1.3.1.
pub const MAIL: &str = "urn:ietf:params:jmap:mail";
/// RFC 8621 section 1.3.2.
pub const SUBMISSION: &str = "urn:ietf:params:jmap:submission";
/// RFC 8621 section 1.3.3.
pub const VACATION: &str = "urn:ietf:params:jmap:vacationresponse";
/// RFC 9425.
pub const QUOTA: &str = "urn:ietf:params:jmap:quota";
/// RFC 9661.
pub const SIEVE: &str = "urn:ietf:params:jmap:sieve";
/// The extensions for Postino's web mail.
pub const WEBMAIL: &str = "urn:postino:params:jmap:webmail";

/// RFC 9749. It belongs to no account, so it is not in [`ALL`].
pub const VAPID: &str = "urn:ietf:params:jmap:webpush-vapid";

/// RFC 9670 section 1.5.1.
pub const PRINCIPALS: &str = "urn:ietf:params:jmap:principals";
/// RFC 9670 section 1.5.2. It appears only in `accountCapabilities`.
pub const OWNER: &str = "urn:ietf:params:jmap:principals:owner";
/// The `shareWith` property and the `mayShare` right of mailboxes.
pub const MAIL_SHARE: &str = "urn:ietf:params:jmap:mail:share";

/// Those of sharing, which a user's own account has beside [`ALL`].
pub const SHARING: &[&str] = &[PRINCIPALS, MAIL_SHARE];

/// Those that accounts have.
pub const ALL: [&str; 7] = [CORE, MAIL, SUBMISSION, VACATION, QUOTA, SIEVE, WEBMAIL];

/// RFC 9610.
pub const CONTACTS: &str = "urn:ietf:params:jmap:contacts";
/// Postino's methods for the calendar of web mail.
pub const CALENDAR: &str = "urn:postino:params:jmap:calendar";

/// The capabilities for address books and calendars, which a request may also use.
pub const COLLECTIONS: &[&str] = &[CONTACTS, CALENDAR];
