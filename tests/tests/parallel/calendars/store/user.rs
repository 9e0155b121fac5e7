//! A caller of the store's collections.

use anyhow::{Result, ensure};
use postino_client::StoreClient;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::collection_refusal::Reason;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::*;
use postino_tests::dav::Site;

#[derive(Clone)]
pub(super) struct User {
    pub(super) store: StoreClient,
    pub(super) account: Account,
    /// Empty for the owner.
    pub(super) principals: Vec<u64>,
}

impl User {
    pub(super) async fn at(site: &Site, address: &str) -> Result<Self> {
        let (store, account) = postino_tests::store::connect(&site.cluster, address).await?;
        Ok(Self {
            store,
            account,
            principals: Vec::new(),
        })
    }

    pub(super) fn request(
        &self,
        changes: impl IntoIterator<Item = Change>,
    ) -> ChangeCollectionsRequest {
        ChangeCollectionsRequest {
            account: Some(self.account),
            principals: self.principals.clone(),
            changes: changes
                .into_iter()
                .map(|it| CollectionChange { change: Some(it) })
                .collect(),
            ..Default::default()
        }
    }

    /// Makes changes that must succeed, and returns the first result.
    pub(super) async fn make(
        &self,
        changes: impl IntoIterator<Item = Change>,
    ) -> Result<CollectionChangeResult> {
        let mut response = self.store.change_collections(self.request(changes)).await?;
        ensure!(response.refusal.is_none(), "{response:?}");
        Ok(response.results.remove(0))
    }

    pub(super) async fn refusal(&self, change: Change) -> Result<Option<Reason>> {
        let response = self
            .store
            .change_collections(self.request([change]))
            .await?;
        Ok(response.refusal.map(|it| it.reason()))
    }

    pub(super) async fn list(&self) -> Result<ListCollectionsResponse> {
        let request = ListCollectionsRequest {
            account: Some(self.account),
            principals: self.principals.clone(),
        };
        Ok(self.store.list_collections(request).await?)
    }

    /// All pages, with data.
    pub(super) async fn read(
        &self,
        collection: u64,
        select: Option<Select>,
    ) -> Result<Vec<CollectionObject>> {
        let mut request = ReadObjectsRequest {
            account: Some(self.account),
            principals: self.principals.clone(),
            collection,
            kind: CollectionKind::Calendar.into(),
            select,
            with_data: true,
            limit: 250,
            ..Default::default()
        };
        let mut objects = Vec::new();
        loop {
            let page = self.store.read_objects(request.clone()).await?;
            assert!(
                page.objects.len() <= 250
                    && page.objects.iter().map(|it| it.size).sum::<u64>() <= 2 << 20
            );
            objects.extend(page.objects);
            request.after = page.next;
            if request.after.is_empty() {
                return Ok(objects);
            }
        }
    }

    /// The objects of all collections.
    pub(super) async fn everything(&self) -> Result<Vec<CollectionObject>> {
        let mut objects = Vec::new();
        for collection in self.list().await?.collections {
            objects.extend(self.read(collection.id, None).await?);
        }
        Ok(objects)
    }

    /// The first page of the recoverable objects, and the number of kept ones on their first page.
    pub(super) async fn deleted(&self) -> Result<(Vec<DeletedObject>, usize)> {
        let request = ListDeletedObjectsRequest {
            account: Some(self.account),
            ..Default::default()
        };
        let deleted = self.store.list_deleted_objects(request.clone()).await?;
        Ok((
            deleted.objects,
            self.store.list_kept_objects(request).await?.objects.len(),
        ))
    }

    pub(super) async fn share(&self, collection: u64, grantee: &str, rights: &str) -> Result<()> {
        let rights = rights.parse::<postino_proto::sharing::Rights>()?.bits();
        let request = SetCollectionAclRequest {
            account: Some(self.account),
            principals: self.principals.clone(),
            collection,
            changes: vec![AclChange {
                grantee: grantee.into(),
                rights,
                ..Default::default()
            }],
            replace: false,
        };
        Ok(self.store.set_collection_acl(request).await.map(drop)?)
    }
}

/// An object whose UID is its name, and whose data repeats it. A name that is a number is also its time.
pub(super) fn put(collection: u64, name: &str, size: usize) -> Change {
    let time = name.parse().ok();
    Change::Put(PutObject {
        collection,
        name: name.into(),
        data: name.bytes().cycle().take(size).collect(),
        summary: Some(ObjectSummary {
            uid: name.into(),
            component: "VEVENT".into(),
            first_start: time,
            last_end: time,
            private: false,
        }),
        ..Default::default()
    })
}

pub(super) fn delete(collection: u64, name: &str) -> Change {
    Change::Delete(DeleteObject {
        collection,
        name: name.into(),
        if_version: None,
    })
}

pub(super) fn create(name: &str) -> Change {
    Change::Create(CreateCollection {
        kind: CollectionKind::Calendar.into(),
        name: name.into(),
        properties: None,
    })
}
