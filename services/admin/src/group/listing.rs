//! `postino group list` and `postino group show`.

use postino_client::AdminClient;
use postino_proto::admin::v1::{
    GetGroupRequest, GetGroupResponse, GroupSummary, ListGroupsRequest, ListRemovedGroupsRequest,
    ListedMember,
};
use serde_json::{Value, json};

use crate::target::Target;
use crate::{AdminError, output};

pub(super) fn row(group: &GroupSummary) -> Value {
    json!({
        "address": group.address,
        "name": group.name,
        "senders": group.senders,
        "size": group.members,
    })
}

/// The group in one line.
pub(super) fn describe(group: &GroupSummary) -> String {
    let name = match group.name.as_str() {
        "" => group.address.clone(),
        name => format!("{name} <{}>", group.address),
    };
    let senders = match group.senders.as_slice() {
        [] => "nobody".to_owned(),
        senders => senders.join(", "),
    };
    let members = output::counted(group.members, "member", "members");
    output::harmless(&format!("{name} ({members}; senders: {senders})"))
}

pub(super) async fn list(
    target: &Target,
    domain: Option<String>,
    member: Option<String>,
) -> Result<(), AdminError> {
    let (admin, mut groups) = (target.admin()?, Vec::<GroupSummary>::new());
    let mut request = ListGroupsRequest {
        domain: domain.unwrap_or_default(),
        member: member.unwrap_or_default(),
        ..ListGroupsRequest::default()
    };
    loop {
        let page = admin.list_groups(request.clone()).await?;
        groups.extend(page.groups);
        if page.next == 0 {
            break;
        }
        request.after = page.next;
    }
    groups.sort_by(|a, b| a.address.cmp(&b.address));
    let rows = Vec::from_iter(groups.iter().map(row));
    output::rows(target.json, &["address", "name", "size", "senders"], &rows);
    Ok(())
}

pub(super) async fn removed(target: &Target, domain: Option<String>) -> Result<(), AdminError> {
    let (admin, mut rows) = (target.admin()?, Vec::new());
    let mut request = ListRemovedGroupsRequest {
        domain: domain.unwrap_or_default(),
        after: 0,
    };
    loop {
        let page = admin.list_removed_groups(request.clone()).await?;
        for removed in page.groups {
            let mut row = row(&removed.group.unwrap_or_default());
            row["removed"] = output::time(removed.removed_ms).into();
            row["expires"] = output::time(removed.expires_ms).into();
            rows.push(row);
        }
        if page.next == 0 {
            break;
        }
        request.after = page.next;
    }
    let columns = ["address", "name", "size", "removed", "expires"];
    output::rows(target.json, &columns, &rows);
    Ok(())
}

/// A group with all its members, sorted.
pub(super) async fn read(
    admin: &AdminClient,
    address: String,
) -> Result<GetGroupResponse, AdminError> {
    let mut all = GetGroupResponse::default();
    let mut request = GetGroupRequest {
        address,
        ..GetGroupRequest::default()
    };
    loop {
        let page = admin.get_group(request.clone()).await?;
        all.group = page.group;
        all.members.extend(page.members);
        all.gone.extend(page.gone);
        if page.next.is_empty() {
            all.members.sort_by(|a, b| a.address.cmp(&b.address));
            return Ok(all);
        }
        request.after = page.next;
    }
}

pub(super) async fn show(target: &Target, address: String) -> Result<(), AdminError> {
    let admin = target.admin()?;
    let all = read(&admin, address).await?;
    let warnings = super::unconfirmed::warnings(&all);
    let (mut group, members) = (all.group.unwrap_or_default(), all.members);
    group.members = members.len() as u64;
    let member =
        |it: ListedMember| json!({ "address": it.address, "kind": it.kind, "name": it.name });
    let members = Vec::from_iter(members.into_iter().map(member));
    if target.json {
        let mut result = row(&group);
        result["members"] = members.into();
        output::done(true, "", &result);
    } else {
        output::line(&describe(&group));
        output::rows(false, &["address", "kind", "name"], &members);
    }
    output::warnings(&warnings);
    Ok(())
}
