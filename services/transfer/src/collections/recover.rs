//! Brings objects back: from the deleted ones for `recover`, and from a backup for `restore --account`.

use std::collections::{BTreeMap, HashSet};

use clap::Args;
use jiff::Timestamp;
use postino_proto::collections::DEFAULT_NAME;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::collection_refusal::Reason;
use postino_proto::store::v1::{Collection, CollectionObject, DeletedObject, PutObject};
use serde_json::json;

use super::item::{Item, title};
use super::kind::Kind;
use super::owner::{Deleted, Owner, uid};
use super::tally::{Report, Tally};
use crate::target::Target;
use crate::time::{since, unix_ms};
use crate::{AdminError, output};

#[derive(Debug, Args)]
pub(super) struct RecoverArgs {
    /// The account's address.
    address: String,
    /// Only items deleted since then: a duration such as 1h or 2d, a date, or a time such as
    /// 2026-01-31T08:00:00Z [default: all recoverable items].
    #[arg(long, value_name = "TIME", value_parser = since)]
    since: Option<Timestamp>,
    /// List the items, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(
    target: &Target,
    kind: Kind,
    arguments: RecoverArgs,
) -> Result<(), AdminError> {
    let owner = Owner::find(target, &arguments.address).await?;
    let since_ms = arguments.since.map_or(0, unix_ms);
    let mut deleted = owner.deleted(kind, Deleted::Recoverable, since_ms).await?;
    // Clients move an object by deleting and storing it. Of several deletions, the newest counts.
    let present = owner
        .present(kind, deleted.iter().flat_map(|it| &it.object))
        .await?;
    let mut seen = HashSet::new();
    deleted.retain(|kept| {
        kept.object
            .iter()
            .any(|it| !present.contains(uid(it)) && seen.insert(uid(it).to_owned()))
    });
    if arguments.dry_run {
        list(&deleted, target.json);
        return Ok(());
    }
    let mut origins = BTreeMap::<_, Vec<_>>::new();
    for kept in deleted {
        let (name, object) = (origin(&kept).to_owned(), kept.object.unwrap_or_default());
        origins
            .entry((object.collection, name))
            .or_default()
            .push((kept.key, object));
    }
    let (mut report, mut outcome) = (Report::default(), Ok(()));
    report.warnings.extend(
        origins
            .is_empty()
            .then(|| "there is nothing to recover".to_owned()),
    );
    for ((id, name), objects) in origins {
        let mut tally = Tally::new(&owner.address, kind, &name);
        outcome = outcome.and(owner.recover(kind, id, &objects, &mut tally).await);
        report.collections.push(tally);
    }
    report.print(outcome, target.json)
}

fn origin(kept: &DeletedObject) -> &str {
    Some(kept.collection.as_str())
        .filter(|it| !it.is_empty())
        .unwrap_or(DEFAULT_NAME)
}

fn list(deleted: &[DeletedObject], json: bool) {
    let row = |kept: &DeletedObject| {
        let object = kept.object.as_ref()?;
        Some(json!({
            "deleted": output::time(kept.deleted_ms),
            "from": origin(kept),
            "title": title(&object.data),
            "uid": uid(object),
        }))
    };
    output::rows(
        json,
        &["deleted", "from", "title"],
        &Vec::from_iter(deleted.iter().filter_map(row)),
    );
}

fn item(object: &CollectionObject) -> Item {
    Item {
        label: title(&object.data).unwrap_or_else(|| object.name.clone()),
        uid: uid(object).to_owned(),
        data: object.data.clone(),
    }
}

impl Owner {
    /// The UIDs of these objects that the account has.
    async fn present(
        &self,
        kind: Kind,
        objects: impl Iterator<Item = &CollectionObject>,
    ) -> Result<HashSet<String>, AdminError> {
        let uids = Vec::from_iter(objects.map(|it| uid(it).to_owned()));
        Ok(self
            .with_uids(kind, &uids)
            .await?
            .iter()
            .map(|it| uid(it).to_owned())
            .collect())
    }

    async fn recover(
        &self,
        kind: Kind,
        from: u64,
        objects: &[(u64, CollectionObject)],
        tally: &mut Tally,
    ) -> Result<(), AdminError> {
        if self.is_room && kind == Kind::Calendar {
            // The time may have been booked since, which only an import checks.
            let calendar = match self
                .collections(kind)
                .await?
                .into_iter()
                .find(|it| it.id == from)
            {
                Some(calendar) => calendar,
                None => self.existing(kind, DEFAULT_NAME).await?,
            };
            let items = Vec::from_iter(objects.iter().map(|it| item(&it.1)));
            return self.import(&calendar, &items, tally).await.map(drop);
        }
        let changes = Vec::from_iter(objects.iter().map(|it| Change::Recover(it.0)));
        for ((_, object), refusal) in objects.iter().zip(self.make_each(&changes).await?) {
            match refusal {
                None => tally.added += 1,
                Some(refusal) if refusal.reason() == Reason::UidConflict => tally.unchanged += 1,
                Some(refusal) => tally.fail(&item(object).label, &refusal.detail),
            }
        }
        Ok(())
    }

    /// Stores the objects of a backup with their names and scheduling state.
    pub(crate) async fn put_back(
        &self,
        collection: &Collection,
        objects: &[&CollectionObject],
        tally: &mut Tally,
    ) -> Result<(), AdminError> {
        let put = |it: &&CollectionObject| {
            Change::Put(PutObject {
                collection: collection.id,
                name: it.name.clone(),
                if_version: Some(0),
                data: it.data.clone(),
                summary: it.summary.clone(),
                scheduling: postino_groupware::restored_state(it),
                ..PutObject::default()
            })
        };
        let mut left = objects.to_vec();
        if !self.is_room {
            let mut refusals = self
                .make_each(&Vec::from_iter(objects.iter().map(put)))
                .await?
                .into_iter();
            left.retain(|_| refusals.next().flatten().is_some());
            tally.added += (objects.len() - left.len()) as u64;
        }
        // An import finds a free name, checks a room's bookings, and explains a refusal.
        self.import(
            collection,
            &Vec::from_iter(left.into_iter().map(item)),
            tally,
        )
        .await
        .map(drop)
    }
}
