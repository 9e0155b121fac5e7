//! Sharing: rights, ACLs, and the calls of a delegate.

use futures::TryStreamExt;
use postino_proto::Reason;
use postino_proto::mail::v1::segment::Piece;
use postino_proto::mail::v1::{Range, Segment};
use postino_proto::store::v1::sharing_client::SharingClient;
use postino_proto::store::v1::{
    AppendBegin, AppendFinish, AppendResponse, GetAclsRequest, GetAclsResponse, GetEmailsRequest,
    GetRightsRequest, GetRightsResponse, GetSendGrantsRequest, GetSendGrantsResponse,
    ReadMessageRequest, SetAclRequest, SetAclResponse, SetSendGrantCommand, SetSendGrantResponse,
    ShareOwner, UidRange,
};
use postino_resolver::{Name, Purpose, Walk};
use postino_telemetry::Role;
use postino_types::{EmailAddress, ShardId};
use tonic::Status;

use super::{Caller, Place, StoreClient, timed, unary};
use crate::lane::Lane;
use crate::{CallError, Channel, EndpointError};

unary! { SharingClient, quick:
    /// The current rights of principals in an account.
    get_rights(GetRightsRequest) -> GetRightsResponse, Place::Account(|r| &mut r.account);
    /// Who may send from an owner's address.
    get_send_grants(GetSendGrantsRequest) -> GetSendGrantsResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// An account's ACLs. The caller checks who may see them.
    get_acls(GetAclsRequest) -> GetAclsResponse, Place::Account(|r| &mut r.account);
}

unary! { SharingClient, patient:
    /// Changes whether an account or group may send from an owner's address.
    set_send_grant(SetSendGrantCommand) -> SetSendGrantResponse,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// Changes entries of one ACL. The change is in force everywhere when the call returns.
    set_acl(SetAclRequest) -> SetAclResponse, Place::Account(|r| &mut r.account);
}

impl CallError {
    /// Whether a delegate lacks a right on a mailbox that they can see.
    pub fn is_forbidden(&self) -> bool {
        self.reason() == Some(Reason::Forbidden)
    }
}

impl StoreClient {
    /// A client whose changes of other accounts' mailboxes, messages and ACLs need the rights of the
    /// account `user`. The store does not check reads.
    #[must_use]
    pub fn acting_as(&self, user: u64) -> Self {
        Self(self.0.clone(), Caller::Delegate(self.lane(), user))
    }

    pub(crate) fn is_delegate(&self) -> bool {
        matches!(self.1, Caller::Delegate(..))
    }

    pub(super) fn channel_to(&self, lane: Lane, endpoint: &str) -> Result<Channel, EndpointError> {
        let channels = &self.0.channels;
        match self.1 {
            Caller::Delegate(_, user) => {
                channels.acting_as(user).get_on(lane, endpoint, Role::Store)
            }
            Caller::Process(_) => channels.get_on(lane, endpoint, Role::Store),
        }
    }

    /// The current rights of `user` on a mailbox of `owner`, or on all if `mailbox` is 0. Empty if
    /// nothing is shared, or the owner is gone.
    #[postino_boxed::boxed]
    pub async fn rights_in(
        &self,
        user: u64,
        owner: u64,
        mailbox: u64,
    ) -> Result<GetRightsResponse, CallError> {
        let shares = self.shared_with(user).await?;
        let Some(owner) = shares
            .owners
            .iter()
            .find(|it| it.id == owner && it.account.is_some())
        else {
            return Ok(GetRightsResponse::default());
        };
        let request = GetRightsRequest {
            account: owner.account,
            principals: owner.principals.clone(),
            mailbox,
        };
        match self.get_rights(request).await {
            Err(error) if error.is_not_found() => Ok(GetRightsResponse::default()),
            answer => answer,
        }
    }

    /// The account or group that lets `user` send from `address`. That is its own address, or an alias
    /// that leads only to it.
    #[postino_boxed::boxed]
    pub async fn send_grant(
        &self,
        user: u64,
        address: &EmailAddress,
    ) -> Result<Option<ShareOwner>, CallError> {
        let shares = self.shared_with(user).await?;
        let may_send = |owner: &ShareOwner| owner.send_as || owner.send_on_behalf;
        if !shares.owners.iter().any(may_send) {
            return Ok(None);
        }
        let id = self.principal_at(address).await?;
        let Some(owner) = shares
            .owners
            .iter()
            .find(|it| Some(it.id) == id && may_send(it))
        else {
            return Ok(None);
        };
        // The grant does not cover an alias in another organisation.
        let is_covered = self
            .may_share(address.domain().as_str(), &owner.address)
            .await?;
        Ok(is_covered.then(|| owner.clone()))
    }

    /// The id of the account or group at an address. Follows aliases with one target.
    #[postino_boxed::boxed]
    pub async fn principal_at(&self, address: &EmailAddress) -> Result<Option<u64>, CallError> {
        let mut walk = Walk::new(Name::from(address), Purpose::Principal);
        self.finish_walk(&mut walk).await?;
        Ok(walk.holder())
    }

    /// Streams one whole message into a mailbox of any account, once for each `target.upload_id`. Sets
    /// `target.size` and `finish.email`.
    #[postino_boxed::boxed]
    pub async fn copy_between_accounts(
        &self,
        source: ReadMessageRequest,
        target: AppendBegin,
        finish: AppendFinish,
    ) -> Result<AppendResponse, CallError> {
        let request = GetEmailsRequest {
            account: source.account,
            mailbox: source.mailbox,
            uids: vec![UidRange {
                first: source.uid,
                last: source.uid,
            }],
            max_header: 0,
        };
        let page = self.get_emails(request).await?.try_next().await?;
        let email = page.and_then(|mut page| page.emails.pop()?.content);
        let mut email = email.ok_or_else(|| Status::not_found("there is no such message"))?;
        let whole = Range {
            offset: 0,
            length: email.size,
        };
        email.segments = vec![Segment {
            piece: Some(Piece::Range(whole)),
        }];
        let mut upload = self.append(AppendBegin {
            size: email.size,
            ..target
        })?;
        let mut chunks = self.read_message(source).await?;
        while let Some(chunk) = chunks.try_next().await? {
            upload.chunk(chunk.data).await?;
        }
        let email = Some(email);
        Ok(upload.finish(AppendFinish { email, ..finish }).await?)
    }
}
