//! The facts about an account that a run of its scripts reads.

use std::cell::{Cell, OnceCell};
use std::net::{IpAddr, SocketAddr};

use postino_proto::store::v1::SpecialUse;
use postino_sieve::{Key, Location, Script};
use postino_store_db::{DbError, Snapshot, Space};
use postino_store_state::model::mailbox::{self, MailboxRow};
use postino_store_state::model::sieve;
use postino_types::MailboxName;

use super::evaluate::Delivery;
use super::library::Compiled;

const USES: [SpecialUse; 5] = [
    SpecialUse::Archive,
    SpecialUse::Drafts,
    SpecialUse::Junk,
    SpecialUse::Sent,
    SpecialUse::Trash,
];

/// An account in a snapshot. A read that fails counts as "absent" until [`Self::finish`] reports it.
pub(super) struct Facts<'a, 's> {
    snapshot: &'a Snapshot<'s>,
    space: Space,
    account: u64,
    scripts: &'a Compiled,
    delivery: &'a Delivery,
    address: &'a str,
    remote_ip: OnceCell<String>,
    /// The mailbox of each of [`USES`].
    by_use: [OnceCell<Option<(u64, MailboxRow)>>; USES.len()],
    failure: Cell<Option<DbError>>,
}

impl<'a, 's> Facts<'a, 's> {
    pub(super) fn new(
        snapshot: &'a Snapshot<'s>,
        space: Space,
        (account, address): (u64, &'a str),
        scripts: &'a Compiled,
        delivery: &'a Delivery,
    ) -> Self {
        Self {
            snapshot,
            space,
            account,
            scripts,
            delivery,
            address,
            remote_ip: OnceCell::new(),
            by_use: Default::default(),
            failure: Cell::new(None),
        }
    }

    fn read<T: Default>(&self, result: Result<T, DbError>) -> T {
        result.unwrap_or_else(|error| {
            self.failure.set(Some(error));
            T::default()
        })
    }

    fn id(&self, name: &str) -> Option<u64> {
        let name: MailboxName = name.parse().ok()?;
        self.read(mailbox::find_named(
            self.snapshot,
            self.space,
            self.account,
            name.as_str(),
        ))
    }

    pub(super) fn named(&self, name: &str) -> Option<MailboxRow> {
        self.read(mailbox::find(
            self.snapshot,
            self.space,
            self.account,
            self.id(name)?,
        ))
    }

    /// The first mailbox with a special-use attribute.
    pub(super) fn with_use(&self, attribute: &str) -> Option<&MailboxRow> {
        let wanted = special_use(attribute)?;
        let place = USES.iter().position(|it| i32::from(*it) == wanted)?;
        let found = self.by_use[place].get_or_init(|| {
            let found = mailbox::with_special_use(self.snapshot, self.space, self.account, wanted);
            self.read(found)
        });
        found.as_ref().map(|(_, row)| row)
    }

    pub(super) fn finish(self) -> Result<(), DbError> {
        self.failure.into_inner().map_or(Ok(()), Err)
    }
}

/// The stored value of an attribute such as `\Junk`.
pub(super) fn special_use(attribute: &str) -> Option<i32> {
    let is_meant = |it: &SpecialUse| {
        it.known()
            .is_some_and(|it| it.attribute().eq_ignore_ascii_case(attribute))
    };
    USES.into_iter().find(is_meant).map(i32::from)
}

impl postino_sieve::Account for Facts<'_, '_> {
    fn has_mailbox(&self, name: &str) -> bool {
        self.id(name).is_some()
    }

    fn has_special_use(&self, mailbox: Option<&str>, attribute: &str) -> bool {
        match mailbox {
            Some(name) => self
                .named(name)
                .is_some_and(|row| Some(row.special_use) == special_use(attribute)),
            None => self.with_use(attribute).is_some(),
        }
    }

    fn is_duplicate(&self, key: &Key) -> bool {
        let found = self.read(sieve::find_record(
            self.snapshot,
            self.space,
            self.account,
            key,
        ));
        found.is_some_and(|expires_ms| expires_ms > self.delivery.now_ms)
    }

    fn plus_form(&self, address: &str) -> Option<&str> {
        self.delivery.plus_forms.get(address)
    }

    fn script(&self, location: Location, name: &str) -> Option<&Script> {
        let compiled = match location {
            Location::Personal => self.scripts,
            Location::Global => self.delivery.global.as_deref()?,
        };
        compiled.scripts.get(name)
    }

    fn environment_item(&self, name: &str) -> Option<&str> {
        let origin = self.delivery.envelope.origin.as_ref();
        match name {
            "domain" => self.address.rsplit_once('@').map(|(_, domain)| domain),
            "host" => origin
                .map(|it| it.ingress.as_str())
                .filter(|it| !it.is_empty()),
            // The client's name is not verified (RFC 5183 section 4.1).
            "remote-host" => Some(""),
            "remote-ip" => {
                let client = origin?.client_address.parse::<SocketAddr>().ok()?;
                Some(
                    self.remote_ip
                        .get_or_init(|| match client.ip().to_canonical() {
                            IpAddr::V4(address) => address.to_string(),
                            IpAddr::V6(address) => format!("IPv6:{address}"),
                        }),
                )
            }
            _ => None,
        }
    }
}
