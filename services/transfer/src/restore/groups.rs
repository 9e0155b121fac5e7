//! Adds an account that was created again to its former groups.

use std::collections::HashMap;

use postino_client::AdminClient;
use postino_proto::admin::v1::{ChangeGroupRequest, ListGroupsRequest};
use postino_store::backup::{SavedAccount, Source};

use crate::AdminError;
use crate::target::Target;

/// Can be repeated. Returns a line for each group of the backup.
pub(super) async fn rejoin(
    target: &Target,
    source: &Source,
    saved: &SavedAccount,
) -> Result<Vec<String>, AdminError> {
    let (groups, mut lines) = (saved.groups(source).await?, Vec::new());
    if groups.is_empty() {
        return Ok(lines);
    }
    let admin = target.admin()?;
    let live = addresses(&admin).await?;
    for group in groups {
        // A new group with the old address may have other rights, and ids repeat after a rollback.
        let is_same = |address: &&String| address.eq_ignore_ascii_case(&group.address);
        let Some(address) = live.get(&group.id).filter(is_same) else {
            let address = group.address;
            lines.push(format!(
                "not added to the group {address}: it was removed, renamed or replaced"
            ));
            continue;
        };
        let request = ChangeGroupRequest {
            address: address.clone(),
            add: vec![saved.address.clone()],
            ..ChangeGroupRequest::default()
        };
        lines.push(match admin.change_group(request).await {
            Ok(_) => format!("added to the group {address}, as in the backup"),
            Err(error) if error.is_temporary() => return Err(error.into()),
            Err(error) => format!("not added to the group {address}: {error}"),
        });
    }
    Ok(lines)
}

/// Of all groups, by id.
async fn addresses(admin: &AdminClient) -> Result<HashMap<u64, String>, AdminError> {
    let (mut request, mut addresses) = (ListGroupsRequest::default(), HashMap::new());
    loop {
        let page = admin.list_groups(request.clone()).await?;
        addresses.extend(page.groups.into_iter().map(|it| (it.id, it.address)));
        if page.next == 0 {
            return Ok(addresses);
        }
        request.after = page.next;
    }
}
