//! The calls for the built-in spam filter.

use postino_proto::admin::v1::spam_client::SpamClient;
use postino_proto::admin::v1::{
    GetSpamModelRecordRequest, GetSpamStatusRequest, ResetSpamFilterRequest, SetSpamFilterRequest,
    SpamStatus, TrainSpamFilterRequest,
};
use postino_proto::store::v1::{AddSamplesResponse, Record, SpamSample};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// The state of the filter. It is not `available` at a store of an earlier release.
    pub async fn spam_status(&self) -> Result<SpamStatus, CallError> {
        let status = self.call(Repeat::Always, async |channel| {
            let mut stub = SpamClient::new(channel);
            stub.get_spam_status(GetSpamStatusRequest {}).await
        });
        match status.await {
            Err(error) if error.is_unknown_method() => Ok(SpamStatus::default()),
            status => Ok(status?.into_inner()),
        }
    }

    /// Turns the filter on or off.
    pub async fn set_spam_filter(&self, request: SetSpamFilterRequest) -> Result<(), CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = SpamClient::new(channel);
            stub.set_spam_filter(request).await.map(drop)
        })
        .await
    }

    /// Stores up to [`BATCH_SAMPLES`](postino_proto::spam::BATCH_SAMPLES) samples.
    pub async fn train_spam_filter(
        &self,
        samples: Vec<SpamSample>,
    ) -> Result<AddSamplesResponse, CallError> {
        let request = TrainSpamFilterRequest { samples };
        self.call(Repeat::Always, async |channel| {
            let mut stub = SpamClient::new(channel);
            Ok(stub.train_spam_filter(request.clone()).await?.into_inner())
        })
        .await
    }

    /// One record of the model; `None` if there is none.
    pub async fn spam_model_record(&self, key: String) -> Result<Option<Record>, CallError> {
        let request = GetSpamModelRecordRequest { key };
        let found = self.call(Repeat::Always, async |channel| {
            let mut stub = SpamClient::new(channel);
            stub.get_spam_model_record(request.clone()).await
        });
        Ok(found.await?.into_inner().record)
    }

    /// Deletes all samples.
    pub async fn reset_spam_filter(&self) -> Result<(), CallError> {
        self.call(Repeat::Always, async |channel| {
            let (mut stub, request) = (SpamClient::new(channel), ResetSpamFilterRequest {});
            stub.reset_spam_filter(request).await.map(drop)
        })
        .await
    }
}
