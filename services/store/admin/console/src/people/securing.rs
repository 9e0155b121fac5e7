//! Securing an account from the console.

use postino_proto::admin::v1::securing_step::Kind;
use postino_proto::admin::v1::security_server::Security;
use postino_proto::admin::v1::{SecureAccountRequest, SecureAccountResponse, SecuringStep};
use postino_store_admin_base::console::local;
use postino_store_admin_base::console::view::Side;
use tonic::Status;

use crate::Session;

impl Session {
    pub(crate) async fn secure_account(
        &self,
        request: SecureAccountRequest,
    ) -> Result<SecureAccountResponse, Status> {
        let _guard = self.check_successor(&request.address, None).await?;
        let report = Security::secure_account(&self.context.people, local(request));
        let mut report = report.await?.into_inner();
        self.hide_steps(&mut report.steps).await?;
        Ok(report)
    }

    /// Hides the targets in hosted domains outside the scope. An administrator sees all shares.
    pub(crate) async fn hide_steps(&self, steps: &mut [SecuringStep]) -> Result<(), Status> {
        let view = self.view("").await?;
        for step in steps.iter_mut().filter(|it| it.kind() != Kind::Share) {
            let count = step.addresses.len();
            let addresses = step.addresses.iter().map(String::as_str);
            step.action = view.redact(&step.action, addresses.collect());
            step.addresses.retain(|it| view.side(it) != Side::Other);
            if step.addresses.len() < count && step.kind() == Kind::Forwarding {
                step.restore.clear();
            }
        }
        Ok(())
    }
}
