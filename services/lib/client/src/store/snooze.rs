//! Snoozing emails: the call goes to the shard of the account.

use postino_proto::store::v1::snooze_client::SnoozeClient;
use postino_proto::store::v1::{SnoozeEmailsRequest, UpdateEmailsResponse};

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { SnoozeClient, quick:
    /// Moves emails out of INBOX until a time.
    snooze_emails(SnoozeEmailsRequest) -> UpdateEmailsResponse, Place::Account(|r| &mut r.account);
}
