//! What the method calls of one request share.

use postino_client::StoreClient;
use postino_jmap::{CreatedIds, MethodError, id};
use postino_proto::store::v1::Account;
use postino_web_login::Caller;
use serde_json::Value;

use crate::email::repeat::Repeats;
use crate::sequence::Sequencing;
use crate::server::Server;
use crate::sharing::SharedAccount;

/// The result of a method. The dispatcher has checked and removed the argument `accountId`, and adds
/// it to the response.
pub(crate) type Outcome = Result<Value, MethodError>;

pub(crate) struct Call {
    pub(crate) server: Server,
    pub(crate) caller: Caller,
    /// Set while the present method works on another's account.
    pub(crate) shared: Option<SharedAccount>,
    /// The capabilities that the request uses.
    pub(crate) using: Vec<String>,
    /// The request's header of that name, or empty.
    pub(crate) traceparent: String,
    pub(crate) created: CreatedIds,
    pub(crate) repeats: Repeats,
    pub(crate) sequencing: Sequencing,
    /// Responses that follow the present method's own, by method name (RFC 8620 section 3.2).
    pub(crate) implicit: Vec<(&'static str, Outcome)>,
}

impl Call {
    /// Also for routes outside the API, which use no capability.
    pub(crate) fn new(server: Server, caller: Caller) -> Self {
        Self {
            server,
            caller,
            shared: None,
            using: Vec::new(),
            traceparent: String::new(),
            created: CreatedIds::default(),
            repeats: Repeats::default(),
            sequencing: Sequencing::default(),
            implicit: Vec::new(),
        }
    }

    pub(crate) fn store(&self) -> &StoreClient {
        self.shared
            .as_ref()
            .map_or(self.server.store(), |it| &it.store)
    }

    /// The account of the present method.
    pub(crate) fn account(&self) -> Account {
        self.shared
            .as_ref()
            .map_or(self.caller.account(), |it| it.account)
    }

    /// Adds `accountId` to a method's result.
    pub(crate) fn with_account(&self, mut result: Value) -> Value {
        result["accountId"] = id::ACCOUNT.format(self.account().account).into();
        result
    }

    pub(crate) fn uses(&self, capability: &str) -> bool {
        self.using.iter().any(|name| name == capability)
    }
}
