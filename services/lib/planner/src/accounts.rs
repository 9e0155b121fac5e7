//! The accounts of a file: finds each by its address, and turns the decision into steps.

use std::collections::BTreeMap;

use postino_credential::GivenPassword;
use postino_roster::{Account, AccountKind, Quota, waiting_warning};

use crate::inventory::{domain_of, key};
use crate::{
    Change, Decision, Existing, Found, Kind, NewAccount, Origin, Outcome, Password, Planner,
    Report, Source, Step, Update, Wanted, some_of,
};

/// The most accounts that a report names for one quota.
const SAME_QUOTA: usize = 20;

/// The first accounts with a quota that their entries lack, and their number, by bytes and messages. Nothing records
/// whether a quota is the default, an administrator's or an earlier file's, so it stays.
pub(crate) type KeptQuotas = BTreeMap<(u64, u64), (Vec<String>, usize)>;

impl From<Account> for Wanted {
    fn from(row: Account) -> Self {
        let kind = match row.kind {
            AccountKind::User => Kind::User,
            AccountKind::Shared => Kind::Shared,
            AccountKind::Room => Kind::Room,
        };
        Self {
            name: Some(row.name).filter(|it| !it.is_empty()),
            disabled: Some(row.disabled),
            quota: row.quota,
            password: row.password,
            ..Self::new(row.address, kind)
        }
    }
}

impl Planner {
    /// The steps for an account; none if it is refused. `password` compares it with the existing account.
    pub fn account(
        &mut self,
        line: u64,
        wanted: Wanted,
        password: Option<Password>,
        report: &mut Report,
    ) -> Vec<Step> {
        let found = self.account_at(&wanted.address.folded(), password);
        let mut decision = match self.decide(&wanted, &found) {
            Ok(decision) => decision,
            Err(refusal) => {
                self.refuse(line, refusal, report);
                return Vec::new();
            }
        };
        for warning in decision.warnings.drain(..) {
            report.warn(line, warning);
        }
        if let Found::Existing(old) = found {
            self.note_kept_quota(&wanted, &old, &decision);
            return self.changes(line, wanted, password, decision);
        }
        self.warn_of_waiting(line, domain_of(&wanted.address.folded()), report);
        let replaced = decision.replaced.iter();
        let replaced = replaced.filter_map(|it| self.inventory.mappings.get(&key(it)));
        let removal = |old| Step::removal(line, old, !self.is_confirmed);
        let mut steps = Vec::from_iter(replaced.map(removal));
        steps.push(addition(line, wanted, decision));
        steps
    }

    /// Adds the warnings that concern many accounts. Call it after the last one.
    pub fn summarise(&self, report: &mut Report) {
        for (&(bytes, messages), (first, count)) in &self.kept_quotas {
            let (quota, all) = (Quota { bytes, messages }, some_of(first, *count));
            let why = format!("these accounts have no quota in the file, and keep {quota}: {all}");
            report.warn(0, why);
        }
    }

    fn account_at(&self, key: &str, password: Option<Password>) -> Found {
        let Some(entry) = self.inventory.entries.get(key) else {
            return match self.inventory.removed.contains(key) {
                true => Found::Removed,
                false => Found::Nothing,
            };
        };
        Found::Existing(Existing {
            address: entry.address.clone(),
            kind: match (entry.shared, entry.room) {
                (false, _) => Kind::User,
                (true, false) => Kind::Shared,
                (true, true) => Kind::Room,
            },
            name: entry.name.clone(),
            disabled: entry.disabled,
            disabled_by_source: password.is_some_and(|it| it.origin == Origin::DisablingFile),
            quota: Quota {
                bytes: entry.quota_octets,
                messages: entry.quota_messages,
            },
            password,
            aliases: Vec::new(),
        })
    }

    fn note_kept_quota(&mut self, wanted: &Wanted, old: &Existing, decision: &Decision) {
        let is_mirrored = self.source == Source::Mirror && decision.protection.is_none();
        if is_mirrored && wanted.quota.is_none() && old.quota != Quota::default() {
            let quota = (old.quota.bytes, old.quota.messages);
            let (first, count) = self.kept_quotas.entry(quota).or_default();
            first.extend((*count < SAME_QUOTA).then(|| wanted.address.to_string()));
            *count += 1;
        }
    }

    fn warn_of_waiting(&mut self, line: u64, domain: &str, report: &mut Report) {
        let until = match self.source {
            Source::Manifest => return,
            Source::Console => "they are switched",
            _ => "you run postino account switch",
        };
        if self.inventory.split.contains(domain) && self.warned.insert(domain.to_owned()) {
            report.warn(line, waiting_warning(domain, until));
        }
    }

    fn changes(
        &self,
        line: u64,
        wanted: Wanted,
        compared: Option<Password>,
        decision: Decision,
    ) -> Vec<Step> {
        let address = wanted.address.to_string();
        let update = Update {
            password: wanted.password.zip(decision.password),
            disabled: decision.disabled,
            quota: decision.quota,
        };
        let mut subject = format!("account {address}");
        // A lock also replaces the password, only to change its mark.
        let is_new = compared.is_some_and(|it| it.differs) && wanted.disabled != Some(true);
        if update.password.is_some() && is_new {
            subject += ", new password";
        }
        match update.disabled {
            Some(true) => subject += ", disabled",
            Some(false) => subject += ", enabled",
            None => {}
        }
        subject.extend(update.quota.map(|it| format!(", {it}")));
        subject.extend(decision.protection.map(|why| format!(": {why}")));
        let is_changed =
            update.password.is_some() || update.disabled.is_some() || update.quota.is_some();
        let step = |change, outcome, subject| Step {
            line,
            name: address.clone(),
            change,
            outcome,
            subject,
        };
        let mut steps = Vec::new();
        if is_changed || decision.name.is_none() || self.source == Source::Manifest {
            let outcome = Outcome::changed_if(is_changed);
            steps.push(step(Change::Update(update), outcome, subject));
        }
        if let Some(name) = decision.name {
            let subject = format!("name of {address} to \"{name}\"");
            steps.push(step(Change::Name(name), Outcome::Changed, subject));
        }
        steps
    }
}

fn addition(line: u64, wanted: Wanted, decision: Decision) -> Step {
    let name = wanted.address.to_string();
    let mut subject = format!("account {name}");
    subject.extend(decision.name.iter().map(|it| format!(" ({it})")));
    let new = NewAccount {
        kind: wanted.kind,
        name: decision.name.unwrap_or_default(),
        password: wanted.password,
        origin: decision.password.unwrap_or(Origin::Other),
        quota: decision.quota,
        disabled: decision.disabled == Some(true),
    };
    subject += match (&new.password, new.kind) {
        (Some(GivenPassword::Hashed(_)), _) => ", imported hash",
        (None, Kind::Room) => ", room",
        (None, Kind::Shared) => ", shared",
        _ => "",
    };
    subject.extend(new.quota.map(|it| format!(", {it}")));
    if new.disabled {
        subject += ", disabled";
    }
    if new.password.is_none() && new.kind == Kind::User {
        subject += ", generated password";
    }
    Step {
        line,
        name,
        change: Change::Account(new),
        outcome: Outcome::Added,
        subject,
    }
}

#[cfg(test)]
mod tests {
    use postino_roster::{AccountOptions, read_accounts};

    use super::*;
    use crate::Inventory;

    /// The outcomes of the steps, and the report.
    fn plan(source: Source, text: &str, inventory: Inventory) -> (Vec<Outcome>, Report) {
        let options = AccountOptions {
            generate_passwords: true,
            ..AccountOptions::default()
        };
        let mut file = read_accounts(text, &options).unwrap();
        file.check(&|_| true).unwrap();
        let (mut planner, mut report) = (
            Planner::new(source, inventory),
            Report::new("accounts", true),
        );
        let mut outcomes = Vec::new();
        for row in file.accounts() {
            let steps = planner.account(row.line, row.into(), None, &mut report);
            outcomes.extend(steps.iter().map(|it| it.outcome));
        }
        planner.summarise(&mut report);
        (outcomes, report)
    }

    #[test]
    fn a_mirror_names_the_quotas_that_the_file_lacks() {
        let text = "a@example.org:{PLAIN}password\nb@example.org:{PLAIN}password\n";
        let mut inventory = Inventory::with_accounts(&["a", "b"]);
        let account = inventory.entries.get_mut("a@example.org").unwrap();
        account.quota_octets = 2 << 30;
        let (outcomes, report) = plan(Source::Mirror, text, inventory);
        assert_eq!(outcomes, [Outcome::Unchanged; 2]);
        let told = Vec::from_iter(report.warnings.iter().map(|it| it.reason.as_str()));
        assert_eq!(
            told,
            ["these accounts have no quota in the file, and keep quota 2 GiB: a@example.org"]
        );
    }

    #[test]
    fn an_alias_that_has_gone_between_two_reads_is_not_removed() {
        let mut inventory = Inventory::with_accounts(&[]);
        let alias = inventory.mappings.entry("a@example.org".to_owned());
        alias.or_default().managed = true;
        let (outcomes, _) = plan(Source::Mirror, "a@example.org:{PLAIN}password\n", inventory);
        assert_eq!(outcomes, [Outcome::Added]);
    }

    #[test]
    fn an_existing_account_is_skipped_and_gets_no_password() {
        let skipped = |source, text: &str| {
            let (outcomes, mut report) = plan(source, text, Inventory::with_accounts(&["old"]));
            assert_eq!(outcomes, []);
            report.skipped.remove(0).reason
        };
        let kept = "Old@example.org exists already and stays as it is";
        assert_eq!(skipped(Source::Import, "email\nOld@example.org"), kept);
        let named = "email,Display name\nOld@example.org,Olga Dahl";
        assert_eq!(skipped(Source::Console, named), kept);
        let locked = "email,active\nold@example.org,no";
        let command = "postino account disable old@example.org";
        assert!(skipped(Source::Import, locked).contains(command));
        assert!(skipped(Source::Console, locked).ends_with("marks it as disabled"));
        let room = skipped(Source::Import, "email,Mailbox type\nold@example.org,Room");
        assert!(room.contains("convert old@example.org --to room"), "{room}");
    }
}
