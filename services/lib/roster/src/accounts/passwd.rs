//! Dovecot's passwd-file and docker-mailserver's `postfix-accounts.cf`.

use postino_types::Secret;

use super::{Layout, Row, limits};
use crate::Notes;
use crate::status::is_among;

/// Extra fields that describe the old server's storage or tuning, and so need no warning.
const LOCAL_FIELDS: &str = "uid gid home chroot mail mail_path mail_home mail_driver mail_location \
    mail_inbox_path mail_index_path mail_debug sieve sieve_dir nice nodelay reason";
/// Extra fields with which a right password alone does not log in, or another server decides that.
const LIMITING_FIELDS: &str = "allow_nets allow_real_nets delay_until noauthenticate nopassword \
    proxy proxy_maybe proxy_always host tempfail";

/// The fields of a line.
pub(super) struct Format {
    separator: char,
    count: usize,
}

/// `user:password:uid:gid:gecos:home:shell:extra fields`.
pub(super) const DOVECOT: Format = Format {
    separator: ':',
    count: 8,
};
/// `user|password|extra fields`.
pub(super) const DOCKER_MAILSERVER: Format = Format {
    separator: '|',
    count: 3,
};

impl Format {
    /// `None` if the line has no values, or is skipped.
    pub(super) fn row(&self, line: u64, text: &str, notes: &mut Notes) -> Option<Row> {
        let Self { separator, count } = *self;
        let fields: Vec<&str> = text.splitn(count, separator).collect();
        if fields.iter().all(|field| field.trim().is_empty()) {
            return None;
        }
        let [name, password, ..] = fields[..] else {
            notes.skip(line, format!("expected user{separator}password"));
            return None;
        };
        // A spreadsheet quotes every field. Quotes around the password alone are part of it.
        let both = unquoted(name).zip(unquoted(password));
        let (name, password) = both.unwrap_or((name, password));
        let mut row = Row {
            line,
            layout: Layout::Hashes,
            name: name.to_owned(),
            password: Secret::new(password),
            scheme: None,
            quota: None,
            disabled: false,
            limit: None,
            display_name: String::new(),
            kind: super::AccountKind::User,
        };
        let extra = fields.get(count - 1).copied().unwrap_or_default();
        if let Some(expires) = shadow_expiry(&fields) {
            let cause = "Postino cannot let an account expire";
            let remedy = "delete the fields after the password";
            row.limit = expires.then(|| limits::problem(line, cause, remedy));
            return Some(row);
        }
        let mut extra = (1..).zip(extra.split_whitespace());
        let applied =
            extra.try_for_each(|(number, field)| extra_field(number, field, &mut row, notes));
        if applied.is_none() {
            notes.skip(
                line,
                "the quota is not understood; write it as *:storage=1G",
            );
        }
        applied.map(|()| row)
    }
}

fn unquoted(field: &str) -> Option<&str> {
    field.strip_prefix('"')?.strip_suffix('"')
}

/// Whether the account expires, on a date or after its password; `None` unless the line is one of shadow(5).
fn shadow_expiry(fields: &[&str]) -> Option<bool> {
    let [_, _, _, _, password_days, _, grace_days, rest] = fields[..] else {
        return None;
    };
    let date = rest.trim_end().strip_suffix(':')?;
    let is_set = |days: &str| days.parse::<u64>().is_ok();
    let ends = |days: &str| is_set(days) && (days == "0" || !limits::is_never(days));
    let is_shadow = date.is_empty() || date.parse::<i64>().is_ok();
    is_shadow.then(|| ends(date) || is_set(grace_days) && ends(password_days))
}

/// Applies one `key=value`. `None` if it is a quota that cannot be read.
fn extra_field(number: usize, field: &str, row: &mut Row, notes: &mut Notes) -> Option<()> {
    let size = |value: &str, unit| crate::quota::size(value, unit).ok();
    let (key, value) = field.split_once('=').unwrap_or((field, ""));
    // Dovecot allows suffixes such as `:protected`.
    let key = key.split_once(':').map_or(key, |(key, _)| key);
    match key.strip_prefix("userdb_").unwrap_or(key) {
        // With a variable, the field may apply to only some protocols or clients.
        "nologin" | "fail" | "deny" if !value.contains('%') => row.disabled = true,
        "quota_storage_size" => row.quota.get_or_insert_default().bytes = size(value, Some(1))?,
        "quota_message_count" => row.quota.get_or_insert_default().messages = value.parse().ok()?,
        key if key.starts_with("quota_rule") && value.starts_with("*:") => {
            let quota = row.quota.get_or_insert_default();
            for limit in value.split(':').skip(1) {
                match limit.split_once('=')? {
                    ("storage", value) => quota.bytes = size(value, Some(1024))?,
                    ("bytes", value) => quota.bytes = size(value, Some(1))?,
                    ("messages", value) => quota.messages = value.parse().ok()?,
                    _ => return None,
                }
            }
        }
        key if key.starts_with("quota") => {
            notes.warn(row.line, "only the quota rule for * is imported")
        }
        "allow_nets" | "allow_real_nets" if limits::is_everywhere(value) => {}
        key if is_among(LIMITING_FIELDS, key) || is_among("nologin fail deny", key) => {
            let cause = format!("Postino has nothing like {key}");
            row.limit = Some(limits::problem(row.line, &cause, &format!("delete {key}")));
        }
        "acl_groups" if value.is_empty() => {}
        // The account alone has no share. Copying an ACL applies a group's denials only to its members here.
        "acl_groups" => {
            let why = format!(
                "acl_groups is left out; before you copy any mail, add the user to these groups, or the \
                 user may get rights that an ACL denies to them: {value}"
            );
            notes.warn(row.line, why);
        }
        "user" if value.eq_ignore_ascii_case(row.name.trim()) => {}
        key if is_among(LOCAL_FIELDS, key) || field.bytes().all(|it| it == b':') => {}
        _ => {
            // Any other text may be the end of a password that has the separator.
            let name = match key.starts_with("userdb_") {
                true => format!("the extra field {key}"),
                false => format!("extra field {number}"),
            };
            let why = format!(
                "{name} is left out, and may limit the user; if not, delete it in a copy of the file"
            );
            notes.skip(row.line, why);
        }
    }
    Some(())
}
