//! Atomic appends: every call goes to the shard of its account.

use postino_proto::store::v1::mail_append_client::MailAppendClient;
use postino_proto::store::v1::{AppendAllBegin, CheckAppendAllRequest, CheckAppendAllResponse};

use super::{Place, StoreClient, timed, unary};
use crate::CallError;
use crate::upload::{AppendAllUpload, Upload};

unary! { MailAppendClient, quick:
    /// Fails unless the account's shard can do [`append_all`](Self::append_all).
    check_append_all(CheckAppendAllRequest) -> CheckAppendAllResponse,
        Place::Account(|r| &mut r.account);
}

impl StoreClient {
    /// Begins to append messages, all or none. Nothing changes before [`finish`](Upload::finish).
    pub fn append_all(&self, begin: AppendAllBegin) -> Result<AppendAllUpload, CallError> {
        match begin.account {
            Some(_) => Ok(Upload::of_messages(self.clone(), begin)),
            None => Err(CallError::invalid("the call names no account")),
        }
    }
}
