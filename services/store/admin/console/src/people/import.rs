//! Accounts from a file. Each call reads the whole file, and has the planner decide about a batch of its rows.

use std::cell::OnceCell;

use futures::future::join_all;
use postino_client::credential::GivenPassword;
use postino_planner::{Change, Inventory, Kind, NewAccount, Note, Planner, Report, Source, Step};
use postino_proto::admin::v1::admin_server::Admin;
use postino_proto::admin::v1::names_server::Names;
use postino_proto::admin::v1::{
    AddAccountRequest, AddNamedAccountRequest, SetDisabledRequest, SetQuotaRequest,
};
use postino_proto::calls::admin::{ACCOUNTS, ADMIN, NAMES};
use postino_proto::console::v1::{
    ImportAccountsRequest, ImportNote, ImportRemedy, ImportReport, ImportedAccount, PasswordSource,
};
use postino_roster::{AccountOptions, Mapping, Problem, Remedy, read_accounts};
use postino_store_admin_base::console::local;
use postino_store_admin_base::gate::Entry;
use postino_store_admin_base::inventory;
use postino_store_cluster::shards::{broken, internal};
use postino_store_db::{Family, Space};
use postino_store_identity::administrators::Scope;
use postino_store_request::convert;
use postino_store_state::model::{Rows, directory};
use postino_types::Domain;
use tokio::sync::Semaphore;
use tonic::Status;

use crate::Session;

/// Accounts that one call adds. A password hash takes about 30 ms.
const BATCH: usize = 50;
/// Rows of one file.
const ROWS: usize = 10_000;

fn note(line: u64, reason: String) -> ImportNote {
    ImportNote {
        line,
        reason,
        ..ImportNote::default()
    }
}

fn problem(problem: Problem) -> ImportNote {
    let remedy = match problem.remedy {
        Some(Remedy::Domain) => ImportRemedy::Domain,
        Some(Remedy::Scheme) => ImportRemedy::Scheme,
        Some(Remedy::GeneratePasswords) => ImportRemedy::GeneratePasswords,
        Some(Remedy::MapColumn) => ImportRemedy::Columns,
        _ => ImportRemedy::Unspecified,
    };
    ImportNote {
        remedy: remedy.into(),
        ..note(problem.line, problem.reason)
    }
}

fn options(request: &ImportAccountsRequest) -> Result<AccountOptions, Status> {
    let mut options = AccountOptions::default();
    if !request.domain.is_empty() {
        options.domain = Some(convert::parsed(&request.domain)?);
    }
    options.scheme = Some(request.scheme.clone()).filter(|scheme| !scheme.is_empty());
    for column in &request.columns {
        let mapping = column.parse::<Mapping>();
        options
            .columns
            .push(mapping.map_err(Status::invalid_argument)?);
    }
    options.generate_passwords = request.generate_passwords;
    // The preview shows the warning about the guess.
    options.unlabelled_passwords = true;
    Ok(options)
}

/// The steps for the rows after `after_line`, and the notes on those lines.
fn plan(
    (rows, space): (&impl Rows, Space),
    scope: &Scope,
    request: &ImportAccountsRequest,
    mut planner: Planner,
) -> Result<(Vec<Step>, ImportReport), Status> {
    let (mut report, failure) = (ImportReport::default(), OnceCell::new());
    let hosts = |domain: &Domain| {
        let key = directory::domain(space, domain.as_str());
        // A domain outside the scope looks like one that is not hosted.
        scope.covers(domain.as_str())
            && match rows.get(Family::Directory, key) {
                Ok(row) => row.is_some(),
                Err(error) => {
                    failure.get_or_init(|| error);
                    false
                }
            }
    };
    let read = read_accounts(&request.file, &options(request)?);
    let read = read.and_then(|mut file| Ok((file.check(&hosts)?, file)));
    if let Some(error) = failure.into_inner() {
        return Err(broken(error));
    }
    let (notes, file) = match read {
        Ok(read) => read,
        Err(refusal) => {
            report.refusal = Some(problem(refusal));
            return Ok((Vec::new(), report));
        }
    };
    if file.count() + notes.skipped.len() > ROWS {
        let why = format!("the file has more than {ROWS} rows; split it");
        report.refusal = Some(note(0, why));
        return Ok((Vec::new(), report));
    }
    let is_due = |line: u64| request.after_line == 0 || line > request.after_line;
    let due = |all: Vec<Problem>| all.into_iter().filter(|it| is_due(it.line)).map(problem);
    report.skipped.extend(due(notes.skipped));
    report.warnings.extend(due(notes.warnings).take(ROWS));
    let (mut steps, mut planned) = (Vec::new(), Report::new("accounts", request.dry_run));
    for account in file.accounts().filter(|it| is_due(it.line)) {
        if !request.dry_run && steps.len() == BATCH {
            report.next_line = account.line - 1;
            for notes in [&mut report.skipped, &mut report.warnings] {
                notes.retain(|note| note.line < account.line);
            }
            break;
        }
        inventory::load(
            rows,
            space,
            &mut planner.inventory,
            account.address.folded(),
        )?;
        steps.extend(planner.account(account.line, account.into(), None, &mut planned));
    }
    let notes = |all: Vec<Note>| all.into_iter().map(|it| note(it.line, it.reason));
    report.skipped.extend(notes(planned.skipped));
    report.warnings.extend(notes(planned.warnings));
    Ok((steps, report))
}

/// What became of one row.
struct Outcome {
    account: ImportedAccount,
    warnings: Vec<String>,
}

impl Session {
    pub(crate) async fn import_accounts(
        &self,
        request: ImportAccountsRequest,
    ) -> Result<ImportReport, Status> {
        let (scope, dry_run) = (self.person.scope.clone(), request.dry_run);
        let mut planner = Planner::new(Source::Console, Inventory::default());
        planner.shortest_password = self.passwords.shortest_password();
        let shards = &self.context.shards;
        let planned = shards.read(&self.group, move |snapshot, space| {
            plan((snapshot, space), &scope, &request, planner)
        });
        let (steps, mut report) = planned.await?;
        // One hash at a time leaves the other cores to Raft.
        let hashing = Semaphore::new(1);
        let turn = (!dry_run).then_some(&hashing);
        let (mut places, mut rows) = (Vec::new(), Vec::new());
        for step in steps {
            // The console's files only add accounts.
            if let Change::Account(new) = step.change {
                places.push((step.line, step.name.clone()));
                rows.push(self.import_row(step.line, step.name, new, turn));
            }
        }
        for ((line, address), outcome) in places.iter().zip(join_all(rows).await) {
            match outcome {
                Ok(Outcome { account, warnings }) => {
                    report.accounts.push(account);
                    let warnings = warnings.into_iter().map(|why| note(*line, why));
                    report.warnings.extend(warnings);
                }
                Err(status) => {
                    let why = format!("{address}: {}", status.message());
                    report.skipped.push(note(*line, why));
                }
            }
        }
        report.skipped.sort_by_key(|note| note.line);
        Ok(report)
    }

    /// Describes a row. With `hashing`, also adds its account.
    async fn import_row(
        &self,
        line: u64,
        address: String,
        mut row: NewAccount,
        hashing: Option<&Semaphore>,
    ) -> Result<Outcome, Status> {
        let shared = row.kind != Kind::User;
        let source = match &row.password {
            Some(GivenPassword::Plain(_)) => PasswordSource::Plain,
            Some(GivenPassword::Hashed(_)) => PasswordSource::Hash,
            None if shared => PasswordSource::Unspecified,
            None => PasswordSource::Generated,
        };
        let mut account = ImportedAccount {
            line,
            address: address.clone(),
            password: source.into(),
            quota: row.quota.map(|quota| SetQuotaRequest {
                address,
                octets: quota.bytes,
                messages: quota.messages,
            }),
            disabled: row.disabled,
            generated_password: String::new(),
            name: row.name.clone(),
            shared,
            room: row.kind == Kind::Room,
        };
        let Some(hashing) = hashing else {
            let warnings = Vec::new();
            return Ok(Outcome { account, warnings });
        };
        if let Some(generated) = row.generate_password().map_err(internal)? {
            account.generated_password = generated.expose().to_owned();
        }
        self.add_imported(&account, row.password, hashing).await?;
        let warnings = self.complete(&mut account).await;
        Ok(Outcome { account, warnings })
    }

    async fn add_imported(
        &self,
        account: &ImportedAccount,
        password: Option<GivenPassword>,
        hashing: &Semaphore,
    ) -> Result<(), Status> {
        let plain = AddAccountRequest {
            address: account.address.clone(),
            credential: None,
        };
        let named = AddNamedAccountRequest {
            address: account.address.clone(),
            credential: None,
            name: account.name.clone(),
            shared: account.shared,
            room: account.room,
        };
        let is_named = account.shared || !account.name.is_empty();
        let entry = match is_named {
            true => Entry::stated(&NAMES.add_named_account, &named),
            false => Entry::stated(&ADMIN.add_account, &plain),
        };
        let work = async {
            let turn = hashing.acquire().await;
            let credential = match password {
                Some(password) => Some(self.passwords.imported_credential(password).await?),
                None => None,
            };
            drop(turn);
            if is_named {
                let add = AddNamedAccountRequest {
                    credential,
                    ..named.clone()
                };
                return Names::add_named_account(&self.context.people, local(add)).await;
            }
            let add = AddAccountRequest {
                credential,
                ..plain.clone()
            };
            Admin::add_account(&self.context.general, local(add)).await
        };
        self.pass(entry, work).await.map(drop)
    }

    /// Disables a new account and sets its quota. Returns what has failed, and takes it out of `account`.
    async fn complete(&self, account: &mut ImportedAccount) -> Vec<String> {
        let (address, mut warnings) = (account.address.clone(), Vec::new());
        let mut warn = |what: &str, status: Status| {
            let why = status.message();
            warnings.push(format!("{} was added, but {what}: {why}", account.address));
        };
        let disabled = account.disabled;
        if disabled
            && let Err(status) = self.disable(SetDisabledRequest { address, disabled }).await
        {
            warn("not disabled", status);
            account.disabled = false;
        }
        if let Some(quota) = account.quota.clone()
            && let Err(status) = self.limit(quota).await
        {
            warn("without its quota", status);
            account.quota = None;
        }
        warnings
    }

    async fn disable(&self, request: SetDisabledRequest) -> Result<(), Status> {
        let entry = Entry::stated(&ACCOUNTS.set_disabled, &request);
        self.pass(entry, self.set_disabled(request)).await.map(drop)
    }

    async fn limit(&self, request: SetQuotaRequest) -> Result<(), Status> {
        let entry = Entry::stated(&ADMIN.set_quota, &request);
        let work = Admin::set_quota(&self.context.general, local(request));
        self.pass(entry, work).await.map(drop)
    }
}
