//! Wrong passwords, as the store counts them, and recent logins.

use postino_proto::store::v1::logins_client::LoginsClient;
use postino_proto::store::v1::{
    ForgiveRequest, ForgiveResponse, GetLoginEventsRequest, JudgeRequest, JudgeResponse,
    LoginEvents, ReportLoginRequest, ReportLoginResponse,
};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

unary! { LoginsClient, quick:
    /// Whether a password counts. A wrong one that comes twice counts once, so this can be repeated.
    judge(JudgeRequest) -> JudgeResponse, Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// Forgets the wrong passwords for a name. Only for store nodes.
    forgive(ForgiveRequest) -> ForgiveResponse, Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// Adds to an account's recent logins.
    report_login(ReportLoginRequest) -> ReportLoginResponse, Place::Account(|r| &mut r.account);
    /// An account's recent logins. Only for store nodes.
    get_login_events(GetLoginEventsRequest) -> LoginEvents, Place::Account(|r| &mut r.account);
}
