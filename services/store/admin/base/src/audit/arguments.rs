//! What a request asks for, as the audit log keeps it. The gate generates this for requests without a
//! `summary`.

use postino_proto::admin::v1::*;
use postino_proto::store::v1::script_change::Change;
use postino_proto::store::v1::script_key::Key;
use postino_proto::store::v1::{Account, ScriptChange, ScriptKey};

/// Characters of one argument that are kept.
pub const LIMIT: usize = 500;
/// The most conditions of a discovery query.
pub const CONDITIONS: usize = 1000;
/// The most characters of a condition's name.
pub const NAME_LIMIT: usize = 40;
/// The most accounts of one call of `Bulk`.
pub const BULK_ACCOUNTS: usize = 1000;

/// A request whose arguments can be recorded.
pub trait Arguments {
    /// Its arguments, without secrets.
    fn arguments(&self) -> Vec<AuditArgument>;

    /// Whether it begins an action. Later pages share the first one's record.
    fn is_first_page(&self) -> bool {
        true
    }
}

/// The arguments of a call on an account's mailboxes.
pub fn account_arguments(account: Option<Account>) -> Vec<AuditArgument> {
    let Account { account, shard } = account.unwrap_or_default();
    vec![
        argument("account", &account.to_string()),
        argument("shard", &shard.to_string()),
    ]
}

impl Arguments for DiscoveryRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let shown = |condition: &AuditArgument| {
            let name: String = condition.name.chars().take(NAME_LIMIT).collect();
            argument(&name, &condition.value)
        };
        self.query.iter().take(CONDITIONS).map(shown).collect()
    }
}

/// The record of a call for many accounts names each of them.
fn bulk_arguments(addresses: &[&str]) -> Vec<AuditArgument> {
    let named = addresses.iter().take(BULK_ACCOUNTS);
    let all = AuditArgument {
        value: Vec::from_iter(named.map(|address| argument("", address).value)).join(" "),
        ..argument("addresses", "")
    };
    vec![argument("count", &addresses.len().to_string()), all]
}

impl Arguments for AddAccountsRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        bulk_arguments(&Vec::from_iter(
            self.accounts.iter().map(|it| it.address.as_str()),
        ))
    }
}

impl Arguments for GetPasswordHashesRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        bulk_arguments(&Vec::from_iter(self.addresses.iter().map(String::as_str)))
    }
}

impl Arguments for MarkImportedRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        bulk_arguments(&Vec::from_iter(self.addresses.iter().map(String::as_str)))
    }
}

impl Arguments for AddProviderRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let mut all = vec![argument("domain", &self.domain)];
        all.extend(self.provider.iter().flat_map(Arguments::arguments));
        all
    }
}

impl Arguments for SetGlobalScriptRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        vec![
            argument("name", &self.name),
            argument("bytes", &self.source.len().to_string()),
        ]
    }
}

impl Arguments for SetDomainScriptRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let stage = self
            .stage()
            .as_str_name()
            .trim_start_matches("SCRIPT_STAGE_");
        vec![
            argument("domain", &self.domain),
            argument("stage", &stage.to_lowercase()),
            argument("bytes", &self.source.len().to_string()),
        ]
    }
}

/// An argument, cut to what is kept.
pub fn argument(name: &str, value: &str) -> AuditArgument {
    let mut kept: String = value.chars().take(LIMIT).collect();
    if kept.len() < value.len() {
        kept.push('…');
    }
    AuditArgument {
        name: name.to_owned(),
        value: kept,
    }
}

/// How a field is written.
pub(crate) trait Shown {
    fn shown(&self) -> String;
}

macro_rules! shown {
    ($($kind:ty),*) => {
        $(
            impl Shown for $kind {
                fn shown(&self) -> String {
                    self.to_string()
                }
            }
        )*
    };
}

shown!(String, u64, u32, bool);

impl Arguments for SyncDirectoryRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        vec![
            argument("domain", &self.domain),
            argument("dry_run", &self.dry_run.shown()),
            argument("force", &self.force.shown()),
        ]
    }
}

impl Arguments for AddDirectoryRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let settings = self.settings.clone().unwrap_or_default();
        // A URL with a password is refused only after this record.
        let urls = Vec::from_iter(settings.urls.into_iter().filter(|url| !url.contains('@')));
        vec![
            argument("domain", &settings.domain),
            argument("urls", &urls.shown()),
            argument("plaintext", &settings.plaintext.shown()),
            argument("base_dn", &settings.base_dn),
            argument("bind_dn", &settings.bind_dn),
            argument("user_filter", &settings.user_filter),
            argument("replace", &self.replace.shown()),
        ]
    }
}

impl Arguments for PutRuleRequest {
    fn arguments(&self) -> Vec<AuditArgument> {
        let rule = self.rule.clone().unwrap_or_default();
        let mut all = vec![
            argument("domain", &self.domain),
            argument("name", &rule.name),
            argument("replace", &self.replace.shown()),
            argument("position", &self.position.shown()),
            argument("dry_run", &self.dry_run.shown()),
            argument("disabled", &rule.disabled.shown()),
        ];
        let parts = [rule.condition_texts(), rule.action_texts()].concat();
        all.extend(parts.iter().map(|(name, text)| match text.is_empty() {
            true => argument(name, "true"),
            false => argument(name, text),
        }));
        all
    }
}

impl Shown for Option<String> {
    fn shown(&self) -> String {
        self.clone().unwrap_or_default()
    }
}

impl Shown for Option<u32> {
    fn shown(&self) -> String {
        self.map(u64::from).shown()
    }
}

impl Shown for Option<u64> {
    fn shown(&self) -> String {
        self.map(|number| number.to_string()).unwrap_or_default()
    }
}

impl Shown for Option<f64> {
    fn shown(&self) -> String {
        self.map(|number| number.to_string()).unwrap_or_default()
    }
}

impl Shown for Vec<String> {
    fn shown(&self) -> String {
        self.join(" ")
    }
}

impl Shown for Option<ScriptKey> {
    fn shown(&self) -> String {
        match self.as_ref().and_then(|script| script.key.as_ref()) {
            Some(Key::Name(name)) => format!("{name:?}"),
            Some(Key::Id(id)) => id.to_string(),
            None => "none".to_owned(),
        }
    }
}

/// Without the sources.
impl Shown for Vec<ScriptChange> {
    fn shown(&self) -> String {
        let shown = |change: &Change| match change {
            Change::Put(put) => format!("put {}", put.script.shown()),
            Change::Rename(it) => format!("rename {} to {:?}", it.script.shown(), it.new_name),
            Change::Delete(key) => format!("delete {}", Some(key.clone()).shown()),
            Change::Activate(key) => format!("activate {}", Some(key.clone()).shown()),
            Change::Vacation(vacation) => format!("vacation enabled:{}", vacation.enabled),
        };
        let changes = self.iter().flat_map(|one| &one.change);
        changes.map(shown).collect::<Vec<_>>().join(", ")
    }
}

impl Shown for Option<QueueFilter> {
    fn shown(&self) -> String {
        conditions(self.as_ref())
    }
}

impl Shown for Option<QuarantineFilter> {
    fn shown(&self) -> String {
        conditions(self.as_ref())
    }
}

impl Shown for Option<SearchHistoryRequest> {
    fn shown(&self) -> String {
        conditions(self.as_ref())
    }
}

/// The conditions of a filter that are set.
fn conditions(filter: Option<&impl Arguments>) -> String {
    let conditions = filter.into_iter().flat_map(Arguments::arguments);
    let conditions = conditions.filter(|one| !matches!(one.value.as_str(), "" | "0"));
    let conditions = conditions.map(|one| format!("{}:{}", one.name, one.value));
    conditions.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use postino_client::NAMED_LETTERS;
    use postino_proto::store::v1::Credential;

    use super::*;

    /// Else nobody could tell which others were removed.
    #[test]
    fn all_letters_that_can_be_named_at_once_are_kept() {
        let queue_ids = vec!["000304HMASW9NFZZZZZZZZZZ".to_owned(); NAMED_LETTERS];
        let all = queue_ids.join(" ");
        let request = RemoveLettersRequest {
            queue_ids,
            ..RemoveLettersRequest::default()
        };
        assert_eq!(request.arguments()[0].value, all);
    }

    #[test]
    fn secrets_are_left_out_and_long_lists_are_cut() {
        let request = SetPasswordRequest {
            address: "a@b.test".into(),
            credential: Some(Credential {
                password_hash: "$argon2id$secret".into(),
                ..Credential::default()
            }),
            revoke_app_passwords: true,
        };
        let shown = [
            argument("address", "a@b.test"),
            argument("revoke_app_passwords", "true"),
        ];
        assert_eq!(request.arguments(), shown);
        let request = AddAliasRequest {
            address: "all@b.test".into(),
            targets: vec!["ä@b.test".into(); 1000],
        };
        let targets = &request.arguments()[1];
        assert_eq!(targets.value.chars().count(), LIMIT + 1);
        assert!(targets.value.starts_with("ä@b.test ä@b.test ") && targets.value.ends_with('…'));
    }
}
