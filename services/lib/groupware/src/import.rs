//! Imports, which send nothing and can be repeated.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use postino_itip::Addresses;
use postino_proto::collections::{MAX_CHANGES, MAX_OBJECT_SIZE};
use postino_proto::store::v1::Collection;
use postino_proto::store::v1::collection_change::Change;

use crate::content::{Content, uid_of};
use crate::destination::{Pages, changes, commit, retry};
use crate::home::is_private;
use crate::{Destination, Error, Home, compute, conflicts, object_name};

/// What has become of one object.
#[derive(Debug, Clone)]
pub enum Imported {
    /// Its UID was new.
    Created,
    /// It has replaced the object with its UID.
    Updated,
    /// The collection had the same bytes.
    Unchanged,
    /// It was left out.
    Refused(Error),
}

/// Stores objects as the account's owner, by UID, with one result each. `room` is the account's address if
/// it is a room. After an error, the batches before it stay.
#[postino_boxed::boxed]
pub async fn import(
    to: &dyn Destination,
    room: Option<&str>,
    collection: &Collection,
    objects: Vec<Bytes>,
) -> Result<Vec<Imported>, Error> {
    let room = room.map(|it| (Addresses::new(&[it]), to));
    Import {
        to,
        room,
        collection,
        is_delegate: false,
    }
    .run(objects)
    .await
}

impl Home {
    /// [`import`], with the user's rights.
    #[postino_boxed::boxed]
    pub async fn import(
        &self,
        collection: &Collection,
        objects: Vec<Bytes>,
    ) -> Result<Vec<Imported>, Error> {
        let (owner, whole) = (self.owner().await?, self.whole());
        let room = owner
            .room
            .then(|| (owner.own(), &whole as &dyn Destination));
        Import {
            to: &self.access,
            room,
            collection,
            is_delegate: !self.is_own(),
        }
        .run(objects)
        .await
    }
}

struct Import<'a> {
    to: &'a dyn Destination,
    /// A room's addresses, and all of its account.
    room: Option<(Addresses, &'a dyn Destination)>,
    collection: &'a Collection,
    is_delegate: bool,
}

type Parsed = Result<Content, Error>;

impl Import<'_> {
    async fn run(self, objects: Vec<Bytes>) -> Result<Vec<Imported>, Error> {
        let mut results = Vec::with_capacity(objects.len());
        while results.len() < objects.len() {
            let (batch, collection) = (
                self.batch(&objects[results.len()..]),
                self.collection.clone(),
            );
            let batch = compute(move || Ok(parse_distinct(&collection, &batch))).await?;
            let mut parts = vec![&batch[..]];
            while let Some(part) = parts.pop() {
                match retry(|| Box::pin(self.store(part))).await {
                    Ok(stored) => results.extend(stored),
                    // Decoding and the scheduling state of replaced objects add to the size.
                    Err(Error::TooLarge(_)) if part.len() > 1 => {
                        parts.extend(part.chunks(part.len() / 2).rev())
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(results)
    }

    /// The first objects, at least one. Each booking of a room is checked against those before it.
    fn batch(&self, objects: &[Bytes]) -> Vec<Bytes> {
        let most = if self.room.is_some() { 1 } else { MAX_CHANGES };
        let mut size = 0;
        let fits = |it: &&Bytes| {
            size += it.len();
            size - it.len() < MAX_OBJECT_SIZE
        };
        objects
            .iter()
            .take(most)
            .take_while(fits)
            .cloned()
            .collect()
    }

    async fn store(&self, batch: &[Parsed]) -> Result<Vec<Imported>, Error> {
        let uids = batch
            .iter()
            .flatten()
            .map(|it| it.summary.uid.clone())
            .collect();
        let stored = Pages::with_uids(self.to, self.collection.id, uids)
            .all()
            .await?;
        let stored: HashMap<_, _> = stored.iter().map(|it| (uid_of(it), it)).collect();
        let (mut results, mut puts, mut if_version) = (Vec::new(), Vec::new(), None);
        for parsed in batch {
            let old = parsed
                .as_ref()
                .ok()
                .and_then(|it| stored.get(it.summary.uid.as_str()))
                .copied();
            results.push(match (parsed, old) {
                (Err(error), _) => Imported::Refused(error.clone()),
                (_, Some(old)) if self.is_delegate && is_private(old) => {
                    Imported::Refused(Error::Forbidden("the event is private".into()))
                }
                (Ok(content), Some(old)) if old.data == content.data => Imported::Unchanged,
                (Ok(content), _) => {
                    if let (Some((room, whole)), Some(calendar)) = (&self.room, &content.calendar) {
                        if_version = match conflicts::check_room(*whole, room, calendar, old).await
                        {
                            Err(error @ (Error::RoomBusy(_) | Error::TooMany(_))) => {
                                return Ok(vec![Imported::Refused(error)]);
                            }
                            version => Some(version?),
                        };
                    }
                    let name = object_name(&content.summary.uid, self.collection.kind());
                    puts.push(Change::Put(content.put(old, (self.collection.id, &name))));
                    if old.is_some() {
                        Imported::Updated
                    } else {
                        Imported::Created
                    }
                }
            });
        }
        if puts.is_empty() {
            return Ok(results);
        }
        let mut request = changes(puts);
        request.if_version = if_version;
        match commit(self.to, request).await {
            Err(Error::UidConflict(_)) => Err(Error::Contended),
            result => result.map(|_| results),
        }
    }
}

/// Parses objects until a UID repeats.
fn parse_distinct(collection: &Collection, objects: &[Bytes]) -> Vec<Parsed> {
    let mut uids = HashSet::new();
    let parsed = objects.iter().map(|it| Content::parse(collection, it));
    parsed
        .take_while(|it| {
            it.as_ref()
                .ok()
                .is_none_or(|it| uids.insert(it.summary.uid.clone()))
        })
        .collect()
}
