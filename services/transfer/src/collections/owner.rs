//! An account's calendars and address books, through the admin service.

use futures::future::BoxFuture;
use postino_client::{AdminClient, CallError, Channel};
use postino_groupware::Destination;
use postino_proto::admin::v1::mailboxes_client::MailboxesClient;
use postino_proto::admin::v1::{
    ChangeAccountCollectionsRequest, ListAccountCollectionsRequest, ListRecoverableObjectsRequest,
    ListSharesRequest, ReadAccountObjectsRequest,
};
use postino_proto::collections::{MAX_CHANGES, MAX_KEYS, MAX_OBJECT_SIZE};
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{
    ChangeCollectionsRequest, ChangeCollectionsResponse, Collection, CollectionChange,
    CollectionObject, CollectionProperties, CollectionRefusal, CreateCollection, DeletedObject,
    ListCollectionsResponse, ObjectKeys, ReadObjectsRequest, ReadObjectsResponse,
};

use super::kind::{Kind, free_name};
use crate::AdminError;
use crate::archive::account::MailAccount;
use crate::target::Target;

/// Which deleted objects are listed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Deleted {
    Recoverable,
    AlsoHeld,
}

#[derive(Clone)]
pub(crate) struct Owner {
    pub(super) admin: AdminClient,
    pub(super) mail: MailboxesClient<Channel>,
    pub(crate) address: String,
    pub(crate) id: u64,
    pub(super) is_room: bool,
}

impl Owner {
    pub(crate) async fn find(target: &Target, address: &str) -> Result<Self, AdminError> {
        let account = MailAccount::find(target, address).await?;
        Ok(Self {
            admin: target.admin()?,
            mail: account.mail(),
            address: account.address.folded(),
            id: account.id(),
            is_room: account.is_room,
        })
    }

    pub(crate) async fn collections(&self, kind: Kind) -> Result<Vec<Collection>, AdminError> {
        let mut all = self.list().await?.collections;
        all.retain(|it| it.kind() == kind.stored());
        Ok(all)
    }

    /// The collection with this name, or else with this display name.
    pub(super) async fn named(
        &self,
        kind: Kind,
        name: &str,
    ) -> Result<Option<Collection>, AdminError> {
        let mut all = self.collections(kind).await?;
        match all.iter().any(|it| it.name == name) {
            true => all.retain(|it| it.name == name),
            false => all.retain(|it| {
                !name.is_empty() && display_name(it).to_lowercase() == name.to_lowercase()
            }),
        }
        match &all[..] {
            [one, other, ..] => Err(AdminError::Input(format!(
                "{name:?} is ambiguous: use a name such as {} or {}",
                one.name, other.name
            ))),
            _ => Ok(all.pop()),
        }
    }

    /// The same, if it must exist.
    pub(crate) async fn existing(&self, kind: Kind, name: &str) -> Result<Collection, AdminError> {
        self.named(kind, name)
            .await?
            .ok_or_else(|| AdminError::Known {
                error: Box::new(AdminError::Input(format!(
                    "{} has no {} {name:?}",
                    self.address,
                    kind.noun()
                ))),
                next: "postino calendar list and postino contacts list show the names",
            })
    }

    /// Creates a collection whose name is made of its display name.
    pub(super) async fn add(
        &self,
        kind: Kind,
        properties: CollectionProperties,
    ) -> Result<Collection, AdminError> {
        let all = self.collections(kind).await?;
        let name = free_name(&properties.display_name, |name| {
            all.iter().any(|it| it.name == name)
        });
        self.create(kind, &name, properties).await
    }

    pub(crate) async fn create(
        &self,
        kind: Kind,
        name: &str,
        properties: CollectionProperties,
    ) -> Result<Collection, AdminError> {
        let create = CreateCollection {
            kind: kind.stored().into(),
            name: name.to_owned(),
            properties: Some(properties),
        };
        self.make(Change::Create(create)).await?;
        self.existing(kind, name).await
    }

    /// Makes one change. A refusal is an error.
    pub(crate) async fn make(&self, change: Change) -> Result<(), AdminError> {
        match self.commit(&[change]).await? {
            Some(refusal) => Err(AdminError::Input(format!(
                "{}: {}",
                self.address, refusal.detail
            ))),
            None => Ok(()),
        }
    }

    /// Makes independent changes in batches. Returns the refusal of each, if any.
    pub(crate) async fn make_each(
        &self,
        changes: &[Change],
    ) -> Result<Vec<Option<CollectionRefusal>>, AdminError> {
        let (mut open, mut outcomes) = (
            Vec::from_iter(changes.chunks(MAX_CHANGES).rev()),
            Vec::new(),
        );
        while let Some(batch) = open.pop() {
            let fits = batch.iter().map(Change::encoded_len).sum::<usize>() <= MAX_OBJECT_SIZE;
            if batch.len() == 1 {
                outcomes.push(self.commit(batch).await?);
            } else if fits && self.commit(batch).await?.is_none() {
                outcomes.extend(batch.iter().map(|_| None));
            } else {
                open.extend(batch.chunks(batch.len().div_ceil(2)).rev());
            }
        }
        Ok(outcomes)
    }

    async fn commit(&self, changes: &[Change]) -> Result<Option<CollectionRefusal>, CallError> {
        let changes = changes
            .iter()
            .map(|it| CollectionChange {
                change: Some(it.clone()),
            })
            .collect();
        let request = ChangeCollectionsRequest {
            changes,
            ..ChangeCollectionsRequest::default()
        };
        Ok(self.change(request).await?.refusal)
    }

    /// All pages of a read.
    pub(super) async fn objects(
        &self,
        mut request: ReadObjectsRequest,
    ) -> Result<Vec<CollectionObject>, AdminError> {
        let mut objects = Vec::new();
        loop {
            let page = self.read(request.clone()).await?;
            objects.extend(page.objects);
            if page.next.is_empty() {
                return Ok(objects);
            }
            request.after = page.next;
        }
    }

    /// The objects with these UIDs in any collection, without their data.
    pub(crate) async fn with_uids(
        &self,
        kind: Kind,
        uids: &[String],
    ) -> Result<Vec<CollectionObject>, AdminError> {
        let mut found = Vec::new();
        for keys in uids.chunks(MAX_KEYS).map(<[_]>::to_vec) {
            let request = ReadObjectsRequest {
                kind: kind.stored().into(),
                select: Some(Select::Uids(ObjectKeys { keys })),
                ..ReadObjectsRequest::default()
            };
            found.extend(self.objects(request).await?);
        }
        Ok(found)
    }

    /// The objects that were deleted since a time, newest first.
    pub(super) async fn deleted(
        &self,
        kind: Kind,
        which: Deleted,
        since_ms: u64,
    ) -> Result<Vec<DeletedObject>, AdminError> {
        let mut request = ListRecoverableObjectsRequest {
            address: self.address.clone(),
            kind: kind.stored().into(),
            held: which == Deleted::AlsoHeld,
            ..ListRecoverableObjectsRequest::default()
        };
        let mut objects = Vec::new();
        loop {
            let page = self.admin.list_recoverable_objects(request.clone()).await?;
            objects.extend(
                page.objects
                    .into_iter()
                    .filter(|it| it.deleted_ms >= since_ms),
            );
            if page.next.is_empty() {
                return Ok(objects);
            }
            request.after = page.next;
        }
    }
}

impl Destination for Owner {
    fn is_shared<'a>(&'a self, calendar: &'a Collection) -> BoxFuture<'a, Result<bool, CallError>> {
        let request = ListSharesRequest {
            owner: self.address.clone(),
            collections: true,
            ..ListSharesRequest::default()
        };
        Box::pin(async move {
            // One owner's shares are on one page.
            let shares = self.admin.list_shares(request).await?.shares;
            Ok(shares.iter().any(|it| it.calendar == calendar.name))
        })
    }

    fn list(&self) -> BoxFuture<'_, Result<ListCollectionsResponse, CallError>> {
        let address = self.address.clone();
        Box::pin(
            self.admin
                .list_account_collections(ListAccountCollectionsRequest { address }),
        )
    }

    fn read(
        &self,
        request: ReadObjectsRequest,
    ) -> BoxFuture<'_, Result<ReadObjectsResponse, CallError>> {
        let (address, read) = (self.address.clone(), Some(request));
        Box::pin(
            self.admin
                .read_account_objects(ReadAccountObjectsRequest { address, read }),
        )
    }

    fn change(
        &self,
        request: ChangeCollectionsRequest,
    ) -> BoxFuture<'_, Result<ChangeCollectionsResponse, CallError>> {
        Box::pin(async move {
            let mut random = [0; 16];
            getrandom::fill(&mut random)
                .map_err(|error| CallError::Unavailable(error.to_string()))?;
            let request = ChangeAccountCollectionsRequest {
                address: self.address.clone(),
                request_id: format!("{:032x}", u128::from_be_bytes(random)),
                changes: request.changes,
                if_version: request.if_version,
            };
            self.admin.change_account_collections(request).await
        })
    }
}

/// Empty in a default collection that was never renamed.
pub(super) fn display_name(collection: &Collection) -> &str {
    collection
        .properties
        .as_ref()
        .map_or("", |it| &it.display_name)
}

pub(crate) fn uid(object: &CollectionObject) -> &str {
    object.summary.as_ref().map_or("", |it| &it.uid)
}
