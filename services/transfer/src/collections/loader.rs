//! Stores the events and contacts that `postino import` finds among mail, one batch at a time.

use std::collections::{BTreeMap, HashSet};

use postino_proto::store::v1::CollectionProperties;

use super::item::Contents;
use super::kind::Kind;
use super::owner::{Owner, uid};
use super::tally::Tally;
use crate::AdminError;
use crate::target::Target;

/// Items for one collection, which is created if necessary.
pub(crate) struct Batch {
    pub(crate) kind: Kind,
    /// Its name or its display name.
    pub(crate) collection: String,
    /// Each item's label, and its iCalendar or vCard text.
    pub(crate) items: Vec<(String, String)>,
    /// The labels of those that were read in part. They replace no stored object.
    pub(crate) damaged: HashSet<String>,
}

pub(crate) struct Loader<'a> {
    /// `None` in a dry run.
    target: Option<&'a Target>,
    address: &'a str,
    owner: Option<Owner>,
    tallies: BTreeMap<(Kind, String), Tally>,
}

impl<'a> Loader<'a> {
    pub(crate) fn new(target: Option<&'a Target>, address: &'a str) -> Self {
        Self {
            target,
            address,
            owner: None,
            tallies: BTreeMap::new(),
        }
    }

    pub(crate) async fn store(&mut self, batch: Batch) -> Result<(), AdminError> {
        let (kind, name) = (batch.kind, batch.collection);
        let tally = self.tallies.entry((kind, name.clone()));
        let tally = tally.or_insert_with(|| Tally::new(self.address, kind, &name));
        let mut items = Vec::new();
        for (label, text) in &batch.items {
            items.extend(Contents::converted(kind, label, text).into_items(tally));
        }
        let Some(target) = self.target.filter(|_| !items.is_empty()) else {
            tally.added += items.len() as u64;
            return Ok(());
        };
        let owner = match self.owner.take() {
            Some(owner) => owner,
            None => Owner::find(target, self.address).await?,
        };
        let owner = self.owner.insert(owner);
        let collection = match owner.named(kind, &name).await? {
            Some(collection) => collection,
            None => {
                let properties = CollectionProperties {
                    display_name: name,
                    ..CollectionProperties::default()
                };
                owner.add(kind, properties).await?
            }
        };
        tally.name.clone_from(&collection.name);
        let damaged = items.iter().filter(|it| batch.damaged.contains(&it.label));
        let uids = Vec::from_iter(damaged.map(|it| it.uid.clone()));
        let mut stored = owner.with_uids(kind, &uids).await?;
        stored.retain(|it| kind == Kind::Calendar || it.collection == collection.id);
        let stored: HashSet<&str> = stored.iter().map(uid).collect();
        let count = items.len();
        items.retain(|it| !stored.contains(it.uid.as_str()));
        tally.unchanged += (count - items.len()) as u64;
        if kind == Kind::Calendar {
            items = owner.join_occurrences(&collection, items, tally).await?;
        }
        owner.import(&collection, &items, tally).await.map(drop)
    }

    pub(crate) fn into_tallies(self) -> Vec<Tally> {
        self.tallies.into_values().collect()
    }
}
