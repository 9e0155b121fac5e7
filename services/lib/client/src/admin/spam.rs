//! The calls for the built-in spam filter.

use postino_proto::admin::v1::{
    GetSpamModelRecordRequest, GetSpamStatusRequest, ResetSpamFilterRequest, SetSpamFilterRequest,
    SpamStatus, TrainSpamFilterRequest,
};
use postino_proto::store::v1::{AddSamplesResponse, Record, SpamSample};

use super::AdminClient;
use crate::CallError;

impl AdminClient {
    /// The state of the filter. It is not `available` at a store of an earlier release.
    pub async fn spam_status(&self) -> Result<SpamStatus, CallError> {
        let status = self.call_get_spam_status(GetSpamStatusRequest {});
        match status.await {
            Err(error) if error.is_unknown_method() => Ok(SpamStatus::default()),
            status => status,
        }
    }

    /// Turns the filter on or off.
    pub async fn set_spam_filter(&self, request: SetSpamFilterRequest) -> Result<(), CallError> {
        self.call_set_spam_filter(request).await.map(drop)
    }

    /// Stores up to [`BATCH_SAMPLES`](postino_proto::spam::BATCH_SAMPLES) samples.
    pub async fn train_spam_filter(
        &self,
        samples: Vec<SpamSample>,
    ) -> Result<AddSamplesResponse, CallError> {
        let request = TrainSpamFilterRequest { samples };
        self.call_train_spam_filter(request).await
    }

    /// One record of the model; `None` if there is none.
    pub async fn spam_model_record(&self, key: String) -> Result<Option<Record>, CallError> {
        let request = GetSpamModelRecordRequest { key };
        Ok(self.call_get_spam_model_record(request).await?.record)
    }

    /// Deletes all samples.
    pub async fn reset_spam_filter(&self) -> Result<(), CallError> {
        let request = ResetSpamFilterRequest {};
        self.call_reset_spam_filter(request).await.map(drop)
    }
}
