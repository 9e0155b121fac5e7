//! The `Forwarding` gRPC service, and the cluster's SRS secret.

use std::sync::Arc;

use postino_client::{CallError, DirectoryCache};
use postino_clock::now_ms;
use postino_proto::routing::v1::forwarding_server::{self, ForwardingServer};
use postino_proto::routing::v1::{RewriteRequest, RewriteResponse};
use postino_proto::store::v1::{PutRecordRequest, RecordKind};
use postino_types::{EmailAddress, EnhancedStatus, Reply};
use tokio::sync::OnceCell;
use tonic::{Code, Request, Response, Status};

use crate::config::RoutingConfig;
use crate::srs::{self, Srs, SrsError};

/// The key of the secret's record.
const SECRET: &str = "secret";

/// Rewrites the senders of forwarded mail, and leads bounces back. Clones share the secret.
#[derive(Clone)]
pub struct Forwarding {
    directory: DirectoryCache,
    rewrites: bool,
    srs: Arc<OnceCell<Srs>>,
}

impl Forwarding {
    /// The secret comes from the store behind `directory`.
    pub fn new(config: &RoutingConfig, directory: DirectoryCache) -> Self {
        Self {
            directory,
            rewrites: config.srs,
            srs: Arc::default(),
        }
    }

    /// The server to mount.
    pub fn server(self) -> ForwardingServer<Self> {
        ForwardingServer::new(self)
    }

    /// The secret, if one was ever made.
    async fn known(&self) -> Result<Option<&Srs>, CallError> {
        if !self.srs.initialized()
            && let Some(record) = self
                .directory
                .store()
                .record(RecordKind::Srs, SECRET)
                .await?
        {
            // Another call may have been first, with the same value.
            let _ = self.srs.set(Srs::new(&record.value));
        }
        Ok(self.srs.get())
    }

    /// The secret, which the first call in a cluster makes. `None` until all stores are upgraded.
    async fn secret(&self) -> Result<Option<&Srs>, CallError> {
        if let Some(srs) = self.known().await? {
            return Ok(Some(srs));
        }
        let mut secret = vec![0; 32];
        getrandom::fill(&mut secret).map_err(|error| CallError::Unavailable(error.to_string()))?;
        let request = PutRecordRequest {
            kind: RecordKind::Srs.into(),
            key: SECRET.to_owned(),
            value: secret.into(),
            if_version: Some(0),
            ttl_ms: 0,
        };
        match self.directory.store().put_record(request).await {
            Ok(_) => self.known().await,
            Err(error) if error.code() == Some(Code::FailedPrecondition) => Ok(None),
            Err(error) if error.is_unknown_method() => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn is_ours(&self, address: &EmailAddress) -> Result<bool, CallError> {
        let found = self.directory.catch_all(address.domain()).await?;
        Ok(found.domain_is_local)
    }

    async fn rewritten(&self, request: &RewriteRequest) -> Result<Option<EmailAddress>, CallError> {
        let sender = request.sender.parse::<EmailAddress>();
        let (Ok(sender), Ok(recipient)) = (sender, request.recipient.parse::<EmailAddress>())
        else {
            return Ok(None);
        };
        // A sender in one of our domains passes SPF as it is.
        if !self.rewrites || self.is_ours(&sender).await? || !self.is_ours(&recipient).await? {
            return Ok(None);
        }
        let srs = self.secret().await?;
        Ok(srs.and_then(|srs| srs.forward(&sender, recipient.domain(), now_ms())))
    }

    /// The sender that an SRS address of ours stands for, or the reply that refuses it. `None` for any
    /// other address. Addresses that were given out keep working after `routing.srs` is turned off.
    pub(crate) async fn reverse(
        &self,
        address: &EmailAddress,
    ) -> Result<Option<Result<EmailAddress, Reply>>, CallError> {
        if !srs::is_rewritten(address) || !self.is_ours(address).await? {
            return Ok(None);
        }
        let reversed = match self.known().await? {
            Some(srs) => srs.reverse(address, now_ms()),
            None => Err(SrsError::Forged),
        };
        Ok(match reversed {
            Ok(sender) => Some(Ok(sender)),
            // It may be another system's, which has an alias or a catch-all here.
            Err(_) if !self.rewrites => None,
            Err(error) => {
                let status = EnhancedStatus::permanent(1, 1);
                Some(Err(Reply::new(550, status, error.to_string())))
            }
        })
    }
}

#[tonic::async_trait]
impl forwarding_server::Forwarding for Forwarding {
    async fn rewrite(
        &self,
        request: Request<RewriteRequest>,
    ) -> Result<Response<RewriteResponse>, Status> {
        let rewritten = self.rewritten(request.get_ref()).await;
        let rewritten = rewritten.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(Response::new(RewriteResponse {
            reverse_path: rewritten.map(|path| path.to_string()).unwrap_or_default(),
        }))
    }
}
