//! Steps of a `Settle` that depend on another shard.

use std::time::Duration;

use tonic::Status;

/// Longer than a failover, and shorter than the default `store_client.attempt_timeout`.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Turns a failure or a timeout into a refusal, for which the queue postpones only that message. After a
/// temporary failure it would repeat the whole batch, and record no other outcome of the shard.
pub(crate) async fn alone<T>(step: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let why = match tokio::time::timeout(TIMEOUT, step).await {
        Ok(Ok(done)) => return Ok(done),
        Ok(Err(status)) => status.message().to_owned(),
        Err(_) => "timeout".to_owned(),
    };
    Err(Status::failed_precondition(format!(
        "the message needs another shard: {why}"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_queue_does_not_repeat_a_batch_for_another_shard() {
        let failed = alone::<()>(async { Err(Status::unavailable("no quorum")) }).await;
        for outcome in [failed, alone(std::future::pending()).await] {
            assert_eq!(outcome.unwrap_err().code(), tonic::Code::FailedPrecondition);
        }
    }
}
