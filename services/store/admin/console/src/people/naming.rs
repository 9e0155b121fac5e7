//! Accounts with a display name, shared ones, and offboarding.

use postino_proto::admin::v1::names_server::Names;
use postino_proto::admin::v1::{
    AddNamedAccountRequest, OffboardAccountRequest, OffboardAccountResponse,
};
use postino_proto::calls::admin::NAMES;
use postino_proto::console::v1::{Empty, NewNamedAccount};
use postino_store_admin_base::console::local;
use postino_store_admin_base::gate::Entry;
use postino_types::Secret;
use tonic::Status;

use crate::Session;

impl Session {
    pub(crate) async fn offboard_account(
        &self,
        request: OffboardAccountRequest,
    ) -> Result<OffboardAccountResponse, Status> {
        let _guard = self.check_successor(&request.address, None).await?;
        let response = Names::offboard_account(&self.context.people, local(request)).await?;
        let (mut response, view) = (response.into_inner(), self.view("").await?);
        for step in &mut response.steps {
            let words = step.text.split(' ').map(|word| word.trim_end_matches(','));
            step.text = view.redact(&step.text, words.collect());
        }
        Ok(response)
    }

    pub(crate) async fn add_named_account(
        &self,
        request: NewNamedAccount,
    ) -> Result<Empty, Status> {
        let account = request.account.unwrap_or_default();
        let shown = AddNamedAccountRequest {
            address: account.address,
            credential: None,
            name: request.name,
            shared: request.shared || request.room,
            room: request.room,
        };
        let password = Secret::new(account.password);
        let work = async {
            let mut add = shown.clone();
            if !add.shared {
                let credential = self.passwords.credential_for(&shown.address, password);
                add.credential = Some(credential.await?);
            } else if !password.expose().is_empty() {
                return Err(Status::invalid_argument("a shared account has no password"));
            }
            Names::add_named_account(&self.context.people, local(add)).await
        };
        self.pass(Entry::stated(&NAMES.add_named_account, &shown), work)
            .await?;
        Ok(Empty {})
    }
}
