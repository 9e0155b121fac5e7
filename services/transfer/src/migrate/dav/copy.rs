//! Copies the members of a collection whose ETag has changed since the last run.

use std::collections::{BTreeMap, HashMap, HashSet};

use postino_dav::xml::{DAV, Element, Name};
use postino_proto::collections::DEFAULT_NAME;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{Collection, CollectionProperties, DeleteObject, UpdateCollection};
use serde::{Deserialize, Serialize};

use super::DavArgs;
use super::discovery::{Protocol, Source, TYPE};
use super::resource::Resource;
use super::session::{DavError, Depth, Session, properties};
use crate::AdminError;
use crate::collections::item::Contents;
use crate::collections::kind::{Kind, free_name};
use crate::collections::owner::Owner;
use crate::collections::tally::Tally;
use crate::migrate::at;
use crate::migrate::state::StateFiles;

const ETAG: Name<'static> = (DAV, "getetag");
/// Members in one multiget.
const BATCH: usize = 100;
/// What other servers call the collection that an account starts with.
const DEFAULTS: [&str; 4] = [DEFAULT_NAME, "personal", "calendar", "contacts"];

/// What earlier runs have copied of one kind, by the path on the source.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct State(BTreeMap<String, Copied>);

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Copied {
    /// In Postino.
    pub(super) name: String,
    /// By their names on the source.
    members: BTreeMap<String, Member>,
}

#[derive(Serialize, Deserialize)]
struct Member {
    /// Empty if the member is to be read again.
    etag: String,
    uids: Vec<String>,
}

impl State {
    /// Gives a new source a name that no other has.
    pub(super) fn of(&mut self, source: &Source) -> &mut Copied {
        let is_taken = |name: &str| self.0.values().any(|it| it.name == name);
        let name = match free_name(&source.url.name(), is_taken) {
            name if DEFAULTS.contains(&name.as_str()) && !is_taken(DEFAULT_NAME) => {
                DEFAULT_NAME.to_owned()
            }
            name => name,
        };
        self.0.entry(source.url.path.clone()).or_insert(Copied {
            name,
            ..Copied::default()
        })
    }
}

pub(super) struct Copier<'a> {
    pub(super) session: Session<'a>,
    pub(super) owner: Owner,
    pub(super) files: StateFiles,
}

impl Copier<'_> {
    fn arguments(&self) -> &DavArgs {
        &self.session.migration.arguments
    }

    /// An account that was created again starts afresh.
    fn key(&self, kind: Kind) -> String {
        format!("{} {}", self.owner.id, kind.noun())
    }

    pub(super) fn load(&self, kind: Kind) -> Result<State, AdminError> {
        self.files
            .load_value(&self.key(kind))
            .map_err(|error| at(&self.arguments().state, &error))
    }

    pub(super) fn save(&self, kind: Kind, state: &State) -> Result<(), AdminError> {
        if self.arguments().dry_run {
            return Ok(());
        }
        self.files
            .save_value(&self.key(kind), state)
            .map_err(|error| at(&self.arguments().state, &error))
    }

    pub(super) async fn copy(
        &self,
        source: &Source,
        copied: &mut Copied,
        tally: &mut Tally,
    ) -> Result<(), AdminError> {
        let mut members = self
            .session
            .propfind(&source.url, Depth::Members, &[TYPE, ETAG])
            .await?;
        members.retain(|it| !it.is((DAV, "collection")) && !it.url.path.ends_with('/'));
        let live = self
            .owner
            .collections(source.kind)
            .await?
            .into_iter()
            .find(|it| it.name == copied.name);
        if live.as_ref().is_none_or(|it| it.version == 0) {
            copied.members.clear();
        }
        let listed: HashSet<_> = members.iter().map(|it| it.url.name()).collect();
        let known = |it: &Resource| copied.members.get(&it.url.name());
        members.retain(|it| {
            known(it).is_none_or(|known| known.etag.is_empty() || known.etag != it.text(ETAG))
        });
        tally.unchanged = listed.len().saturating_sub(members.len()) as u64;
        let is_expunged = |name: &&String| self.arguments().expunge && !listed.contains(*name);
        let gone = Vec::from_iter(copied.members.keys().filter(is_expunged).cloned());
        if self.arguments().dry_run {
            tally.updated = members.iter().filter_map(known).count() as u64;
            (tally.added, tally.deleted) =
                (members.len() as u64 - tally.updated, gone.len() as u64);
            return Ok(());
        }
        let collection = self.open(source, &copied.name, live).await?;
        for batch in members.chunks(BATCH) {
            self.transfer(source, &collection, batch, copied, tally)
                .await?;
        }
        tally.deleted = self.expunge(source.kind, &collection, gone, copied).await?;
        Ok(())
    }

    /// Properties that were set in Postino stay.
    async fn open(
        &self,
        source: &Source,
        name: &str,
        live: Option<Collection>,
    ) -> Result<Collection, AdminError> {
        let mut properties = source.properties.clone();
        let Some(live) = live else {
            return self.owner.create(source.kind, name, properties).await;
        };
        // The default calendar must go on taking invitations and tasks.
        properties.components.clear();
        let unset = CollectionProperties::default();
        if properties != unset && live.properties.iter().all(|it| *it == unset) {
            let update = UpdateCollection {
                collection: live.id,
                properties: Some(properties),
                if_version: None,
            };
            self.owner.make(Change::Update(update)).await?;
        }
        Ok(live)
    }

    async fn transfer(
        &self,
        source: &Source,
        collection: &Collection,
        batch: &[Resource],
        copied: &mut Copied,
        tally: &mut Tally,
    ) -> Result<(), AdminError> {
        let (mut items, mut read) = (Vec::new(), Vec::new());
        for (member, contents) in batch.iter().zip(self.download(source, batch).await?) {
            let (first, losses) = (items.len(), tally.losses());
            items.extend(contents.into_items(tally));
            read.extend((tally.losses() == losses).then_some((member, first..items.len())));
        }
        let stored = self.owner.import(collection, &items, tally).await?;
        for (member, range) in read
            .into_iter()
            .filter(|it| !stored[it.1.clone()].contains(&false))
        {
            let uids = items[range].iter().map(|it| it.uid.clone()).collect();
            copied.members.insert(
                member.url.name(),
                Member {
                    etag: member.text(ETAG).to_owned(),
                    uids,
                },
            );
        }
        Ok(())
    }

    /// One bad member can spoil a multiget, so those that it lacks are read singly.
    async fn download(
        &self,
        source: &Source,
        batch: &[Resource],
    ) -> Result<Vec<Contents>, DavError> {
        let protocol = Protocol::of(source.kind);
        let hrefs = batch
            .iter()
            .map(|it| Element::new((DAV, "href")).with_text(&it.url.path));
        let request = Element::new(protocol.multiget)
            .with(properties(&[ETAG, protocol.data]))
            .with_all(hrefs);
        let found = match self
            .session
            .query("REPORT", &source.url, Depth::Itself, request)
            .await
        {
            Err(error @ DavError::Fatal(_)) => return Err(error),
            found => found.unwrap_or_default(),
        };
        let texts: HashMap<_, _> = found
            .iter()
            .map(|it| (it.url.name(), it.text(protocol.data)))
            .collect();
        let mut all = Vec::new();
        for member in batch {
            let data = match texts.get(&member.url.name()).filter(|it| !it.is_empty()) {
                Some(text) => Ok(text.as_bytes().to_vec().into()),
                None => match self.session.get(&member.url).await {
                    Err(error @ DavError::Fatal(_)) => return Err(error),
                    data => data.map_err(|error| error.to_string()),
                },
            };
            all.push(Contents::read(
                source.kind,
                &member.url.path,
                data.as_deref(),
                None,
            ));
        }
        Ok(all)
    }

    /// Deletes the copies of members, unless they were only renamed. Returns their number.
    async fn expunge(
        &self,
        kind: Kind,
        collection: &Collection,
        gone: Vec<String>,
        copied: &mut Copied,
    ) -> Result<u64, AdminError> {
        let is_gone = |name: &String| gone.binary_search(name).is_ok();
        let (dropped, kept): (Vec<_>, Vec<_>) = copied.members.iter().partition(|it| is_gone(it.0));
        let kept: HashSet<_> = kept.iter().flat_map(|it| &it.1.uids).collect();
        let uids = Vec::from_iter(
            dropped
                .iter()
                .flat_map(|it| &it.1.uids)
                .filter(|it| !kept.contains(it))
                .cloned(),
        );
        let objects = self
            .owner
            .with_uids(kind, &uids)
            .await?
            .into_iter()
            .filter(|it| it.collection == collection.id);
        let changes = objects.map(|it| {
            Change::Delete(DeleteObject {
                collection: it.collection,
                name: it.name,
                if_version: Some(it.version),
            })
        });
        let refusals = self.owner.make_each(&Vec::from_iter(changes)).await?;
        if let Some(refusal) = refusals.iter().flatten().next() {
            return Err(AdminError::Input(refusal.detail.clone()));
        }
        copied.members.retain(|name, _| !is_gone(name));
        Ok(refusals.len() as u64)
    }
}
