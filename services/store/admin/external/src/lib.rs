//! `ExternalIdentities`: the one way in which LDAP, SCIM and OpenID Connect change the directory.
//!
//! `scope` reads principals, `plan` gives them and the source's entries to the planner, and `put`
//! proposes its decisions as ordinary commands. A call that was cut short is completed by its repetition.

mod adoption;
pub mod directories;
mod groups;
mod logins;
mod members;
mod orphans;
mod plan;
mod put;
mod record;
pub mod scim_addresses;
mod scope;
mod sign_on;
mod unlink;

use std::sync::Arc;

use postino_proto::store::v1::ExternalSource;
use postino_proto::store::v1::external_identities_server::ExternalIdentities;
use postino_proto::store::v1::get_external_request::Key;
use postino_proto::store::v1::{
    ChangeExternalMembersRequest, ChangeExternalMembersResponse, ExternalScope, GetExternalRequest,
    GetExternalResponse, ListExternalMembersRequest, ListExternalMembersResponse,
    ListExternalRequest, ListExternalResponse, PutExternalRequest, PutExternalResponse,
    UnlinkExternalRequest, UnlinkExternalResponse,
};
use postino_proto::store::v1::{ResolveSignOnRequest, ResolveSignOnResponse};
use postino_store_admin_base::audit::AuditLog;
use postino_store_admin_base::directory::DirectoryAdmin;
use postino_store_cluster::shards::Shards;
use postino_store_db::{DbError, Space};
use postino_store_raft::Group;
use postino_store_request::names;
use postino_store_state::model::{Rows, external};
use postino_types::ShardId;
use tokio::sync::Mutex;
use tonic::{Request, Response, Status};

pub use adoption::Standing;
use scope::Scope;

/// The most entries or members of one write.
const BATCH: usize = 500;
/// The most rows that one page reads.
const PAGE: usize = 1000;

/// The handlers of `ExternalIdentities`, through which LDAP, SCIM and OpenID Connect change the directory.
#[derive(Clone)]
pub struct ExternalService {
    shards: Shards,
    admin: DirectoryAdmin,
    audit: AuditLog,
    /// Held from a plan until its last commit, so that no external id is linked twice.
    writing: Arc<Mutex<()>>,
}

impl ExternalService {
    /// Create one for each node and clone it: only clones share the write lock.
    pub fn new(admin: DirectoryAdmin, audit: AuditLog) -> Self {
        Self {
            shards: admin.shards.clone(),
            admin,
            audit,
            writing: Arc::default(),
        }
    }

    fn open(&self, scope: Option<ExternalScope>) -> Result<(Group, Scope), Status> {
        let group = self.shards.led(ShardId::CONTROL)?;
        Ok((group, Scope::new(&scope.unwrap_or_default())?))
    }
}

/// Whether an account has a link to SCIM. If it is shared, SCIM shows it as a user who stays inactive.
pub fn is_provisioned(rows: &impl Rows, space: Space, id: u64) -> Result<bool, DbError> {
    Ok(external::find(rows, space, id, ExternalSource::Scim)?.is_some())
}

fn check_batch(size: usize) -> Result<(), Status> {
    match size <= BATCH {
        true => Ok(()),
        false => Err(Status::invalid_argument(format!(
            "a call changes at most {BATCH} entries"
        ))),
    }
}

#[tonic::async_trait]
impl ExternalIdentities for ExternalService {
    async fn get_external(
        &self,
        request: Request<GetExternalRequest>,
    ) -> Result<Response<GetExternalResponse>, Status> {
        let GetExternalRequest { scope, key } = request.into_inner();
        let (group, scope) = self.open(scope)?;
        let found = self.shards.read(&group, move |rows, space| {
            let view = scope.view(rows, space);
            match key {
                Some(Key::ExternalId(id)) => view.by_external_id(&id),
                Some(Key::Principal(id)) => view.principal(id),
                Some(Key::Address(text)) => match names::address(&text) {
                    Ok(address) => view.at(&address),
                    Err(_) => Ok(None),
                },
                None => Err(Status::invalid_argument("the key is missing")),
            }
        });
        let entry = found.await?.map(|found| found.entry);
        Ok(Response::new(GetExternalResponse { entry }))
    }

    async fn resolve_sign_on(
        &self,
        request: Request<ResolveSignOnRequest>,
    ) -> Result<Response<ResolveSignOnResponse>, Status> {
        let (group, request) = (self.shards.led(ShardId::CONTROL)?, request.into_inner());
        let resolved = self.shards.read(&group, move |rows, space| {
            sign_on::resolve(rows, space, &request)
        });
        resolved.await.map(Response::new)
    }

    async fn list_external(
        &self,
        request: Request<ListExternalRequest>,
    ) -> Result<Response<ListExternalResponse>, Status> {
        let request = request.into_inner();
        let (group, scope) = self.open(request.scope)?;
        let kind = scope.kind;
        let mut page = self.page(&group, scope, request.after).await?;
        if request.orphans {
            let orphans = self.orphans(&group, &page.entries, request.check_passwords);
            page.orphans = orphans.await?;
        }
        page.entries.retain(|it| it.linked || request.unlinked);
        groups::separate(&mut page, kind);
        Ok(Response::new(page))
    }

    async fn put_external(
        &self,
        request: Request<PutExternalRequest>,
    ) -> Result<Response<PutExternalResponse>, Status> {
        let mut request = request.into_inner();
        let (group, scope) = self.open(request.scope.take())?;
        check_batch(request.entries.len())?;
        self.shards.barrier(&group).await?;
        let outcomes = self.put(&group, &scope, request).await?;
        Ok(Response::new(PutExternalResponse { outcomes }))
    }

    async fn unlink_external(
        &self,
        request: Request<UnlinkExternalRequest>,
    ) -> Result<Response<UnlinkExternalResponse>, Status> {
        let mut request = request.into_inner();
        let (group, scope) = self.open(request.scope.take())?;
        check_batch(request.principals.len())?;
        self.unlink(&group, scope, request).await?;
        Ok(Response::new(UnlinkExternalResponse {}))
    }

    async fn list_external_members(
        &self,
        request: Request<ListExternalMembersRequest>,
    ) -> Result<Response<ListExternalMembersResponse>, Status> {
        let mut request = request.into_inner();
        let (group, scope) = self.open(request.scope.take())?;
        let page = self.members(&group, scope, request).await?;
        Ok(Response::new(page))
    }

    async fn change_external_members(
        &self,
        request: Request<ChangeExternalMembersRequest>,
    ) -> Result<Response<ChangeExternalMembersResponse>, Status> {
        let mut request = request.into_inner();
        let (group, scope) = self.open(request.scope.take())?;
        check_batch(request.add.len() + request.remove.len())?;
        let errors = self.change_members(&group, scope, request).await?;
        Ok(Response::new(ChangeExternalMembersResponse { errors }))
    }
}
