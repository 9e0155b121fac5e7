//! `Telemetry`: temporary overrides of the log filter and of sampling.
//!
//! Each is a cluster record that expires. The conductor reads them with the other facts, and the answer to each report
//! carries them, so no process asks for them.

use postino_client::Channel;
use postino_proto::admin::v1::telemetry_client::TelemetryClient;
use postino_proto::admin::v1::telemetry_server::Telemetry;
use postino_proto::admin::v1::{GetTelemetryRequest, ResetTelemetryRequest, SetTelemetryRequest};
use postino_proto::cluster::v1::{TelemetryOverride, TelemetryOverrides};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{PutRecordRequest, Record, RecordKind};
use postino_store_cluster::control_or_forward;
use postino_store_db::{DbError, Space};
use postino_store_raft::Group;
use postino_store_state::model::{Rows, records};
use postino_telemetry::{Override, Role};
use prost::Message as _;
use tonic::{Request, Response, Status};

use super::Context;
use super::facts::Facts;

/// Starts the key of an override. Its role follows, if it has one.
const PREFIX: &str = "telemetry/";
/// The most seconds that an override lasts.
const LONGEST: u64 = 86_400;

/// The records of the overrides, also expired ones. All fit one page.
pub(super) fn read(rows: &impl Rows, space: Space) -> Result<Vec<Record>, DbError> {
    Ok(records::page(rows, space, (RecordKind::Cluster, PREFIX), "", 0)?.0)
}

/// The overrides that are in force; `None` if the facts were not read yet.
pub(super) fn in_force(facts: &Facts) -> Option<TelemetryOverrides> {
    let stored = facts.telemetry.as_deref()?;
    Some(running(stored, postino_clock::now_ms()))
}

/// A damaged record counts as absent.
fn running(stored: &[Record], now_ms: u64) -> TelemetryOverrides {
    let live = stored.iter().filter(|it| it.expires_ms > now_ms);
    let overrides = live.filter_map(|record| {
        Some(TelemetryOverride {
            expires_ms: record.expires_ms,
            remaining_ms: record.expires_ms - now_ms,
            ..TelemetryOverride::decode(record.value.clone()).ok()?
        })
    });
    TelemetryOverrides {
        overrides: overrides.collect(),
    }
}

fn role(name: &str) -> Result<Option<Role>, Status> {
    let parsed = (!name.is_empty()).then(|| name.parse::<Role>()).transpose();
    parsed.map_err(|error| Status::invalid_argument(error.to_string()))
}

/// The write that stores an override.
fn record(request: SetTelemetryRequest) -> Result<PutRecordRequest, Status> {
    if !(1..=LONGEST).contains(&request.seconds) {
        return Err(Status::invalid_argument("an override lasts from 1s to 1d"));
    }
    let wanted = Override {
        role: role(&request.role)?,
        log: request.log,
        sampling: request.sampling,
        read_sampling: request.read_sampling,
    };
    let checked = wanted.check();
    checked.map_err(|error| Status::invalid_argument(error.to_string()))?;
    let stored = TelemetryOverride {
        role: request.role,
        log: wanted.log,
        sampling: wanted.sampling,
        read_sampling: wanted.read_sampling,
        ..TelemetryOverride::default()
    };
    Ok(PutRecordRequest {
        kind: RecordKind::Cluster.into(),
        key: format!("{PREFIX}{}", stored.role),
        value: stored.encode_to_vec().into(),
        if_version: None,
        ttl_ms: request.seconds * 1000,
    })
}

impl Context {
    fn telemetry_at(&self, endpoint: &str) -> Result<TelemetryClient<Channel>, Status> {
        self.shards.channel_to(endpoint).map(TelemetryClient::new)
    }

    async fn overrides_now(&self, control: &Group) -> Result<TelemetryOverrides, Status> {
        let facts = self.facts_now(control).await?;
        Ok(in_force(&facts).unwrap_or_default())
    }

    async fn put_override(&self, control: &Group, put: PutRecordRequest) -> Result<(), Status> {
        let kind = Kind::PutRecord(put);
        self.shards.propose(control, kind, None).await?;
        self.placement.plan_now.notify_one();
        Ok(())
    }
}

#[tonic::async_trait]
impl Telemetry for Context {
    async fn set_telemetry(
        &self,
        request: Request<SetTelemetryRequest>,
    ) -> Result<Response<TelemetryOverrides>, Status> {
        let (control, request) = control_or_forward!(self, request, telemetry_at.set_telemetry);
        let put = record(request)?;
        self.put_override(&control, put).await?;
        self.overrides_now(&control).await.map(Response::new)
    }

    async fn reset_telemetry(
        &self,
        request: Request<ResetTelemetryRequest>,
    ) -> Result<Response<TelemetryOverrides>, Status> {
        let (control, request) = control_or_forward!(self, request, telemetry_at.reset_telemetry);
        role(&request.role)?;
        let prefix = format!("{PREFIX}{}", request.role);
        let mut stored = self
            .facts_now(&control)
            .await?
            .telemetry
            .unwrap_or_default();
        stored.retain(|it| it.key.starts_with(&prefix));
        for Record { key, .. } in stored {
            let delete = PutRecordRequest {
                kind: RecordKind::Cluster.into(),
                key,
                ..PutRecordRequest::default()
            };
            self.put_override(&control, delete).await?;
        }
        self.overrides_now(&control).await.map(Response::new)
    }

    async fn get_telemetry(
        &self,
        request: Request<GetTelemetryRequest>,
    ) -> Result<Response<TelemetryOverrides>, Status> {
        let (control, _) = control_or_forward!(self, request, telemetry_at.get_telemetry);
        self.overrides_now(&control).await.map(Response::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(role: &str, log: &str, seconds: u64) -> SetTelemetryRequest {
        SetTelemetryRequest {
            role: role.to_owned(),
            log: log.to_owned(),
            sampling: Some(0.0),
            read_sampling: None,
            seconds,
        }
    }

    #[test]
    fn the_record_is_golden_and_counts_until_it_expires() {
        let put = record(request("queue", "debug", 60)).expect("valid");
        assert_eq!((put.key.as_str(), put.ttl_ms), ("telemetry/queue", 60_000));
        let golden = b"\x0a\x05queue\x12\x05debug\x19\0\0\0\0\0\0\0\0";
        assert_eq!(&put.value[..], golden);
        let stored = [Record {
            key: put.key,
            value: put.value,
            version: 1,
            expires_ms: 61_000,
        }];
        assert_eq!(running(&stored, 1000).overrides[0].remaining_ms, 60_000);
        assert!(running(&stored, 61_000).overrides.is_empty());
    }

    #[test]
    fn a_bad_request_is_refused() {
        for bad in [
            request("cook", "debug", 60),
            request("", "debgu", 60),
            request("", "debug", 0),
            request("", "debug", LONGEST + 1),
        ] {
            let code = record(bad).expect_err("invalid").code();
            assert_eq!(code, tonic::Code::InvalidArgument);
        }
    }
}
