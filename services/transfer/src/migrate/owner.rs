//! Detects a master login that sees only a part of the account.
//!
//! Without `acl_user`, Dovecot applies the ACLs to the master user's own name, and hides each folder
//! that is not shared with it. Those folders would look deleted.

use super::account::Failure;
use super::logins::Login;
use super::server::SourceError;
use super::source::{Listed, Source};

/// Fails if a master user is evidently not treated as the owner.
pub(super) async fn check(
    source: &mut Source<'_>,
    login: &Login,
    listed: &[Listed],
) -> Result<(), Failure> {
    let Some(master) = &login.master else {
        return Ok(());
    };
    let has_acls = source.has_acls().await?;
    // Dovecot's owner may lack rights on INBOX. For a folder that does not exist, Dovecot answers with
    // the default rights, which a stranger lacks. Other servers refuse the command.
    if has_acls && let Some(separator) = listed.iter().find_map(|line| line.separator) {
        let absent = format!("INBOX{separator}postino-no-such-folder");
        let defaults = source.rights(&absent).await?;
        if defaults.is_some_and(|letters| letters.contains('l')) {
            return Ok(());
        }
    }
    if let Err(error) = source.examine("INBOX").await {
        return Err(match error {
            SourceError::Refused(why) => Failure::NotOwner(format!("INBOX: {why}")),
            error => error.into(),
        });
    }
    if !has_acls {
        return Ok(());
    }
    let rights = source.rights("INBOX").await?;
    let acl = match source.acl("INBOX").await {
        Err(SourceError::Refused(_) | SourceError::Broken(_)) => Vec::new(),
        acl => acl?,
    };
    match is_stranger(rights.as_deref(), &acl, master, &login.user) {
        true => Err(Failure::NotOwner("INBOX is only shared with it".to_owned())),
        false => Ok(()),
    }
}

/// Judges the answers to MYRIGHTS and GETACL for INBOX. Dovecot adds an entry for the name to which it
/// applies the ACL, even without rights.
fn is_stranger(rights: Option<&str>, acl: &[(String, String)], master: &str, user: &str) -> bool {
    // The source may add or remove the user's domain.
    let local = |name: &str| name.split('@').next().unwrap_or_default().to_lowercase();
    let names_user = acl.iter().any(|(name, _)| local(name) == local(user));
    let of_master = acl
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(master));
    rights.is_some_and(|letters| !letters.contains('a'))
        || of_master.is_some_and(|(_, letters)| letters.is_empty() || !names_user)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_inbox_is_not_taken_for_the_owners() {
        const ALL: &str = "lrwstipekxacd";
        for (rights, acl, expected) in [
            // Dovecot 2.3.19 without `acl_user`.
            (Some("lr"), vec![], true),
            (Some(ALL), vec![("$staff", ALL), ("root", "")], true),
            (Some(ALL), vec![("root", ALL)], true),
            // With it.
            (Some(ALL), vec![("$staff", "lr"), ("ann@a.org", ALL)], false),
            (Some(ALL), vec![("root", ALL), ("ann@a.org", ALL)], false),
            // Servers that shorten the owner's name, omit it, or do not answer.
            (Some(ALL), vec![("root", ALL), ("Ann", ALL)], false),
            (Some(ALL), vec![("bob", "lr")], false),
            (None, vec![], false),
        ] {
            let acl = Vec::from_iter(acl.iter().map(|it| (it.0.to_owned(), it.1.to_owned())));
            let found = is_stranger(rights, &acl, "root", "ann@a.org");
            assert_eq!(found, expected, "{rights:?} {acl:?}");
        }
    }
}
