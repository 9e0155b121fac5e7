//! The quarantine within an administrator's domains.

use postino_proto::admin::v1::{
    ChangeQuarantineRequest, ListQuarantineRequest, QuarantineChanges, QuarantineFilter,
    QuarantinePage, QuarantinePreview, QuarantinedRequest,
};
use postino_proto::calls::admin::QUARANTINE;
use postino_proto::store::v1::QuarantineStep;
use postino_store_admin_base::gate::Entry;
use postino_store_admin_queue::quarantine::Search;
use postino_store_request::names::address;
use tonic::Status;

use crate::Session;

impl Session {
    pub(super) fn quarantine(
        &self,
        filter: Option<QuarantineFilter>,
    ) -> Result<Search<'_>, Status> {
        if let Some(filter) = filter.as_ref().filter(|it| !it.domain.is_empty()) {
            self.own_domain(&filter.domain)?;
        }
        Search::new(&self.context.quarantine, self.person.scope.clone(), filter)
    }

    pub(crate) async fn list_quarantine(
        &self,
        request: ListQuarantineRequest,
    ) -> Result<QuarantinePage, Status> {
        let entry = Entry::stated(&QUARANTINE.list_quarantine, &request);
        let search = self.quarantine(request.filter)?;
        self.pass(entry, search.list(&request.after, request.limit))
            .await
    }

    pub(crate) async fn preview_quarantined(
        &self,
        request: QuarantinedRequest,
    ) -> Result<QuarantinePreview, Status> {
        let entry = Entry::stated(&QUARANTINE.preview_quarantined, &request);
        self.pass(entry, self.preview_within_scope(&request.queue_id))
            .await
    }

    async fn preview_within_scope(&self, queue_id: &str) -> Result<QuarantinePreview, Status> {
        let search = self.quarantine(None)?;
        let found = search.named(queue_id).await?;
        if !self.is_global() {
            let ids = found.principals();
            let principals = self
                .context
                .directory
                .everywhere
                .cached_principals(&ids)
                .await?;
            for principal in principals.into_iter().flatten() {
                let domain = address(&principal.address).map(|it| it.domain);
                if !principal.is_group && domain.is_ok_and(|it| self.person.scope.covers(&it)) {
                    self.check_account(&principal.address).await?;
                }
            }
        }
        search.preview(&found).await
    }

    pub(crate) async fn release_quarantined(
        &self,
        request: ChangeQuarantineRequest,
    ) -> Result<QuarantineChanges, Status> {
        let entry = Entry::stated(&QUARANTINE.release_quarantined, &request);
        let mut search = self.quarantine(request.filter.clone())?;
        self.pass(entry, search.change(QuarantineStep::Release, &request))
            .await
    }

    pub(crate) async fn delete_quarantined(
        &self,
        request: ChangeQuarantineRequest,
    ) -> Result<QuarantineChanges, Status> {
        let entry = Entry::stated(&QUARANTINE.delete_quarantined, &request);
        let mut search = self.quarantine(request.filter.clone())?;
        self.pass(entry, search.change(QuarantineStep::Delete, &request))
            .await
    }
}
