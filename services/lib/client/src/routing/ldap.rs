//! Routing's calls to LDAP servers.

use postino_proto::admin::v1::{LdapDirectory, LdapSettings, SyncDirectoryRequest, SyncReport};
use postino_proto::routing::v1::ldap_client::LdapClient;
use postino_proto::routing::v1::{BindRequest, BindResponse};
use tonic::Response;

use super::RoutingClient;
use crate::CallError;
use crate::retry::{Verdict, judge};

impl RoutingClient {
    /// Checks an account's password at its domain's directory.
    #[postino_boxed::boxed]
    pub async fn bind(&self, request: BindRequest) -> Result<BindResponse, CallError> {
        let answer = self.call(LdapClient::CALLS.bind.path, |channel| {
            let request = request.clone();
            async move { LdapClient::new(channel).bind(request).await }
        });
        answer.await.map(Response::into_inner)
    }

    /// Connects to a directory, and returns its settings with the defaults filled in.
    #[postino_boxed::boxed]
    pub async fn probe_directory(&self, request: LdapDirectory) -> Result<LdapSettings, CallError> {
        let answer = self.call(LdapClient::CALLS.probe_directory.path, |channel| {
            let request = request.clone();
            async move { LdapClient::new(channel).probe_directory(request).await }
        });
        answer.await.map(Response::into_inner)
    }

    /// Runs a sync on the first endpoint that is up. The call has no timeout; dropping it ends the sync.
    #[postino_boxed::boxed]
    pub async fn run_sync(&self, request: SyncDirectoryRequest) -> Result<SyncReport, CallError> {
        let mut left = self.config.endpoints.len();
        loop {
            let mut stub = LdapClient::new(self.channel().await?.1);
            let status = match stub.run_sync(request.clone()).await {
                Ok(report) => return Ok(report.into_inner()),
                Err(status) => status,
            };
            match judge(&status) {
                Verdict::Final(error) => return Err(error),
                Verdict::NodeDown(_) if left > 0 => left -= 1,
                _ => return Err(CallError::Unavailable(status.message().to_owned())),
            }
        }
    }
}
