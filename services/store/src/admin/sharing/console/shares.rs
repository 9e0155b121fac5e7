//! Shares: rights on an account's mail, and grants to send.

use postino_proto::admin::v1::shares_server::Shares;
use postino_proto::admin::v1::{ListSharesRequest, Share};
use postino_proto::console::v1::{ShareListing, SharePage};
use tonic::Status;

use crate::admin::console::view::Side;
use crate::admin::console::{SEARCHED_PAGES, Session, id_cursor, local, page_size};

impl Session {
    pub(in crate::admin) async fn list_shares(
        &self,
        request: ShareListing,
    ) -> Result<SharePage, Status> {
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
}
