//! `Logins`: whether a password counts, or whoever sent it has to wait. The rules are in
//! [`super::throttle`]. The leader of the account's shard decides; what it has to know of the network it
//! asks of the one that leads the network's.

use std::sync::Arc;
use std::time::{Duration, Instant};

use postino_clock::now_ms;
use postino_config::ThrottleConfig;
use postino_proto::store::v1::logins_client::LoginsClient;
use postino_proto::store::v1::logins_server::Logins;
use postino_proto::store::v1::{
    ForgiveRequest, ForgiveResponse, GetLoginEventsRequest, JudgeNetworkRequest,
    JudgeNetworkResponse, JudgeRequest, JudgeResponse, LoginEvents, PasswordState,
    ReportLoginRequest, ReportLoginResponse,
};
use postino_store_cluster::shards::Shards;
use postino_store_request::{accounts, required};
use tonic::{Request, Response, Status};

use super::recent_logins::Histories;
use super::throttle::{self, Password, wider};

/// How long the leader of the network's shard may take. A log-in waits for it.
const PATIENCE: Duration = Duration::from_millis(500);

/// The `Logins` service. Clones share its counts.
#[derive(Clone)]
pub(crate) struct Throttle {
    shards: Shards,
    logins: Arc<throttle::Logins>,
    recent: Histories,
}

impl Throttle {
    pub(crate) fn new(shards: Shards, config: &ThrottleConfig) -> Self {
        let logins = Arc::new(throttle::Logins::new(config));
        Self {
            shards,
            logins,
            recent: Histories::new(),
        }
    }

    /// How a network stands; as if nothing had ever come from there, if nobody knows.
    async fn ask_network(&self, network: u64, wrong: bool) -> JudgeNetworkResponse {
        let asked = async {
            // Who counts a wider network counts all that are part of it.
            let shard = self.shards.shard_of_hash(wider(network))?;
            let request = JudgeNetworkRequest {
                shard: shard.get(),
                network,
                wrong,
            };
            let group = self.shards.group(shard)?;
            if group.is_leader() {
                return Ok(self.count_network(&request));
            }
            let mut leader = LoginsClient::new(self.shards.leader_channel(&group)?);
            let mut request = Request::new(request);
            request.set_timeout(PATIENCE);
            leader
                .judge_network(request)
                .await
                .map(Response::into_inner)
        };
        let asked = tokio::time::timeout(PATIENCE, asked).await;
        let late = |_| Status::deadline_exceeded("no answer in time");
        match asked.map_err(late).flatten() {
            Ok(answer) => answer,
            Err(status) => {
                tracing::debug!(%status, "a network's wrong passwords are not counted");
                JudgeNetworkResponse::default()
            }
        }
    }

    fn count_network(&self, request: &JudgeNetworkRequest) -> JudgeNetworkResponse {
        let JudgeNetworkRequest { network, wrong, .. } = *request;
        let (before, now) = self.logins.network(network, wrong, Instant::now());
        JudgeNetworkResponse {
            refused: !before.is_zero(),
            wait_ms: millis(now),
        }
    }
}

#[tonic::async_trait]
impl Logins for Throttle {
    async fn judge(
        &self,
        request: Request<JudgeRequest>,
    ) -> Result<Response<JudgeResponse>, Status> {
        let request = request.into_inner();
        self.shards.mail(request.shard)?;
        let password = match request.password() {
            PasswordState::Unseen => Password::Unseen,
            PasswordState::Right => Password::Right,
            PasswordState::Wrong => Password::Wrong {
                tag: self.logins.tag(request.hash),
            },
            PasswordState::Unspecified => {
                return Err(Status::invalid_argument("the login result is missing"));
            }
        };
        let (account, network, now) = (request.account, request.network, Instant::now());
        let standing = self.logins.standing(account, network, password, now);
        // A network that the account knows need not wait, but wrong passwords count there, too.
        let judged = match network != 0 && (!standing.known || standing.counts) {
            true => self.ask_network(network, standing.counts).await,
            false => JudgeNetworkResponse::default(),
        };
        let refused = standing.is_refused(judged.refused);
        let is_recorded = match password {
            Password::Wrong { .. } => standing.counts && !refused,
            Password::Right => !refused,
            Password::Unseen => false,
        };
        let account_wait = match is_recorded {
            true => self.logins.record(account, network, password, now),
            false => standing.wait,
        };
        Ok(Response::new(JudgeResponse {
            refused,
            account_wait_ms: millis(account_wait),
            network_wait_ms: judged.wait_ms,
        }))
    }

    async fn judge_network(
        &self,
        request: Request<JudgeNetworkRequest>,
    ) -> Result<Response<JudgeNetworkResponse>, Status> {
        let request = request.into_inner();
        self.shards.mail(request.shard)?;
        Ok(Response::new(self.count_network(&request)))
    }

    async fn forgive(
        &self,
        request: Request<ForgiveRequest>,
    ) -> Result<Response<ForgiveResponse>, Status> {
        let request = request.into_inner();
        self.shards.mail(request.shard)?;
        self.logins
            .forgive(request.account, &request.networks, Instant::now());
        Ok(Response::new(ForgiveResponse {}))
    }

    async fn report_login(
        &self,
        request: Request<ReportLoginRequest>,
    ) -> Result<Response<ReportLoginResponse>, Status> {
        let request = request.into_inner();
        let (_, account) = accounts::of(&self.shards, request.account)?;
        let event = required(request.event, "the event")?;
        self.recent.add(account, &event, now_ms())?;
        Ok(Response::new(ReportLoginResponse {}))
    }

    async fn get_login_events(
        &self,
        request: Request<GetLoginEventsRequest>,
    ) -> Result<Response<LoginEvents>, Status> {
        let (_, account) = accounts::of(&self.shards, request.into_inner().account)?;
        let events = self.recent.of(account);
        Ok(Response::new(LoginEvents { events }))
    }
}

/// Rounded up, so that a wait is never none.
fn millis(wait: Duration) -> u64 {
    u64::try_from(wait.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
}
