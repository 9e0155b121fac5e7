//! One sync: reads the directory and the store, and sends the store their difference.
//!
//! Members and renames cross only between the domains that `links` finds. Aliases may also be in the
//! other domains of the organisation.

mod difference;
mod links;
mod members;
mod omissions;
mod report;
mod senders;
mod unaddressed;

use std::collections::HashMap;

use postino_client::StoreClient;
use postino_proto::admin::v1::{SyncDirectoryRequest, SyncReport};
use postino_proto::store::v1::{
    ExternalEntry, ExternalKind, ListExternalRequest, PutExternalRequest, RecordKind,
    UnlinkExternalRequest,
};

use super::connection::Servers;
use super::snapshot::Snapshot;
use super::{Failure, decode, scope};
use difference::{Difference, Rules};
use report::Report;

/// The most entries or members of one write.
const BATCH: usize = 500;
/// A write ends after this many bytes.
const BATCH_BYTES: usize = 256 << 10;

/// The store's linked users or groups, by external id.
type Linked = HashMap<String, ExternalEntry>;

pub(super) async fn run(store: &StoreClient, request: &SyncDirectoryRequest) -> SyncReport {
    let mut sync = Run {
        store,
        domain: &request.domain,
        dry_run: request.dry_run,
        report: Report::default(),
        principals: HashMap::new(),
        orphans: Vec::new(),
        unaddressed: unaddressed::Unaddressed::default(),
    };
    if let Err(error) = sync.all(request).await {
        sync.report.0.error = error.to_string();
    }
    sync.report.0
}

struct Run<'a> {
    store: &'a StoreClient,
    domain: &'a str,
    dry_run: bool,
    report: Report,
    /// The ids and addresses of the organisation's principals, by external id. The id is 0 for one that
    /// a dry run would create.
    principals: HashMap<String, (u64, String)>,
    /// The addresses of the domain's accounts that no source manages, though one should.
    orphans: Vec<String>,
    unaddressed: unaddressed::Unaddressed,
}

impl Run<'_> {
    async fn all(&mut self, request: &SyncDirectoryRequest) -> Result<(), Failure> {
        let (servers, domains) = self.directory().await?;
        let related = links::organisation(self.store, self.domain).await?;
        let snapshot = Snapshot::read(&servers, &domains, &related).await?;
        for (dn, why) in &snapshot.problems {
            self.report.problem(dn, why);
        }
        let users = self
            .compare(&servers, &snapshot, &domains, ExternalKind::User)
            .await?;
        let mut groups = self
            .compare(&servers, &snapshot, &domains, ExternalKind::Group)
            .await?;
        (self.report.0.users, self.report.0.groups) = (users.found, groups.found);
        let percent = servers.settings.max_disabled_percent();
        let excess = users.excess(percent).or_else(|| groups.excess(percent));
        if let Some(why) = excess.filter(|_| !request.force) {
            if !self.dry_run {
                // The dry run below reports these entries' problems.
                self.attempt(ExternalKind::User, users.urgent).await?;
            }
            let done = match self.report.0.counts.is_empty() {
                true => "nothing was changed",
                false => "only locks and password changes were applied",
            };
            (self.report.0.error, self.report.0.stopped) = (format!("{why}; {done}"), true);
            self.dry_run = true;
        }
        let unaddressed = self
            .unaddressed
            .plan(self.domain, &snapshot, &mut groups.removed);
        self.remove_groups(&groups.removed).await?;
        self.write(ExternalKind::User, users.changed).await?;
        self.write(ExternalKind::Group, groups.changed).await?;
        self.write_unaddressed(unaddressed).await?;
        self.members(&snapshot).await?;
        self.report_orphans(&snapshot);
        self.report_aliases(&snapshot).await?;
        if request.dry_run {
            self.report_unmapped(&snapshot);
        }
        Ok(())
    }

    /// The domain's servers, and all domains that use them.
    async fn directory(&self) -> Result<(Servers, Vec<String>), Failure> {
        let record = self.store.record(RecordKind::Ldap, self.domain).await?;
        let missing = || Failure::Settings("the domain has no directory".to_owned());
        let directory = decode(&record.ok_or_else(missing)?)?;
        let domains = links::domains(self.store, self.domain, &directory).await?;
        Ok((Servers::new(directory)?, domains))
    }

    async fn compare(
        &mut self,
        servers: &Servers,
        snapshot: &Snapshot,
        domains: &[String],
        kind: ExternalKind,
    ) -> Result<Difference, Failure> {
        let mut own = Linked::new();
        for domain in domains {
            let mut next = Some(String::new());
            while let Some(after) = next {
                let request = ListExternalRequest {
                    scope: Some(scope(domain, kind)),
                    after,
                    unlinked: false,
                    orphans: kind == ExternalKind::User && domain == self.domain,
                    check_passwords: self.dry_run || !servers.started,
                };
                let page = self.store.list_external(request).await?;
                self.unaddressed.note(&page, self.domain);
                self.orphans.extend(page.orphans);
                for entry in page.entries {
                    let principal = (entry.principal, entry.address.clone());
                    self.principals.insert(entry.external_id.clone(), principal);
                    if domain == self.domain {
                        own.insert(entry.external_id.clone(), entry);
                    }
                }
                next = Some(page.next).filter(|next| !next.is_empty());
            }
        }
        own.extend(self.gaining_addresses(snapshot));
        let is_linked = |id: &str| self.principals.contains_key(id);
        let objects = &snapshot.objects;
        let rules = match servers.current_rules {
            true => Rules::Current,
            false => Rules::Former,
        };
        Ok(Difference::new(
            self.domain,
            (kind, rules),
            objects,
            own,
            is_linked,
        ))
    }

    async fn remove_groups(&mut self, groups: &[ExternalEntry]) -> Result<(), Failure> {
        for batch in groups.chunks(BATCH) {
            let request = UnlinkExternalRequest {
                scope: Some(scope(self.domain, ExternalKind::Group)),
                principals: batch.iter().map(|group| group.principal).collect(),
                remove: true,
            };
            if !self.dry_run {
                self.store.unlink_external(request).await?;
            }
            for group in batch {
                let known = self.principals.get(&group.external_id);
                if known.is_some_and(|(id, _)| *id == group.principal) {
                    self.principals.remove(&group.external_id);
                }
                self.report.change("remove-group", &group.address, "");
            }
        }
        Ok(())
    }

    /// An entry with a problem gets a second attempt, because a later one may have freed its address.
    async fn write(&mut self, kind: ExternalKind, all: Vec<ExternalEntry>) -> Result<(), Failure> {
        let again = self.attempt(kind, all).await?;
        let refused = match self.dry_run {
            true => again,
            false => {
                let entries = again.into_iter().map(|(entry, _)| entry).collect();
                self.attempt(kind, entries).await?
            }
        };
        for (entry, problems) in refused {
            for problem in problems {
                self.report.problem(&entry.address, &problem);
            }
        }
        Ok(())
    }

    /// Returns the entries that have problems.
    async fn attempt(
        &mut self,
        kind: ExternalKind,
        entries: Vec<ExternalEntry>,
    ) -> Result<Vec<(ExternalEntry, Vec<String>)>, Failure> {
        let (mut entries, mut refused) = (entries.into_iter(), Vec::new());
        while let Some(batch) = next_batch(&mut entries) {
            let request = PutExternalRequest {
                scope: Some(scope(self.domain, kind)),
                entries: batch.clone(),
                create: true,
                adopt: true,
                dry_run: self.dry_run,
                consented: false,
            };
            let outcomes = self.store.put_external(request).await?.outcomes;
            for (entry, outcome) in batch.into_iter().zip(outcomes) {
                // A user who has become a shared mailbox has neither an id nor a change.
                if outcome.principal != 0 || (outcome.code == 0 && !outcome.changes.is_empty()) {
                    let principal = (outcome.principal, entry.address.clone());
                    let old = self.principals.insert(entry.external_id.clone(), principal);
                    let (_, old_address) = old.unwrap_or_default();
                    self.report.outcome(kind, &entry, &old_address, &outcome);
                }
                // A second attempt would not repeat these.
                let warnings = outcome.warnings.iter().cloned();
                let (gone, mut problems): (Vec<String>, Vec<String>) =
                    warnings.partition(|it| outcome.is_unrepeated(it));
                for warning in gone {
                    self.report.problem(&entry.address, &warning);
                }
                problems.extend((outcome.code != 0).then_some(outcome.error));
                if !problems.is_empty() {
                    refused.push((entry, problems));
                }
            }
        }
        Ok(refused)
    }
}

fn next_batch(entries: &mut impl Iterator<Item = ExternalEntry>) -> Option<Vec<ExternalEntry>> {
    let (mut batch, mut bytes) = (Vec::new(), 0);
    for entry in entries {
        bytes += prost::Message::encoded_len(&entry);
        batch.push(entry);
        if batch.len() == BATCH || bytes >= BATCH_BYTES {
            break;
        }
    }
    (!batch.is_empty()).then_some(batch)
}
