//! The columns that limit a login to protocols, networks or times. Postino has no such limits for an account,
//! so it disables the account instead.

use crate::status::{is_among, yes_or_no};
use crate::table::{Record, Table, normalised, optional};
use crate::{Field, Problem, Remedy};

// Headings, and their parts, in normalised form.
/// The protocols that an account here can use.
const PROTOCOLS: &str = "imap imap4 imaps pop pop3 pop3s smtp smtps smtpauth submission send sending \
    smtpclientauthentication sieve managesieve owa webmail sogo dav caldav carddav";
const ALLOWING: &str = "enable enabled allow allowed access active can";
const FORBIDDING: &str = "disable disabled deny denied block blocked no";
const NETWORKS: &str = "allownets allowrealnets allowednets allowednetworks allowedips allowips \
    allowedip allowedhosts iprestriction iprestrictions ipwhitelist ipallowlist loginips";
const OTHERS: &str = "accessrestriction protocols allowedprotocols allowedservices enabledservice \
    logonhours logonworkstations userworkstations";
const DATES: &str = "expires expiresat expireson expiry expirydate expiration expirationdate expire \
    expireat expiredate accountexpires accountexpiry accountexpirationdate shadowexpire validuntil \
    validto validfrom activeuntil enddate ablaufdatum gultigbis";
const SECOND_FACTOR: &str = "2svenrolled 2svenforced 2fa 2faenabled mfa mfaenabled mfastatus totp \
    totpenabled totpsecret twofactor twofactorenabled smartcardlogonrequired";
/// The bits of Active Directory's `userAccountControl`: disabled, locked out, needs a smart card, and
/// password expired.
const BLOCKING_BITS: u64 = 0x2 | 0x10 | 0x4_0000 | 0x80_0000;

/// Which values of a column limit the login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    /// Any but "yes".
    Allows,
    /// Any but "no".
    Forbids,
    /// Any but a list of all networks.
    Networks,
    /// Any but "never".
    Date,
    /// As `Forbids`, if the old password is imported: alone, it did not log in.
    SecondFactor,
    AccountControl,
    /// None at all, in a column that says who is active. SQL's `active = 1` is false for NULL.
    Active,
}

impl Rule {
    fn of(table: &Table, column: usize) -> Option<Self> {
        let heading = normalised(table.heading(column));
        let name = heading.trim_start_matches("zimbra");
        let name = name.trim_end_matches("secured").trim_end_matches("tls");
        let is_protocol_with = |words: &str| {
            words.split(' ').any(|word| {
                let rest = name.strip_prefix(word).or(name.strip_suffix(word));
                rest.is_some_and(|it| is_among(PROTOCOLS, it))
            })
        };
        // A column "SMTP" may hold addresses.
        let has_flags = || table.values(column).all(|it| flag(it).is_some());
        Some(match name {
            "useraccountcontrol" => Self::AccountControl,
            _ if is_among(NETWORKS, name) => Self::Networks,
            _ if is_among(DATES, name) => Self::Date,
            _ if is_among(SECOND_FACTOR, name) => Self::SecondFactor,
            _ if is_among(OTHERS, name) || is_protocol_with(FORBIDDING) => Self::Forbids,
            _ if is_protocol_with(ALLOWING) => Self::Allows,
            _ if is_among(PROTOCOLS, name) && has_flags() => Self::Allows,
            _ => return None,
        })
    }

    fn limits(self, value: Option<&str>, has_password: bool) -> bool {
        let Some(value) = value.filter(|it| *it != "null") else {
            return self == Self::Active;
        };
        match self {
            Self::Allows => flag(value) != Some(true),
            Self::Forbids => flag(value) != Some(false),
            Self::Networks => !is_everywhere(value),
            Self::Date => !is_never(value),
            Self::SecondFactor => has_password && flag(value) != Some(false),
            Self::AccountControl => !value.parse().is_ok_and(|it: u64| it & BLOCKING_BITS == 0),
            Self::Active => false,
        }
    }
}

fn flag(value: &str) -> Option<bool> {
    match normalised(value).as_str() {
        "enabled" | "allowed" => Some(true),
        "disabled" | "none" => Some(false),
        word => yes_or_no(word),
    }
}

/// Whether a list of networks covers all of IPv4 and IPv6.
pub(super) fn is_everywhere(networks: &str) -> bool {
    let has = |all: &str| networks.split([',', ' ']).any(|it| it == all);
    has("0.0.0.0/0") && has("::/0")
}

/// Whether a date is one that SQL, shadow(5) or Active Directory uses for "never".
pub(super) fn is_never(date: &str) -> bool {
    let date = date.to_lowercase();
    let is_far = date.split(['-', '/', '.', ' ']).any(|it| it == "9999");
    let is_marker = is_among("0 -1 99999 9223372036854775807 never no false", &date);
    is_far || is_marker || date.starts_with("0000-00-00")
}

/// The problem of a user whom `cause` limits. `remedy` says how to lift the limit. The row may still be refused,
/// so the text does not say that the account exists.
pub(super) fn problem(line: u64, cause: &str, remedy: &str) -> Problem {
    let why = format!(
        "the login is left out, so the account can only be imported disabled: {cause}; to allow every login, {remedy}"
    );
    Problem::new(line, why)
}

/// The limiting columns of a table.
pub(super) struct Limits(Vec<(usize, Rule)>);

impl Limits {
    /// `unread` are the columns that have no other meaning.
    pub(super) fn of(table: &Table, unread: &[usize]) -> Self {
        let known = unread
            .iter()
            .filter_map(|it| Some((*it, Rule::of(table, *it)?)));
        let active = table.all(Field::Active);
        let active = active.filter(|it| table.values(*it).next().is_some());
        Self(known.chain(active.map(|it| (it, Rule::Active))).collect())
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = usize> {
        self.0.iter().map(|(column, _)| *column)
    }

    /// Fails if a column limits all of several users. That is the old server's policy, and no one could log in.
    pub(super) fn check(&self, table: &Table) -> Result<(), Problem> {
        for (column, rule) in self.0.iter().filter(|_| table.rows.len() > 1) {
            let is_policy = !matches!(rule, Rule::AccountControl | Rule::Active);
            let mut values = table.rows.iter().map(|row| optional(row, *column));
            if is_policy && values.all(|it| rule.limits(it, false)) {
                let why = format!(
                    "the column {} limits every login, which Postino cannot do; to allow every login, \
                     map the column to ignore",
                    table.name(*column)
                );
                return Err(Problem::new(table.line(), why).with(Remedy::MapColumn));
            }
        }
        Ok(())
    }

    /// Why the row's user must not log in, if a column limits the login.
    pub(super) fn find(&self, table: &Table, row: &Record, has_password: bool) -> Option<Problem> {
        let mut all = self.0.iter();
        let (column, rule) =
            all.find(|(at, rule)| rule.limits(optional(row, *at), has_password))?;
        let name = table.name(*column);
        if *rule == Rule::Active {
            let cause = format!("the column {name} is empty");
            return Some(problem(row.line, &cause, "write yes there"));
        }
        let cause = format!("Postino cannot apply the limit in the column {name}");
        Some(problem(row.line, &cause, "map the column to ignore").with(Remedy::MapColumn))
    }
}
