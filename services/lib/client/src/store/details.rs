//! Threads, save dates, quota usage and metadata: every call goes to the shard of its account.

use postino_proto::store::v1::mailbox_details_client::MailboxDetailsClient;
use postino_proto::store::v1::{
    DescribeMessagesRequest, DescribeMessagesResponse, GetMetadataRequest, GetMetadataResponse,
    GetUsageRequest, GetUsageResponse, ListMetadataRequest, ListMetadataResponse,
    SetMetadataRequest, SetMetadataResponse,
};

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { MailboxDetailsClient, quick:
    /// Thread ids and save dates of up to 4096 messages.
    describe_messages(DescribeMessagesRequest) -> DescribeMessagesResponse,
        Place::Account(|r| &mut r.account);
    /// What an account stores, and its quota.
    get_usage(GetUsageRequest) -> GetUsageResponse, Place::Account(|r| &mut r.account);
    /// The metadata entries of a mailbox or of the account.
    get_metadata(GetMetadataRequest) -> GetMetadataResponse, Place::Account(|r| &mut r.account);
    /// A digest of every metadata entry of an account.
    list_metadata(ListMetadataRequest) -> ListMetadataResponse, Place::Account(|r| &mut r.account);
    /// Sets and removes metadata entries, all or none.
    set_metadata(SetMetadataRequest) -> SetMetadataResponse, Place::Account(|r| &mut r.account);
}
