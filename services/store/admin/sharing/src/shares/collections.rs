//! The shares of single calendars and address books.

use postino_proto::admin::v1::Share;
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{
    AclMode, Collection, CollectionKind, GetCollectionAclRequest, ListCollectionsRequest,
    PrincipalEntry, SetAclRequest, SetCollectionAclRequest,
};
use tonic::Status;

use super::{SharingAdmin, account, acl_change, marked};

impl SharingAdmin {
    async fn collections_of(&self, owner: &PrincipalEntry) -> Result<Vec<Collection>, Status> {
        if owner.is_group {
            return Ok(Vec::new());
        }
        let request = ListCollectionsRequest {
            account: account(owner),
            ..ListCollectionsRequest::default()
        };
        let mut all = self.everywhere.list_collections(request).await?.collections;
        all.retain(|it| it.kind() != CollectionKind::Inbox);
        Ok(all)
    }

    /// The id of the calendar or address book that a request names, if it names one.
    pub(super) async fn named_collection(
        &self,
        owner: &PrincipalEntry,
        [mailbox, calendar, address_book]: [&str; 3],
    ) -> Result<Option<u64>, Status> {
        let (kind, noun, name) = match (mailbox, calendar, address_book) {
            (_, "", "") => return Ok(None),
            ("", name, "") => (CollectionKind::Calendar, "calendar", name),
            ("", "", name) => (CollectionKind::AddressBook, "address book", name),
            _ => {
                return Err(Status::invalid_argument(
                    "name one mailbox, calendar or address book",
                ));
            }
        };
        let all = self.collections_of(owner).await?;
        match all.iter().find(|it| it.kind() == kind && it.name == name) {
            Some(found) => Ok(Some(found.id)),
            None => Err(Status::not_found(format!(
                "{} has no {noun} {name:?}",
                owner.address
            ))),
        }
    }

    /// An owner's shares with one principal or with all, each with the id of its collection.
    pub(super) async fn collection_shares(
        &self,
        owner: &PrincipalEntry,
        only: Option<u64>,
    ) -> Result<Vec<(u64, Share)>, Status> {
        let mut shares = Vec::new();
        for collection in self.collections_of(owner).await? {
            let request = GetCollectionAclRequest {
                account: account(owner),
                collection: collection.id,
                ..GetCollectionAclRequest::default()
            };
            let acl = self.everywhere.get_collection_acl(request).await?;
            let entries = marked(acl.entries, acl.suspended);
            for (entry, suspended) in
                entries.filter(|(it, _)| only.is_none_or(|only| only == it.principal))
            {
                let mut share = Share {
                    suspended,
                    owner: owner.address.clone(),
                    grantee: entry.grantee,
                    rights: Rights::from_bits(entry.rights).to_string(),
                    ..Share::default()
                };
                match collection.kind() {
                    CollectionKind::Calendar => share.calendar.clone_from(&collection.name),
                    _ => share.address_book.clone_from(&collection.name),
                }
                shares.push((collection.id, share));
            }
        }
        Ok(shares)
    }

    /// Makes the changes of a request on a collection's ACL.
    pub(super) async fn share_collection(
        &self,
        collection: u64,
        change: SetAclRequest,
    ) -> Result<(), Status> {
        let request = SetCollectionAclRequest {
            account: change.account,
            collection,
            changes: change.changes,
            ..SetCollectionAclRequest::default()
        };
        self.everywhere.set_collection_acl(request).await?;
        Ok(())
    }

    /// Removes a principal's rights on one collection or on all. Returns whether it had any.
    pub(super) async fn unshare_collections(
        &self,
        owner: &PrincipalEntry,
        only: Option<u64>,
        principal: u64,
    ) -> Result<bool, Status> {
        let mut shares = self.collection_shares(owner, Some(principal)).await?;
        shares.retain(|(id, _)| only.is_none_or(|only| only == *id));
        for (id, _) in &shares {
            let change = acl_change(
                owner,
                String::new(),
                principal,
                AclMode::Replace,
                Rights::NONE,
            );
            self.share_collection(*id, change).await?;
        }
        Ok(!shares.is_empty())
    }
}
