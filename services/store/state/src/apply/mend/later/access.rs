//! Keeps later revocations. No app password, token or right is taken over that was granted later.

use postino_proto::application::SETTINGS;
use postino_proto::store::v1::{
    AdminRole, ApplicationSettings, Credential, DocumentKind, DocumentWrite, Grant, LoginTokenKind,
    SetDisabledCommand, WriteDocumentsCommand,
};
use postino_store_db::{DbError, Family};
use prost::Message as _;

use super::{Account, Newest};
use crate::apply::accounts::documents;
use crate::apply::directory::entries::record_disabled;
use crate::apply::directory::suspension;
use crate::apply::mend::{Finding, NO_PASSWORD, Shard};
use crate::model::{Rows, account, applications, directory, grants, names};

pub(super) fn keep_credential(
    account: &Account<'_>,
    newest: &Newest<'_>,
) -> Result<Option<Finding>, DbError> {
    let (id, home) = (account.id, account.home);
    let old = account::find_credential(&home.db, home.space, id)?;
    let new = account::find_credential(&newest.home.db, newest.home.space, id)?;
    let (Some(old), Some(new)) = (old, new) else {
        return Ok(None);
    };
    // Mending has made up the newest one.
    if new.password_hash == NO_PASSWORD {
        return Ok(None);
    }
    let (mut kept, said) = revoke(&old, new);
    if kept == old {
        return Ok(None);
    }
    kept.epoch = old.epoch + 1;
    home.change(|commit| {
        commit.put(Family::Mailbox, account::credential(home.space, id), &kept);
        Ok(())
    })?;
    if kept.suspended && !old.suspended {
        let command = SetDisabledCommand {
            account: id,
            disabled: true,
            suspension: true,
            ..SetDisabledCommand::default()
        };
        let recorded = account
            .directory
            .change(|commit| suspension::record(commit, &command).map(drop));
        super::refusal(recorded)?;
    }
    if kept.is_disabled_singly() && !old.is_disabled_singly() {
        let profile = names::profile(&newest.directory.db, newest.directory.space, id)?;
        let command = SetDisabledCommand {
            account: id,
            disabled: true,
            by_source: profile.disabled_by_source,
            ..SetDisabledCommand::default()
        };
        // A removed account has no entry.
        let recorded = account
            .directory
            .change(|commit| record_disabled(commit, &command).map(drop));
        super::refusal(recorded)?;
    }
    Ok((!said.is_empty()).then(|| account.finding(said.join("; "))))
}

/// `old` with the password and second factor of `new`, and without the logins that `new` lacks. Also says what has
/// changed, except for ended sessions.
fn revoke(old: &Credential, new: Credential) -> (Credential, Vec<String>) {
    let mut said = Vec::new();
    // A rehash appends a proof of the imported hash, after a space.
    let import = |of: &Credential| of.import_id.split(' ').next().map(str::to_owned);
    let is_rehashed = !old.import_id.is_empty() && import(old) == import(&new);
    let mut kept = old.clone();
    if new.password_hash != old.password_hash && !is_rehashed {
        said.push("its newest password".to_owned());
        kept = Credential {
            epoch: old.epoch,
            app_passwords: kept.app_passwords,
            web: kept.web,
            ..new.clone()
        };
    }
    if new.is_disabled_singly() && !old.is_disabled_singly() {
        said.push("it is disabled".to_owned());
    }
    if new.suspended && !old.suspended {
        said.push("it is suspended".to_owned());
    }
    kept.set_access(
        old.is_disabled_singly() || new.is_disabled_singly(),
        old.suspended || new.suspended,
    );
    kept.app_passwords.retain(|password| {
        let is_valid = new.app_passwords.iter().any(|it| it.mac == password.mac);
        said.extend((!is_valid).then(|| format!("app password {:?} is revoked", password.name)));
        is_valid
    });
    let newest = new.web.unwrap_or_default();
    if kept.web.is_some() || newest.totp.is_some() {
        let web = kept.web.get_or_insert_default();
        web.tokens.retain(|token| {
            let is_valid = newest.tokens.iter().any(|it| it.hash == token.hash);
            let is_named = !is_valid && token.kind() != LoginTokenKind::Session;
            said.extend(is_named.then(|| format!("token {:?} is revoked", token.name)));
            is_valid
        });
        if web.totp.as_ref().map(|it| &it.secret) != newest.totp.as_ref().map(|it| &it.secret) {
            said.push("its newest TOTP setting".to_owned());
        }
        // Also with the same secret: a recovery code works only once.
        web.totp = newest.totp;
        web.enrolment
            .take_if(|it| Some(&*it) != newest.enrolment.as_ref());
    }
    (kept, said)
}

/// Deletes the webhooks that the account no longer has.
pub(super) fn keep_webhooks(
    account: &Account<'_>,
    newest: &Newest<'_>,
) -> Result<Option<Finding>, DbError> {
    let (id, home) = (account.id, account.home);
    let mut kept = applications::settings(&home.db, home.space, id)?;
    let new = applications::settings(&newest.home.db, newest.home.space, id)?.webhooks;
    let before = kept.webhooks.len();
    kept.webhooks
        .retain(|old| new.iter().any(|it| it.id == old.id));
    let removed = before - kept.webhooks.len();
    if removed == 0 {
        return Ok(None);
    }
    // A removed account takes no writes, and gets no events.
    let refusal = super::refusal(put_settings(home, id, &kept))?;
    let what = format!("webhooks that are removed: {removed}");
    Ok(refusal.is_none().then(|| account.finding(what)))
}

fn put_settings(home: &Shard, account: u64, settings: &ApplicationSettings) -> Result<(), DbError> {
    let write = DocumentWrite {
        kind: DocumentKind::Application.into(),
        id: SETTINGS.to_owned(),
        value: settings.encode_to_vec().into(),
        ..DocumentWrite::default()
    };
    let command = WriteDocumentsCommand {
        account,
        writes: vec![write],
    };
    home.change(|commit| documents::write(commit, command).map(drop))
}

pub(super) fn keep_grant(
    account: &Account<'_>,
    newest: &Shard,
) -> Result<Option<Finding>, DbError> {
    let (id, dir) = (account.id, account.directory);
    let Some(old) = grants::find(&dir.db, dir.space, id)? else {
        return Ok(None);
    };
    let mut kept = common(
        &old,
        &grants::find(&newest.db, newest.space, id)?.unwrap_or_default(),
    );
    for domain in std::mem::take(&mut kept.domains) {
        let key = directory::domain(dir.space, &domain);
        let row = Rows::get(&dir.db, Family::Directory, key)?;
        kept.domains.extend(row.map(|_| domain));
    }
    if kept == old {
        return Ok(None);
    }
    let is_revoked = !kept.global && kept.domains.is_empty();
    dir.change(|commit| {
        let key = grants::key(dir.space, id);
        match is_revoked {
            true => commit.rows.delete(Family::Directory, key),
            false => commit.put(Family::Directory, key, &kept),
        }
        Ok(())
    })?;
    Ok(Some(account.finding(match is_revoked {
        true => "its admin rights are revoked",
        false => "its admin rights are reduced",
    })))
}

/// The rights that both grants give.
fn common(old: &Grant, new: &Grant) -> Grant {
    let rank = |role: &AdminRole| match role {
        AdminRole::ReadOnly => 0,
        AdminRole::HelpDesk => 1,
        AdminRole::Full => 2,
    };
    let covers = |grant: &Grant, domain: &String| grant.global || grant.domains.contains(domain);
    let named = if old.global { new } else { old };
    let domains = named.domains.iter().filter(|it| covers(new, it));
    Grant {
        global: old.global && new.global,
        domains: domains.cloned().collect(),
        role: std::cmp::min_by_key(old.role(), new.role(), rank).into(),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use postino_proto::store::v1::{AccountWebhook, AppPassword, LoginToken, WebLogins};
    use postino_store_db::{Db, DbSettings};
    use postino_store_raft::Place;
    use postino_types::ShardId;

    use super::*;

    /// With one app password and one API token for each name.
    fn credential(hash: &str, names: &[&'static str]) -> Credential {
        let password = |name: &&'static str| AppPassword {
            name: (*name).to_owned(),
            mac: Bytes::from_static(name.as_bytes()),
            ..AppPassword::default()
        };
        let token = |name: &&'static str| LoginToken {
            name: (*name).to_owned(),
            hash: Bytes::from_static(name.as_bytes()),
            kind: LoginTokenKind::Mail.into(),
            ..LoginToken::default()
        };
        Credential {
            password_hash: hash.to_owned(),
            app_passwords: names.iter().map(password).collect(),
            web: Some(Box::new(WebLogins {
                tokens: names.iter().map(token).collect(),
                ..WebLogins::default()
            })),
            ..Credential::default()
        }
    }

    #[test]
    fn revoked_logins_stay_revoked_and_later_ones_are_not_added() {
        let old = credential("old", &["phone", "laptop"]);
        let (kept, said) = revoke(&old, credential("new", &["laptop", "tablet"]));
        assert_eq!(kept, credential("new", &["laptop"]));
        assert_eq!(said.len(), 3, "{said:?}");
        assert_eq!(revoke(&old, old.clone()), (old, Vec::new()));
    }

    #[test]
    fn an_account_is_disabled_if_it_was_then_or_is_now() {
        let (enabled, mut disabled) = (credential("same", &[]), credential("same", &[]));
        disabled.disabled = true;
        assert!(revoke(&enabled, disabled.clone()).0.disabled);
        let mut suspended = enabled.clone();
        suspended.set_access(false, true);
        assert_eq!(revoke(&enabled, suspended.clone()).0, suspended);
        assert!(revoke(&disabled, suspended).0.stays_disabled);
        assert!(revoke(&disabled, enabled).0.disabled);
    }

    #[test]
    fn a_rehash_is_no_new_password() {
        let (mut old, mut new) = (credential("{MD5}", &[]), credential("$argon2id$", &[]));
        (old.import_id, new.import_id) = ("import:a".to_owned(), "import:a proof".to_owned());
        assert_eq!(revoke(&old, new), (old, Vec::new()));
    }

    #[test]
    fn admin_rights_only_shrink() {
        let grant = |domains: &[&str], role: AdminRole| Grant {
            global: domains.is_empty(),
            domains: domains.iter().map(|it| (*it).to_owned()).collect(),
            role: role.into(),
        };
        let (all, a) = (grant(&[], AdminRole::Full), grant(&["a"], AdminRole::Full));
        assert_eq!((common(&all, &a), common(&a, &all)), (a.clone(), a.clone()));
        assert_eq!(common(&all, &Grant::default()), Grant::default());
        let both = grant(&["a", "b"], AdminRole::ReadOnly);
        assert_eq!(common(&both, &a), grant(&["a"], AdminRole::ReadOnly));
    }

    #[test]
    fn a_webhook_stays_only_if_both_states_have_it() {
        let folder = tempfile::tempdir().unwrap();
        let db = Db::open(folder.path(), &DbSettings::default()).unwrap();
        let settings = |ids: &[u64]| {
            let webhook = |id: &u64| AccountWebhook {
                id: *id,
                ..AccountWebhook::default()
            };
            ApplicationSettings {
                webhooks: ids.iter().map(webhook).collect(),
                suppression: true,
                discard_reports: false,
            }
        };
        let shard = |number: u32, ids: &[u64]| {
            let shard = Shard {
                db: db.clone(),
                space: db.space(ShardId::new(number)).unwrap(),
                end: Place::default(),
                gaps: Vec::new(),
            };
            let created = shard.change(|commit| {
                commit.put_account(7, &account::AccountRow::default());
                Ok(())
            });
            created.unwrap();
            put_settings(&shard, 7, &settings(ids)).unwrap();
            shard
        };
        let (then, now) = (shard(1, &[1, 2]), shard(2, &[2, 3]));
        let account = Account {
            id: 7,
            address: String::new(),
            directory: &then,
            home: &then,
        };
        let newest = Newest {
            directory: &now,
            home: &now,
        };
        assert!(keep_webhooks(&account, &newest).unwrap().is_some());
        let kept = applications::settings(&db, then.space, 7).unwrap();
        assert_eq!(kept, settings(&[2]));
        assert_eq!(keep_webhooks(&account, &newest).unwrap(), None);
    }
}
