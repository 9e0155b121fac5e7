//! Reads a directory's users and groups completely, before a sync changes anything.

mod groups;

use std::collections::{BTreeSet, HashMap, HashSet};

use postino_clock::now_ms;
use postino_proto::admin::v1::LdapSettings;
use postino_proto::store::v1::ExternalKind;
use postino_types::EmailAddress;

use super::connection::{Connection, Servers, Waiter};
use super::entry::{Entry, normal_dn};
use super::settings::{ANY, NO_ATTRIBUTES};
use super::{Failure, user};

/// The characters of a display name that are kept.
const NAME_LIMIT: usize = 200;

/// A user or a group.
#[derive(Default)]
pub(super) struct Object {
    pub(super) kind: ExternalKind,
    pub(super) id: String,
    /// `None` if it has none in the directory's domains.
    pub(super) address: Option<EmailAddress>,
    pub(super) name: String,
    /// Folded and sorted.
    pub(super) aliases: Vec<String>,
    pub(super) disabled: bool,
    /// The folded values of the mail attribute, if it has several.
    pub(super) mail_values: Vec<String>,
    /// Folded aliases in domains that the directory may not use.
    pub(super) foreign_aliases: Vec<String>,
    pub(super) user: user::Details,
    /// Keys of `Snapshot::by_name`.
    members: Vec<String>,
}

#[derive(Default)]
pub(super) struct Snapshot {
    pub(super) objects: Vec<Object>,
    /// DNs, each with the reason why the entry or one of its addresses is skipped.
    pub(super) problems: Vec<(String, String)>,
    /// Indexes of `objects`, by normal DN and by `uid`.
    by_name: HashMap<String, usize>,
    groups: groups::Details,
}

impl Snapshot {
    /// Only addresses in `domains` count, and aliases in `related` too.
    pub(super) async fn read(
        servers: &Servers,
        domains: &[String],
        related: &[String],
    ) -> Result<Self, Failure> {
        let work = |connection| Self::read_at(connection, &servers.settings, domains, related);
        servers.run(Waiter::Sync, work).await
    }

    async fn read_at(
        mut connection: Connection,
        settings: &LdapSettings,
        domains: &[String],
        related: &[String],
    ) -> Result<Self, Failure> {
        let mut reader = Reader {
            settings,
            domains,
            related,
            snapshot: Self::default(),
            ids: HashMap::new(),
        };
        reader.users(&mut connection).await?;
        reader.groups(&mut connection).await?;
        reader.outside_addresses(&mut connection).await;
        Ok(reader.snapshot)
    }

    /// The members of a group that have an address. A nested group without one stands for its members.
    pub(super) fn members(&self, group: &Object) -> Vec<&Object> {
        let (mut seen, mut open, mut found) = (HashSet::new(), vec![group], Vec::new());
        while let Some(next) = open.pop() {
            let indexes = next.members.iter().filter_map(|it| self.by_name.get(it));
            for index in indexes.filter(|index| seen.insert(**index)) {
                let member = &self.objects[*index];
                match member.address {
                    Some(_) if member.id == group.id => {}
                    Some(_) => found.push(member),
                    None => open.push(member),
                }
            }
        }
        found
    }
}

struct Reader<'a> {
    settings: &'a LdapSettings,
    domains: &'a [String],
    related: &'a [String],
    snapshot: Snapshot,
    ids: HashMap<String, usize>,
}

impl<'a> Reader<'a> {
    fn attributes(&self, more: &[&'a str]) -> Vec<&'a str> {
        let own: [&str; 5] = [
            &self.settings.id_attribute,
            &self.settings.mail_attribute,
            &self.settings.alias_attribute,
            &self.settings.name_attribute,
            "cn",
        ];
        [&own, more].concat()
    }

    async fn users(&mut self, connection: &mut Connection) -> Result<(), Failure> {
        let (base, filter) = (&self.settings.base_dn, &self.settings.user_filter);
        // First, so that a user who is deleted between the searches is not enabled.
        let locked = format!("(&{filter}{})", self.settings.disabled_filter);
        let mut disabled = HashSet::new();
        let each = &mut |entry: Entry| disabled.extend([entry.dn]);
        connection
            .search(base, &locked, NO_ATTRIBUTES, each)
            .await?;
        let (mut attributes, now_ms) = (self.attributes(&["uid"]), now_ms());
        attributes.extend(user::attributes());
        let each = &mut |entry: Entry| {
            if let Some(index) = self.add(&entry, ExternalKind::User) {
                let object = &mut self.snapshot.objects[index];
                object.disabled = disabled.contains(&entry.dn) || user::has_expired(&entry, now_ms);
                object.user = user::Details::of(&entry);
                let uids = entry.texts("uid").map(|uid| (uid_key(uid), index));
                self.snapshot.by_name.extend(uids);
            }
        };
        connection.search(base, filter, &attributes, each).await
    }

    async fn groups(&mut self, connection: &mut Connection) -> Result<(), Failure> {
        let (base, filter) = (&self.settings.base_dn, &self.settings.group_filter);
        let mut attributes = self.attributes(&["member", "uniqueMember", "memberUid"]);
        attributes.extend(groups::attributes());
        let mut partial = Vec::new();
        let each = &mut |entry: Entry| {
            if let Some(index) = self.add(&entry, ExternalKind::Group) {
                self.restrictions(index, &entry);
                partial.extend(entry.next_member().map(|next| (index, entry.dn, next)));
            }
        };
        connection.search(base, filter, &attributes, each).await?;
        while let Some((index, dn, first)) = partial.pop() {
            let range = format!("member;range={first}-*");
            let entry = connection.read(&dn, ANY, &[&range]).await?;
            let entry = entry.unwrap_or_default();
            self.snapshot.objects[index].members.extend(members(&entry));
            let next = entry.next_member().filter(|next| *next > first);
            partial.extend(next.map(|next| (index, dn, next)));
        }
        Ok(())
    }

    /// Returns the new object's index.
    fn add(&mut self, entry: &Entry, kind: ExternalKind) -> Option<usize> {
        let address = self.address(entry);
        if address.is_none() && kind == ExternalKind::User {
            return None;
        }
        let (settings, index) = (self.settings, self.snapshot.objects.len());
        let id = entry.id(&settings.id_attribute);
        let Some(id) = id.filter(|id| *self.ids.entry(id.clone()).or_insert(index) == index) else {
            let why = format!("{} is missing or not unique", settings.id_attribute);
            self.snapshot.problems.push((entry.dn.clone(), why));
            return None;
        };
        let aliases = entry.texts(&settings.alias_attribute).filter_map(smtp);
        let aliases = aliases.chain(entry.texts(&settings.mail_attribute));
        let aliases = aliases.flat_map(|text| text.trim().parse::<EmailAddress>());
        let (aliases, foreign): (Vec<_>, Vec<_>) = aliases.partition(|alias| {
            self.is_ours(alias) || self.related.iter().any(|it| it == alias.domain().as_str())
        });
        let mut aliases = BTreeSet::from_iter(aliases.iter().map(EmailAddress::folded));
        let values = entry.texts(&settings.mail_attribute);
        let values = Vec::from_iter(values.flat_map(|text| text.trim().parse::<EmailAddress>()));
        let values = values.iter().filter(|_| values.len() > 1);
        if let Some(address) = &address {
            aliases.remove(&address.folded());
        }
        let names = entry.texts(&settings.name_attribute);
        let name = names.chain(entry.texts("cn")).next().unwrap_or_default();
        let name = String::from_iter(name.chars().take(NAME_LIMIT));
        self.snapshot.by_name.insert(normal_dn(&entry.dn), index);
        self.snapshot.objects.push(Object {
            kind,
            id,
            address,
            name: name.replace(char::is_control, " ").trim().to_owned(),
            aliases: aliases.into_iter().collect(),
            disabled: false,
            mail_values: values.map(EmailAddress::folded).collect(),
            foreign_aliases: foreign.iter().map(EmailAddress::folded).collect(),
            user: user::Details::default(),
            members: members(entry).collect(),
        });
        Some(index)
    }

    /// The first value of the mail attribute that is in one of the domains.
    fn address(&mut self, entry: &Entry) -> Option<EmailAddress> {
        for text in entry.texts(&self.settings.mail_attribute) {
            match text.trim().parse() {
                Ok(address) if self.is_ours(&address) => return Some(address),
                Ok(_) => {}
                Err(_) => {
                    let why = format!("{text:?} is not an address");
                    self.snapshot.problems.push((entry.dn.clone(), why));
                }
            }
        }
        None
    }

    fn is_ours(&self, address: &EmailAddress) -> bool {
        let domain = address.domain().as_str();
        self.domains.iter().any(|ours| ours == domain)
    }
}

/// The address in a value of `proxyAddresses`, which also has `X500:` and `SIP:` values.
fn smtp(value: &str) -> Option<&str> {
    match value.split_once(':') {
        Some((kind, address)) => kind.eq_ignore_ascii_case("smtp").then_some(address),
        None => Some(value),
    }
}

/// In upper case, the prefix keeps it apart from every normal DN.
fn uid_key(uid: &str) -> String {
    format!("U{uid}")
}

fn members(entry: &Entry) -> impl Iterator<Item = String> {
    let dns = entry.texts("member").chain(entry.texts("uniqueMember"));
    let uids = entry.texts("memberUid").map(uid_key);
    dns.map(normal_dn).chain(uids)
}
