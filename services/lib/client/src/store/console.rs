//! The admin console's calls, each made with an administrator's token.

use std::net::IpAddr;

use bytes::Bytes;
use postino_proto::calls;
use postino_types::{Secret, ShardId};
use tonic::metadata::{AsciiMetadataValue, BinaryMetadataValue};
use tonic::{Request, Status};

use super::{StoreClient, timed};
use crate::CallError;
use crate::admin::methods;
use crate::retry::Method;

const TOKEN: &str = "postino-token-bin";
const CLIENT: &str = "postino-client";

/// A session or an admin token, and the address that it was presented from.
#[derive(Debug, Clone)]
pub struct AdminToken {
    /// The token.
    pub secret: Secret,
    /// The administrator's IP address.
    pub client: IpAddr,
}

impl AdminToken {
    /// The token in a request's metadata, unverified. UNAUTHENTICATED if there is none.
    pub fn of<T>(request: &Request<T>) -> Result<Self, Status> {
        let read = || {
            let secret = request.metadata().get_bin(TOKEN)?.to_bytes().ok()?;
            let client = request.metadata().get(CLIENT)?.to_str().ok()?;
            Some(Self {
                secret: Secret::new(String::from_utf8(secret.to_vec()).ok()?),
                client: client.parse().ok()?,
            })
        };
        read().ok_or_else(|| Status::unauthenticated("the call has no token"))
    }

    pub(crate) fn attach<T>(&self, mut request: Request<T>) -> Request<T> {
        let mut secret = BinaryMetadataValue::from_bytes(self.secret.expose().as_bytes());
        secret.set_sensitive(true);
        request.metadata_mut().insert_bin(TOKEN, secret);
        if let Ok(client) = self.client.to_string().parse::<AsciiMetadataValue>() {
            request.metadata_mut().insert(CLIENT, client);
        }
        request
    }
}

/// The store's console services, called as one administrator.
#[derive(Clone)]
pub struct ConsoleClient {
    store: StoreClient,
    token: AdminToken,
}

impl ConsoleClient {
    /// A client that presents `token` with every call.
    pub fn new(store: StoreClient, token: AdminToken) -> Self {
        Self { store, token }
    }

    /// The token.
    pub fn token(&self) -> &AdminToken {
        &self.token
    }

    postino_proto::console_client_calls!(methods);

    /// Reads get the time limit of changes, because a search can take longer than one attempt.
    #[postino_boxed::boxed]
    async fn exchange(&self, call: &calls::Call, request: Bytes) -> Result<Bytes, CallError> {
        let (max, limits) = (self.store.max_message(), self.store.patient());
        let attempt = |channel, limit| {
            let request = self.token.attach(timed(request.clone(), limit));
            calls::invoke(channel, call.path, request, max)
        };
        let answer = self
            .store
            .call(ShardId::CONTROL, Method::of(call), limits, attempt);
        answer.await
    }
}
