//! The built-in spam filter's state and switch.

use postino_proto::admin::v1::spam_server::Spam;
use postino_proto::admin::v1::{GetSpamStatusRequest, SetSpamFilterRequest, SpamStatus};
use postino_proto::console::v1::Empty;
use postino_proto::store::v1::SpamModelHead;
use tonic::Status;

use super::{Session, local};

impl Session {
    pub(super) async fn get_spam_status(&self, _: Empty) -> Result<SpamStatus, Status> {
        let status = Spam::get_spam_status(&self.context.spam, local(GetSpamStatusRequest {}));
        let mut status = status.await?.into_inner();
        // The counts include the mail of other domains.
        if !self.is_global() {
            status.samples = None;
            status.corrections.clear();
            status.model = status.model.map(|model| SpamModelHead {
                ready: model.ready,
                ..SpamModelHead::default()
            });
        }
        Ok(status)
    }

    pub(super) async fn set_spam_filter(
        &self,
        request: SetSpamFilterRequest,
    ) -> Result<Empty, Status> {
        let work = Spam::set_spam_filter(&self.context.spam, local(request));
        self.audited("Spam/SetSpamFilter", &request, work).await?;
        Ok(Empty {})
    }
}
