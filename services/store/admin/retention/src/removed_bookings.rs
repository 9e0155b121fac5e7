//! The rooms that a removed account keeps until it is erased.

use postino_proto::admin::v1::RemovedAccountRequest;
use postino_proto::store::v1::{Account, Departure, SettledMeeting};
use postino_store_cluster::shards::broken;
use postino_store_raft::Group;
use postino_store_state::model::account_status;
use tonic::Status;

use crate::RetentionAdmin;

/// Calls of about a second that wait for the worker.
const CALLS: usize = 5;

fn line(booking: &SettledMeeting) -> String {
    match booking.title.as_str() {
        "" => format!("{} for a private or untitled meeting", booking.detail),
        title => format!("{} for \"{title}\"", booking.detail),
    }
}

impl RetentionAdmin {
    /// The upcoming bookings of the latest removed account with this address.
    pub(crate) async fn bookings_of(
        &self,
        group: &Group,
        address: String,
    ) -> Result<Vec<String>, Status> {
        let request = RemovedAccountRequest {
            address,
            account: 0,
        };
        let removed = self.find_removed(group, &request).await?.swap_remove(0);
        let removal = self.status_of(group, removed.account).await?.removal;
        let Some(removal) = removal.filter(|_| !removed.former_domain) else {
            return Ok(Vec::new());
        };
        let departure = Departure {
            id: format!("bookings-{}", removed.account),
            account: Some(Account {
                account: removed.account,
                shard: account_status::former_row(&removal).map_err(broken)?.shard,
            }),
            address: removed.address,
            dry_run: true,
            only_bookings: true,
            ..Departure::default()
        };
        for _ in 0..CALLS {
            let report = self.everywhere.settle_meetings(departure.clone()).await;
            let report = report.map_err(|error| Status::unavailable(error.to_string()))?;
            if report.done {
                return Ok(report.meetings.iter().map(line).collect());
            }
        }
        Err(Status::unavailable(
            "no access process has read the rooms yet",
        ))
    }
}
