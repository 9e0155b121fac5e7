//! The built-in spam filter's state.

use postino_proto::admin::v1::spam_server::Spam;
use postino_proto::admin::v1::{GetSpamStatusRequest, SpamStatus};
use postino_proto::console::v1::Empty;
use postino_proto::store::v1::SpamModelHead;
use postino_store_admin_base::console::local;
use tonic::Status;

use crate::Session;

impl Session {
    pub(crate) async fn get_spam_status(&self, _: Empty) -> Result<SpamStatus, Status> {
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
}
