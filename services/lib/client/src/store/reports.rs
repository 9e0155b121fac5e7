//! Received aggregate reports, and the counts for those that we send.

use std::time::Duration;

use bytes::Bytes;
use postino_proto::store::v1::report_intake_client::ReportIntakeClient;
use postino_proto::store::v1::{AddReportRequest, AddReportResponse, PutRecordRequest, RecordKind};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

/// How long counts wait for their report to be sent.
pub const REPORT_COUNTS_LIFETIME: Duration = Duration::from_secs(3 * 86_400);

unary! { ReportIntakeClient, quick:
    /// Stores a received report.
    add_report(AddReportRequest) -> AddReportResponse, Place::Shard(|_| Ok(ShardId::CONTROL));
}

impl StoreClient {
    /// Replaces a record of counts for outgoing reports. An empty value deletes it.
    pub async fn put_report_counts(&self, key: String, value: Bytes) -> Result<(), CallError> {
        let request = PutRecordRequest {
            kind: RecordKind::ReportCounts.into(),
            key,
            value,
            if_version: None,
            ttl_ms: REPORT_COUNTS_LIFETIME.as_secs() * 1000,
        };
        self.put_record(request).await.map(drop)
    }
}
