//! Ends a source's management of users and groups.

use futures::future::try_join_all;
use postino_proto::store::v1::{ExternalKind, ExternalSource, UnlinkExternalRequest};
use postino_store_raft::Group;
use tonic::Status;

use super::ExternalService;
use super::put::Writer;
use super::scope::{Scope, Stored};

impl ExternalService {
    pub(super) async fn unlink(
        &self,
        group: &Group,
        scope: Scope,
        request: UnlinkExternalRequest,
    ) -> Result<(), Status> {
        let _writing = self.writing.lock().await;
        let (read, principals, remove) = (scope.clone(), request.principals, request.remove);
        let found = self.shards.read(group, move |rows, space| {
            let view = read.view(rows, space);
            let found = principals.iter().map(|id| view.principal(*id));
            found.filter_map(Result::transpose).collect()
        });
        let found: Vec<Stored> = found.await?;
        let writer = &Writer {
            service: self,
            group,
            scope: &scope,
        };
        let unlinked = found.into_iter().map(|stored| async move {
            let id = stored.entry.principal;
            if remove {
                for alias in &stored.entry.aliases {
                    writer.remove_alias(alias).await?;
                }
            }
            if remove && stored.account.is_none() {
                writer.propose(self.group_removal(id)).await
            } else if stored.entry.linked {
                writer.link(id, None).await
            } else {
                Ok(())
            }
        });
        try_join_all(unlinked).await.map(drop)
    }

    /// Deletes the links of all users and groups of a domain to a source.
    pub(crate) async fn unlink_domain(
        &self,
        group: &Group,
        domain: &str,
        source: ExternalSource,
    ) -> Result<(), Status> {
        for kind in [ExternalKind::User, ExternalKind::Group] {
            let scope = Scope {
                domain: domain.to_owned(),
                source,
                kind,
            };
            let mut next = Some(String::new());
            while let Some(after) = next {
                let page = self.page(group, scope.clone(), after).await?;
                let request = UnlinkExternalRequest {
                    principals: page.entries.iter().map(|it| it.principal).collect(),
                    ..UnlinkExternalRequest::default()
                };
                self.unlink(group, scope.clone(), request).await?;
                next = Some(page.next).filter(|next| !next.is_empty());
            }
        }
        Ok(())
    }
}
