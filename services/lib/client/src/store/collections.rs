//! Calendars, address books and scheduling messages.

use postino_proto::store::v1::collections_client::CollectionsClient;
use postino_proto::store::v1::departures_client::DeparturesClient;
use postino_proto::store::v1::scheduling_client::SchedulingClient;
use postino_proto::store::v1::{
    ChangeCollectionsRequest, ChangeCollectionsResponse, Departure, DepartureReport,
    EndDepartureRequest, EndDepartureResponse, GetCollectionAclRequest, ItipOffer,
    ListCollectionsRequest, ListCollectionsResponse, ListDeletedObjectsRequest,
    ListDeletedObjectsResponse, MailboxAcl, ReadMeetingsRequest, ReadMeetingsResponse,
    ReadObjectsRequest, ReadObjectsResponse, SetAclResponse, SetCollectionAclRequest,
    TakeItipRequest,
};
use postino_types::ShardId;

use super::{Place, StoreClient, streaming, timed, unary};
use crate::retry::Method;
use crate::{CallError, Items};

unary! { CollectionsClient, quick:
    /// The collections of an account that the caller may read.
    list_collections(ListCollectionsRequest) -> ListCollectionsResponse,
        Place::Account(|r| &mut r.account);
    /// A collection's ACL.
    get_collection_acl(GetCollectionAclRequest) -> MailboxAcl, Place::Account(|r| &mut r.account);
}

unary! { CollectionsClient, patient:
    /// A page of objects.
    read_objects(ReadObjectsRequest) -> ReadObjectsResponse, Place::Account(|r| &mut r.account);
    /// Changes entries of a collection's ACL. The change is in force everywhere when the call returns.
    set_collection_acl(SetCollectionAclRequest) -> SetAclResponse,
        Place::Account(|r| &mut r.account);
    /// A page of the deleted objects that the user can recover, latest first.
    list_deleted_objects(ListDeletedObjectsRequest) -> ListDeletedObjectsResponse,
        Place::Account(|r| &mut r.account);
    /// The same, with the objects that a legal hold keeps. For stores only.
    list_kept_objects(ListDeletedObjectsRequest) -> ListDeletedObjectsResponse,
        Place::Account(|r| &mut r.account);
}

unary! { DeparturesClient, patient:
    /// Starts a departure, or waits briefly for its end. For stores only.
    settle_meetings(Departure) -> DepartureReport, Place::Account(|r| &mut r.account);
    /// A page of the meetings of a running departure.
    read_meetings(ReadMeetingsRequest) -> ReadMeetingsResponse, Place::Account(|r| &mut r.account);
    /// Reports a departure's result.
    end_departure(EndDepartureRequest) -> EndDepartureResponse, Place::Account(|r| &mut r.account);
}

streaming! { SchedulingClient:
    /// Follows the incoming scheduling messages of a shard.
    take_itip(TakeItipRequest) -> ItipOffer, watch_timeout,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
}

impl StoreClient {
    /// Makes all changes or none, exactly once. A refusal is part of the response.
    #[postino_boxed::boxed]
    pub async fn change_collections(
        &self,
        mut request: ChangeCollectionsRequest,
    ) -> Result<ChangeCollectionsResponse, CallError> {
        if request.request_id.is_empty() {
            let mut random = [0; 16];
            getrandom::fill(&mut random)
                .map_err(|error| CallError::Unavailable(error.to_string()))?;
            request.request_id = format!("{:032x}", u128::from_be_bytes(random));
        }
        let max = self.max_message();
        self.placed(
            request,
            Place::Account(|r| &mut r.account),
            |request, shard| async move {
                self.call(
                    shard,
                    Method::of(&CollectionsClient::CALLS.change_collections),
                    self.patient(),
                    |channel, limit| {
                        let request = timed(request.clone(), limit);
                        let mut stub =
                            CollectionsClient::new(channel).max_encoding_message_size(max);
                        async move { Ok(stub.change_collections(request).await?.into_inner()) }
                    },
                )
                .await
            },
        )
        .await
    }
}
