//! Shares: rights on an account's mail, and grants to send.

use postino_proto::admin::v1::shares_server::Shares;
use postino_proto::admin::v1::{ListSharesRequest, RemoveShareRequest, Share};
use postino_proto::console::v1::{Empty, ShareListing, SharePage};
use postino_store_admin_base::console::{SEARCHED_PAGES, id_cursor, local, local_in, page_size};
use tonic::{Code, Status};

use crate::Session;

impl Session {
    pub(crate) async fn list_shares(&self, request: ShareListing) -> Result<SharePage, Status> {
        let (owner, listing) = (request.owner, request.listing.unwrap_or_default());
        if let Some(domain) = owner.strip_prefix('@') {
            self.own_domain(domain)?;
        } else if !owner.is_empty() {
            self.check_owner(&owner).await?;
        }
        let listed = self.view(&listing.domain).await?;
        let (text, limit) = (listing.text.to_lowercase(), page_size(listing.limit));
        let has_text = |value: &str| value.to_lowercase().contains(&text);
        let is_shown =
            |it: &Share| listed.owns(&it.owner) && (has_text(&it.owner) || has_text(&it.grantee));
        let (mut after, mut shares) = (id_cursor(&listing.after)?, Vec::new());
        for _ in 0..SEARCHED_PAGES {
            let request = ListSharesRequest {
                owner: owner.clone(),
                grantee: String::new(),
                domain: listed.only_domain(),
                after,
                collections: true,
            };
            let page = Shares::list_shares(&self.context.sharing, local_in(&listed, request));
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

    /// Removes a share with a grantee of any domain. A refusal reveals nothing about another
    /// administrator's addresses.
    pub(crate) async fn remove_share(&self, request: RemoveShareRequest) -> Result<Empty, Status> {
        let grantee = request.grantee.clone();
        match Shares::remove_share(&self.context.sharing, local(request)).await {
            Err(status) if status.code() == Code::NotFound => {
                self.check_principals(vec![grantee]).await?;
                Err(status)
            }
            removed => removed.map(|_| Empty {}),
        }
    }
}
