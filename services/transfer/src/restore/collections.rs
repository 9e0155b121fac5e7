//! Restores the events and contacts that an account no longer has. Those that it has stay as they are.

use std::collections::{HashMap, HashSet};

use postino_groupware::{Destination, Preferences};
use postino_proto::collections::INBOX;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{Collection, UpdateCollection};
use postino_store::backup::SavedAccount;

use crate::AdminError;
use crate::collections::kind::Kind;
use crate::collections::owner::{Owner, uid};
use crate::collections::tally::Tally;

pub(super) struct Collections<'a> {
    pub(super) saved: &'a SavedAccount,
    pub(super) address: &'a str,
    /// `None` in a dry run for an account that does not exist.
    pub(super) owner: Option<Owner>,
    pub(super) dry_run: bool,
}

impl Collections<'_> {
    pub(super) async fn restore(
        &self,
        kind: Kind,
        tallies: &mut Vec<Tally>,
    ) -> Result<(), AdminError> {
        let saved = self.saved.collections.iter();
        // Version 0 is a default collection that was never used.
        let saved =
            saved.filter(|it| it.collection.kind() == kind.stored() && it.collection.version > 0);
        let places = saved.clone().flat_map(|one| {
            one.objects
                .iter()
                .map(|it| (uid(it), one.collection.name.as_str()))
        });
        let missing = self.missing(kind, places.collect()).await?;
        for one in saved {
            let name = one.collection.name.as_str();
            let objects = Vec::from_iter(
                one.objects
                    .iter()
                    .filter(|it| missing.contains(&(uid(it), name))),
            );
            let (mut tally, mut outcome) = (Tally::new(self.address, kind, name), Ok(()));
            tally.unchanged = (one.objects.len() - objects.len()) as u64;
            match self.owner.as_ref().filter(|_| !self.dry_run) {
                Some(owner) => {
                    outcome = owner
                        .put_back(
                            &open(owner, kind, &one.collection).await?,
                            &objects,
                            &mut tally,
                        )
                        .await
                }
                None => tally.added = objects.len() as u64,
            }
            tallies.push(tally);
            outcome?;
        }
        Ok(())
    }

    /// Restores the preferences, such as the default reminder, that the account has not set.
    pub(super) async fn restore_preferences(&self) -> Result<(), AdminError> {
        let inbox = self
            .saved
            .collections
            .iter()
            .find(|it| it.collection.id == INBOX);
        let saved = inbox.and_then(|it| it.collection.properties.as_ref());
        let (Some(saved), Some(owner), false) = (saved, &self.owner, self.dry_run) else {
            return Ok(());
        };
        let live = Preferences::of(&owner.list().await?);
        let mut restored = live.clone();
        restored.restore(saved);
        if restored.0 == live.0 {
            return Ok(());
        }
        let update = UpdateCollection {
            collection: INBOX,
            properties: Some(restored.0),
            if_version: None,
        };
        owner.make(Change::Update(update)).await
    }

    /// Of the saved pairs of UID and collection, those whose object is neither there nor has moved.
    async fn missing<'s>(
        &self,
        kind: Kind,
        mut saved: HashSet<(&'s str, &'s str)>,
    ) -> Result<HashSet<(&'s str, &'s str)>, AdminError> {
        let Some(owner) = self.owner.as_ref().filter(|_| !saved.is_empty()) else {
            return Ok(saved);
        };
        let names: HashMap<_, _> = owner
            .collections(kind)
            .await?
            .into_iter()
            .map(|it| (it.id, it.name))
            .collect();
        let found = owner
            .with_uids(
                kind,
                &Vec::from_iter(saved.iter().map(|it| it.0.to_owned())),
            )
            .await?;
        let live: HashSet<_> = found
            .iter()
            .filter_map(|it| Some((uid(it), names.get(&it.collection)?.as_str())))
            .collect();
        let moved: HashSet<_> = live.difference(&saved).map(|it| it.0.to_owned()).collect();
        saved.retain(|it| !live.contains(it) && !moved.contains(it.0));
        Ok(saved)
    }
}

async fn open(owner: &Owner, kind: Kind, saved: &Collection) -> Result<Collection, AdminError> {
    let properties = saved.properties.clone();
    let Some(live) = owner
        .collections(kind)
        .await?
        .into_iter()
        .find(|it| it.name == saved.name)
    else {
        return owner
            .create(kind, &saved.name, properties.unwrap_or_default())
            .await;
    };
    if live.version == 0 && live.properties != properties {
        owner
            .make(Change::Update(UpdateCollection {
                collection: live.id,
                properties,
                if_version: None,
            }))
            .await?;
    }
    Ok(live)
}
