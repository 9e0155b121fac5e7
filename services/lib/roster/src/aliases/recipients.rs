//! An export of Exchange or Microsoft 365: a row for each recipient, with its addresses and forwarding.

use std::collections::HashMap;

use super::csv::addresses;
use super::{AliasEntry, AliasKind};
use crate::accounts::csv as accounts;
use crate::exchange::{self, Identity, Kind, proxies};
use crate::status::{self, is_among};
use crate::table::{Record, Table, normalised, optional};
use crate::{Field, Notes, Problem, Remedy};

/// Headings of the values by which `ForwardingAddress` names a recipient. A display name is not unique.
const DIRECTORY_NAMES: &str = "identity id name distinguishedname guid externaldirectoryobjectid";

/// The position of each field.
pub(super) struct Columns {
    identity: Identity,
    aliases: Vec<usize>,
    /// The first that has a value counts.
    forwards: Vec<usize>,
    copy: Option<usize>,
    external: Option<usize>,
    directory_names: Vec<usize>,
}

/// A row that gets mail.
struct Recipient<'a> {
    row: &'a Record,
    /// Where its mail goes.
    address: String,
    others: Vec<String>,
    has_mailbox: bool,
}

/// The address behind each proxy address and directory name in lower case; `None` if there are several.
type Directory<'a> = HashMap<String, Option<&'a str>>;

impl Columns {
    /// `None` for a table of another layout.
    pub(super) fn of(table: &Table) -> Result<Option<Self>, Problem> {
        let copy = table.all(Field::Copy).next();
        let forwards: Vec<usize> = table.all(Field::Target).collect();
        let is_forwarding = |it: &usize| table.headed(exchange::FORWARDING).any(|one| one == *it);
        let is_export =
            exchange::is_export(table) || table.headed(exchange::PROXIES).next().is_some();
        let is_by_user = table.all(Field::Address).next().is_some()
            && table.all(Field::Domain).next().is_none()
            && forwards.iter().all(is_forwarding);
        if copy.is_none() && !(is_export && is_by_user) {
            return Ok(None);
        }
        let aliases = table.all(Field::Alias);
        let aliases: Vec<usize> = aliases
            .filter(|it| !exchange::is_nickname(table, *it))
            .collect();
        if aliases.is_empty() && forwards.is_empty() {
            let why = "the file has neither EmailAddresses nor a forwarding column; Exchange's Alias is no address";
            return Err(Problem::new(table.line(), why).with(Remedy::MapColumn));
        }
        for column in aliases.iter().chain(&forwards) {
            if table.values(*column).any(proxies::is_unjoined) {
                let why = format!(
                    "the column {} has the name of a type in place of addresses; export it as \
                     @{{n='EmailAddresses';e={{$_.EmailAddresses -join ' '}}}}",
                    table.name(*column)
                );
                return Err(Problem::new(table.line(), why));
            }
        }
        Ok(Some(Self {
            identity: Identity::of(table, accounts::address_column(table)?),
            aliases,
            forwards,
            copy,
            external: table.headed(exchange::EXTERNAL).next(),
            directory_names: table.headed(DIRECTORY_NAMES).collect(),
        }))
    }

    /// One entry for each further address, and one for each mailbox that forwards.
    pub(super) fn entries(&self, table: &Table, notes: &mut Notes) -> Vec<AliasEntry> {
        self.warn_of_unread(table, notes);
        let mut recipients = Vec::new();
        for row in &table.rows {
            match self.recipient(table, row, notes) {
                Ok(recipient) => recipients.extend(recipient),
                Err(problem) => notes.skipped.push(problem),
            }
        }
        let (directory, mut entries) = (self.directory(&recipients), Vec::new());
        // Other columns may name a list, with a row for each member.
        let has_proxies = table.headed(exchange::PROXIES).next().is_some();
        for recipient in &recipients {
            let entry = |name: &String, targets, kind| AliasEntry {
                line: recipient.row.line,
                name: name.clone(),
                targets,
                kind,
            };
            for other in &recipient.others {
                if has_proxies && matches!(directory.get(&other.to_lowercase()), Some(None)) {
                    let why = "an address that another row has too is not imported";
                    notes.skip(recipient.row.line, why);
                    continue;
                }
                let targets = vec![recipient.address.clone()];
                entries.push(entry(other, targets, AliasKind::Address));
            }
            match self.forwarding(table, recipient, &directory, notes) {
                Ok(targets) if targets.is_empty() => {}
                Ok(targets) => {
                    entries.push(entry(&recipient.address, targets, AliasKind::Forwarding));
                }
                Err(why) => notes.skip(recipient.row.line, why),
            }
        }
        entries
    }

    fn warn_of_unread(&self, table: &Table, notes: &mut Notes) {
        let mut read: Vec<usize> = self.identity.columns().collect();
        read.extend(self.copy.into_iter().chain(self.external));
        read.extend(table.headed(exchange::LEGACY_DN));
        let lists = [&self.aliases, &self.forwards, &self.directory_names];
        read.extend(lists.into_iter().flatten());
        // These are for the import of accounts.
        let is_known = |column: &usize| {
            let heading = normalised(table.heading(*column));
            accounts::HEADINGS.iter().any(|it| is_among(it.1, &heading))
        };
        read.extend(table.unread(&read).into_iter().filter(is_known));
        table.warn_of_unread(&read, notes);
        let mut cells = self.aliases.iter().flat_map(|it| table.values(*it));
        if cells.any(|it| proxies::is_list(it) && proxies::read(it).has_others) {
            let why = "addresses of other protocols, such as X500 and SIP, are left out";
            notes.warn(table.line(), why);
        }
    }

    fn recipient<'a>(
        &self,
        table: &Table,
        row: &'a Record,
        notes: &mut Notes,
    ) -> Result<Option<Recipient<'a>>, Problem> {
        let problem = |why: &str| Problem::new(row.line, why);
        if table.is_too_wide(row) {
            return Err(problem(super::csv::TOO_WIDE));
        }
        // A list of addresses may have one on each line.
        let swallows_rows = |column: usize| {
            let cell = row.cell(column);
            table.swallows_rows(cell) && (row.has_open_quote || !self.aliases.contains(&column))
        };
        if row.filled().any(swallows_rows) {
            return Err(problem(accounts::SWALLOWED));
        }
        let (mut address, mut others) = (self.identity.address(row), Vec::new());
        for cell in self.aliases.iter().filter_map(|it| optional(row, *it)) {
            if proxies::is_cut(cell) {
                return Err(problem(
                    "the list of addresses is cut off; export it with -join and Export-Csv",
                ));
            }
            others.extend(addresses(cell));
        }
        let kind = self.identity.kind(table, row)?;
        let external = self.external.and_then(|it| optional(row, it));
        let omission = match (kind, external) {
            _ if exchange::is_guest(&address) => Some("a guest is left out"),
            // Its addresses may have a new holder.
            _ if status::is_deleted(table, row) => Some("a deleted mailbox is left out"),
            (Kind::Group, _) => return Err(problem(kind.omission())),
            (Kind::System, _) => Some(kind.omission()),
            (Kind::Contact, None) => Some("a contact without ExternalEmailAddress is left out"),
            (Kind::Contact, Some(external)) => {
                let external = proxies::without_prefix(external).to_owned();
                others.retain(|it| !it.eq_ignore_ascii_case(&address));
                others.push(std::mem::replace(&mut address, external));
                None
            }
            _ if address.is_empty() => return Err(problem("the address is missing")),
            _ => None,
        };
        if let Some(why) = omission {
            notes.warn(row.line, why);
            return Ok(None);
        }
        others.retain(|it| !it.is_empty() && !it.eq_ignore_ascii_case(&address));
        Ok(Some(Recipient {
            row,
            address,
            others,
            has_mailbox: kind != Kind::Contact,
        }))
    }

    fn directory<'a>(&self, recipients: &'a [Recipient<'_>]) -> Directory<'a> {
        let mut directory = Directory::new();
        for recipient in recipients {
            let names = self.directory_names.iter();
            let names = names.map(|it| recipient.row.value(*it));
            // A name that has the form of an address must not capture the mail for that address.
            let names = names.filter(|it| is_directory_name(it));
            let address = Some(recipient.address.as_str());
            for name in names.chain(recipient.others.iter().map(String::as_str)) {
                let known = directory.entry(name.to_lowercase()).or_insert(address);
                *known = known.filter(|_| *known == address);
            }
        }
        directory
    }

    /// The targets of a mailbox, with itself if it keeps a copy. Empty if it does not forward.
    fn forwarding(
        &self,
        table: &Table,
        recipient: &Recipient<'_>,
        directory: &Directory<'_>,
        notes: &mut Notes,
    ) -> Result<Vec<String>, String> {
        let (row, forwards) = (recipient.row, self.forwards.iter());
        let mut set = forwards.filter_map(|it| Some((*it, optional(row, *it)?)));
        let Some((column, value)) = set.next().filter(|_| recipient.has_mailbox) else {
            return Ok(Vec::new());
        };
        let (heading, find) = (table.name(column), |name: &str| {
            directory.get(&name.to_lowercase()).copied().flatten()
        });
        let mut targets = Vec::new();
        if is_directory_name(value) {
            let address = find(value).ok_or_else(|| {
                format!(
                    "the forwarding is not imported: {heading} is no address, and not the Identity or \
                     Name of exactly one row; export the address that Get-Recipient gives for it"
                )
            })?;
            targets.push(address.to_owned());
        } else {
            let resolved = |it: String| find(&it).map_or(it, str::to_owned);
            targets.extend(addresses(value).into_iter().map(resolved));
        }
        if let Some((other, _)) = set.next() {
            let why = format!("{} is ignored, because {heading} is set", table.name(other));
            notes.warn(row.line, why);
        }
        match self.copy.and_then(|it| Some((it, optional(row, it)?))) {
            None => {
                let why = "without DeliverToMailboxAndForward, the mailbox keeps a copy";
                notes.warn(row.line, why);
            }
            Some((column, value)) => match status::yes_or_no(&normalised(value)) {
                Some(true) => {}
                Some(false) => return Ok(targets),
                None => {
                    let name = table.name(column);
                    return Err(format!("the column {name} must be True or False"));
                }
            },
        }
        targets.push(recipient.address.clone());
        Ok(targets)
    }
}

/// Whether the value is a name such as `Bob Hill` or `example.org/Contacts/bob@far.test`.
fn is_directory_name(value: &str) -> bool {
    !proxies::is_list(value)
        && (value.contains(['/', '(']) || addresses(value).iter().any(|it| !it.contains('@')))
}
