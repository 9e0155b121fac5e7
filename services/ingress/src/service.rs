//! `Submission`: messages of users whom the access role has authenticated.

use std::sync::Arc;

use postino_proto::ingress::v1::submission_server::{Submission, SubmissionServer};
use postino_proto::ingress::v1::submit_request::Step;
use postino_proto::ingress::v1::{
    CheckSenderRequest, CheckSenderResponse, GetLimitsRequest, SubmissionLimits, SubmitBegin,
    SubmitRequest, SubmitResponse,
};
use postino_proto::routing::v1 as routing;
use postino_telemetry::{Role, role};
use tonic::{Request, Response, Status, Streaming};
use tracing::Instrument;

use crate::server::Server;
use crate::session::{Delegated, refused_recipients};

/// The gRPC service of the ingress role.
#[derive(Clone)]
pub struct SubmissionService(pub(crate) Arc<Server>);

impl SubmissionService {
    /// Its server, for gRPC messages of at most `limit` bytes.
    pub fn server(self, limit: usize) -> SubmissionServer<Self> {
        SubmissionServer::new(self).max_decoding_message_size(limit)
    }
}

#[tonic::async_trait]
impl Submission for SubmissionService {
    async fn get_limits(
        &self,
        _request: Request<GetLimitsRequest>,
    ) -> Result<Response<SubmissionLimits>, Status> {
        if self.0.shutdown.is_begun() {
            return Err(Status::unavailable("the process is shutting down"));
        }
        Ok(Response::new(SubmissionLimits {
            max_size: self.0.config.max_size.get(),
            max_recipients: self.0.config.max_recipients as u64,
        }))
    }

    async fn check_sender(
        &self,
        request: Request<CheckSenderRequest>,
    ) -> Result<Response<CheckSenderResponse>, Status> {
        let CheckSenderRequest { account, address } = request.into_inner();
        let parsed = address.parse().ok();
        let request = routing::CheckSenderRequest { account, address };
        let mut allowed = self.0.clients.routing.check_sender(request).await?.allowed;
        if let Some(address) = parsed.filter(|_| !allowed) {
            allowed = self
                .0
                .clients
                .store
                .send_grant(account, &address)
                .await?
                .is_some();
        }
        Ok(Response::new(CheckSenderResponse { allowed }))
    }

    async fn check_recipients(
        &self,
        request: Request<SubmitBegin>,
    ) -> Result<Response<SubmitResponse>, Status> {
        let refusals = refused_recipients(&self.0, request.into_inner()).await;
        Ok(Response::new(SubmitResponse { refusals }))
    }

    async fn submit(
        &self,
        request: Request<Streaming<SubmitRequest>>,
    ) -> Result<Response<SubmitResponse>, Status> {
        let mut steps = request.into_inner();
        let Some(Step::Begin(begin)) = steps.message().await?.and_then(|it| it.step) else {
            return Err(Status::invalid_argument("a submission starts with begin"));
        };
        let submitting = Delegated::submit(Arc::clone(&self.0), begin, steps);
        // In a task, so that a message is still tracked if the caller goes away during its commit.
        let task = postino_task::spawn(role(Role::Ingress, submitting.in_current_span()));
        let ended = task.await;
        let refusals = ended.map_err(|_| Status::internal("the submission was aborted"))??;
        Ok(Response::new(SubmitResponse { refusals }))
    }

    async fn submit_for_application(
        &self,
        request: Request<Streaming<SubmitRequest>>,
    ) -> Result<Response<SubmitResponse>, Status> {
        self.submit(request).await
    }
}
