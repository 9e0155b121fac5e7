//! Shares: rights on an account's mail, and grants to send.

use postino_proto::admin::v1::shares_server::Shares;
use postino_proto::admin::v1::{AddShareRequest, ListSharesRequest, RemoveShareRequest, Share};
use postino_proto::console::v1::{Empty, ShareListing, SharePage};
use postino_store_request::principals;
use tonic::Status;

use super::view::Side;
use super::{SEARCHED_PAGES, Session, id_cursor, local, page_size};

impl Session {
    /// Refuses an owner outside the scope, and an administrator whose grant reaches beyond it.
    async fn check_grantor(&self, owner: &str) -> Result<(), Status> {
        self.check_owner(owner).await?;
        let (shards, text) = (&self.context.shards, owner.to_owned());
        let found = shards.read(&self.group, move |snapshot, space| {
            principals::at(snapshot, space, &text)
        });
        match found.await? {
            Some(found) if found.is_group => Ok(()),
            Some(found) => self.check_account(&found.address).await,
            None => self.check_account(owner).await,
        }
    }

    pub(super) async fn list_shares(&self, request: ShareListing) -> Result<SharePage, Status> {
        let (owner, listing) = (request.owner, request.listing.unwrap_or_default());
        if !owner.is_empty() {
            self.check_owner(&owner).await?;
        }
        let (listed, view) = (self.view(&listing.domain).await?, self.view("").await?);
        let (text, limit) = (listing.text.to_lowercase(), page_size(listing.limit));
        let has_text = |value: &str| value.to_lowercase().contains(&text);
        let is_shown = |it: &Share| {
            listed.side(&it.owner) == Side::Own
                && view.side(&it.grantee) != Side::Other
                && (has_text(&it.owner) || has_text(&it.grantee))
        };
        let (mut after, mut shares) = (id_cursor(&listing.after)?, Vec::new());
        for _ in 0..SEARCHED_PAGES {
            let request = ListSharesRequest {
                owner: owner.clone(),
                grantee: String::new(),
                domain: listed.only_domain(),
                after,
                collections: false,
            };
            let page = Shares::list_shares(&self.context.directory, local(request));
            let page = page.await?.into_inner();
            shares.extend(page.shares.into_iter().filter(is_shown));
            after = page.next;
            if after == 0 || shares.len() >= limit {
                break;
            }
        }
        let next = match after {
            0 => String::new(),
            after => after.to_string(),
        };
        Ok(SharePage { shares, next })
    }

    pub(super) async fn add_share(&self, request: AddShareRequest) -> Result<Empty, Status> {
        let work = async {
            self.check_grantor(&request.owner).await?;
            self.check_principals(vec![request.grantee.clone()]).await?;
            Shares::add_share(&self.context.directory, local(request.clone())).await
        };
        self.audited("Shares/AddShare", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn remove_share(&self, request: RemoveShareRequest) -> Result<Empty, Status> {
        let work = async {
            self.check_grantor(&request.owner).await?;
            self.check_principals(vec![request.grantee.clone()]).await?;
            Shares::remove_share(&self.context.directory, local(request.clone())).await
        };
        self.audited("Shares/RemoveShare", &request, work).await?;
        Ok(Empty {})
    }
}
