//! Groups and their members.

use axum::http::StatusCode;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use postino_proto::admin::v1::{
    ChangeGroupRequest, GroupSummary, ListedMember, RemoveGroupRequest, RestoreGroupRequest,
};
use postino_proto::console::v1::{ListMembersRequest, Listing, Name};
use postino_web_login::{Json, Problem};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, LargeJson, Named, Query};
use crate::page::{Done, ListQuery, Page, Reply, bad_cursor};

#[derive(Serialize, ToSchema)]
pub(crate) struct Group {
    address: String,
    name: String,
    /// Who may write to it: `anyone`, `internal`, or `members` and addresses of accounts and groups.
    senders: Vec<String>,
    /// The number of direct members.
    members: u64,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Member {
    address: String,
    name: String,
    /// `account`, `group` or `outside`.
    kind: String,
    /// It is `outside`, but has an account or a group here. It gets only mail until added again. Left out if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unconfirmed: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewGroup {
    address: String,
    name: Option<String>,
    /// The default is `internal`.
    senders: Option<Vec<String>>,
    /// At most 5,000.
    #[serde(default)]
    members: Vec<String>,
}

/// An absent field stays as it is.
#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct GroupChange {
    name: Option<String>,
    senders: Option<Vec<String>>,
    /// Members; with `remove` at most 5,000.
    add: Vec<String>,
    remove: Vec<String>,
}

impl From<GroupSummary> for Group {
    fn from(group: GroupSummary) -> Self {
        Self {
            address: group.address,
            name: group.name,
            senders: group.senders,
            members: group.members,
        }
    }
}

impl From<ListedMember> for Member {
    fn from(member: ListedMember) -> Self {
        Self {
            address: member.address,
            name: member.name,
            kind: member.kind,
            unconfirmed: member.unconfirmed,
        }
    }
}

impl GroupChange {
    fn into_request(self, address: String) -> Result<ChangeGroupRequest, Problem> {
        if self.senders.as_ref().is_some_and(Vec::is_empty) {
            return Err(Problem::bad_request("\"senders\" must not be empty."));
        }
        Ok(ChangeGroupRequest {
            address,
            name: self.name,
            senders: self.senders.unwrap_or_default(),
            add: self.add,
            remove: self.remove,
        })
    }
}

/// List groups, the oldest first.
#[utoipa::path(get, path = "/api/admin/groups",
    params(ListQuery),
    responses((status = 200, description = "A page", body = Page<Group>)))]
pub(crate) async fn list_groups(
    Admin(admin): Admin,
    Query(query): Query<ListQuery>,
) -> Reply<Page<Group>> {
    let page = admin.list_groups(query.into()).await?;
    Ok(Json(Page::of(page.groups, page.next)))
}

/// Add a group.
#[utoipa::path(post, path = "/api/admin/groups",
    request_body = NewGroup,
    responses((status = 204, description = "Added")))]
pub(crate) async fn add_group(Admin(admin): Admin, LargeJson(body): LargeJson<NewGroup>) -> Done {
    let change = GroupChange {
        name: body.name,
        senders: body.senders,
        add: body.members,
        remove: Vec::new(),
    };
    admin.add_group(change.into_request(body.address)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Show a group.
#[utoipa::path(get, path = "/api/admin/groups/{address}",
    params(("address" = String, Path)),
    responses((status = 200, description = "The group", body = Group)))]
pub(crate) async fn get_group(Admin(admin): Admin, Named(name): Named) -> Reply<Group> {
    Ok(Json(admin.get_group(Name { name }).await?.into()))
}

/// Change a group's settings, and add and remove members.
#[utoipa::path(patch, path = "/api/admin/groups/{address}",
    params(("address" = String, Path)), request_body = GroupChange,
    responses((status = 204, description = "Changed")))]
pub(crate) async fn change_group(
    Admin(admin): Admin,
    Named(address): Named,
    LargeJson(body): LargeJson<GroupChange>,
) -> Done {
    admin.change_group(body.into_request(address)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a group.
#[utoipa::path(delete, path = "/api/admin/groups/{address}",
    params(("address" = String, Path)),
    responses((status = 204, description = "Removed")))]
pub(crate) async fn remove_group(Admin(admin): Admin, Named(address): Named) -> Done {
    admin.remove_group(RemoveGroupRequest { address }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Restore a group that LDAP or SCIM has removed.
#[utoipa::path(post, path = "/api/admin/groups/{address}/restore",
    params(("address" = String, Path)),
    responses((status = 204, description = "Restored")))]
pub(crate) async fn restore_group(Admin(admin): Admin, Named(address): Named) -> Done {
    admin.restore_group(RestoreGroupRequest { address }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List a group's direct members.
#[utoipa::path(get, path = "/api/admin/groups/{address}/members",
    params(("address" = String, Path), ListQuery),
    responses((status = 200, description = "A page", body = Page<Member>)))]
pub(crate) async fn list_members(
    Admin(admin): Admin,
    Named(address): Named,
    Query(query): Query<ListQuery>,
) -> Reply<Page<Member>> {
    let listing = Listing::from(query);
    let after = BASE64_URL_SAFE_NO_PAD.decode(listing.after);
    let request = ListMembersRequest {
        address,
        text: listing.text,
        after: after.map_err(|_| bad_cursor())?.into(),
        limit: listing.limit,
    };
    let page = admin.list_members(request).await?;
    let next = BASE64_URL_SAFE_NO_PAD.encode(page.next);
    Ok(Json(Page::of(page.members, next)))
}
