//! Checks a change of a group, and resolves its addresses to principals.

use postino_proto::admin::v1::ChangeGroupRequest;
use postino_proto::groups::{MAX_CHANGES, MAX_NAMED_SENDERS as MAX_NAMED};
use postino_proto::store::v1::{GroupMember, GroupSenders, PutGroupCommand};
use postino_store_cluster::shards::broken;
use postino_store_db::{Family, Space};
use postino_store_request::names::{self, Folded};
use postino_store_request::principals;
use postino_store_state::model::{Rows, directory, domain_sending, split, targets};
use tonic::Status;

/// The command that creates a group.
pub(super) fn creation(
    rows: &impl Rows,
    space: Space,
    request: &ChangeGroupRequest,
) -> Result<PutGroupCommand, Status> {
    let name = parse(&request.address)?;
    Ok(PutGroupCommand {
        address: name.address,
        domain: name.domain,
        local_part: name.local_part,
        ..command(rows, space, 0, request)?
    })
}

/// The command that changes a group.
pub(super) fn command(
    rows: &impl Rows,
    space: Space,
    group: u64,
    request: &ChangeGroupRequest,
) -> Result<PutGroupCommand, Status> {
    if request.add.len() + request.remove.len() > MAX_CHANGES {
        let why = format!("one call changes at most {MAX_CHANGES} members");
        return Err(Status::invalid_argument(why));
    }
    let (senders, named) = policy(&request.senders)?;
    let mut command = PutGroupCommand {
        group,
        name: request
            .name
            .as_deref()
            .map(names::display_name)
            .transpose()?,
        senders: senders.map(i32::from),
        named_senders: ids(rows, space, &named)?,
        ..PutGroupCommand::default()
    };
    for text in &request.add {
        let new = member(rows, space, text)?;
        if new.principal != 0 {
            // This confirms a member that is stored as its address.
            let name = parse(text)?;
            if targets::is_named_member(rows, space, group, &name.address).map_err(broken)? {
                command.remove.push(outside(name));
            }
        }
        command.add.push(new);
    }
    if group != 0 && command.add.contains(&inside(group)) {
        return Err(Status::invalid_argument("a group cannot be its own member"));
    }
    for text in &request.remove {
        // The address may have become a member before its domain was hosted here.
        command.remove.push(outside(parse(text)?));
        let found = principals::at(rows, space, text)?;
        command.remove.extend(found.map(|it| inside(it.id)));
    }
    Ok(command)
}

/// The policy, and the addresses of the named senders.
fn policy(senders: &[String]) -> Result<(Option<GroupSenders>, Vec<String>), Status> {
    let (named, words): (Vec<_>, Vec<_>) = senders.iter().cloned().partition(|it| it.contains('@'));
    let policy = match (words.join(",").as_str(), named.is_empty()) {
        _ if senders.is_empty() => None,
        ("anyone", true) => Some(GroupSenders::Anyone),
        ("internal", true) => Some(GroupSenders::Internal),
        ("members", _) => Some(GroupSenders::Members),
        ("", false) => Some(GroupSenders::Named),
        _ => {
            let why = "senders are anyone, internal, members, or addresses of accounts and groups; \
                only members can be combined with addresses";
            return Err(Status::invalid_argument(why));
        }
    };
    Ok((policy, named))
}

fn ids(rows: &impl Rows, space: Space, addresses: &[String]) -> Result<Vec<u64>, Status> {
    if addresses.len() > MAX_NAMED {
        let why = format!("at most {MAX_NAMED} senders can be named; name a group of them");
        return Err(Status::invalid_argument(why));
    }
    let found = addresses.iter().map(|text| id(rows, space, text));
    let mut ids = found.collect::<Result<Vec<_>, _>>()?;
    ids.sort_unstable();
    ids.dedup();
    Ok(ids)
}

/// The id of the account or group at an address.
pub(super) fn id(rows: &impl Rows, space: Space, text: &str) -> Result<u64, Status> {
    let address = parse(text)?.address;
    let found = principals::at(rows, space, text)?.map(|it| it.id);
    found.ok_or_else(|| {
        let why = format!("there is no account or group {address}");
        principals::not_found(rows, space, text, &why)
    })
}

fn member(rows: &impl Rows, space: Space, text: &str) -> Result<GroupMember, Status> {
    let name = parse(text)?;
    let domain = rows.get(Family::Directory, directory::domain(space, &name.domain));
    match domain.map_err(broken)? {
        Some(_) if !is_at_other_server(rows, space, &name)? => id(rows, space, text).map(inside),
        _ => Ok(outside(name)),
    }
}

fn is_at_other_server(rows: &impl Rows, space: Space, name: &Folded) -> Result<bool, Status> {
    let split = split::find(rows, space, &name.domain).map_err(broken)?;
    let sending = domain_sending::find(rows, space, &name.domain).map_err(broken)?;
    let row = directory::find_address(rows, space, &name.domain, &name.local_part);
    Ok((split.is_some() || sending.send_only) && row.map_err(broken)?.is_none())
}

/// The error quotes the address, which may be one of thousands.
fn parse(text: &str) -> Result<Folded, Status> {
    names::address(text).map_err(|error| {
        let shown: String = text.chars().take(100).collect();
        Status::invalid_argument(format!("{shown:?}: {}", error.message()))
    })
}

fn inside(principal: u64) -> GroupMember {
    GroupMember {
        principal,
        ..GroupMember::default()
    }
}

fn outside(name: Folded) -> GroupMember {
    GroupMember {
        address: name.address,
        ..GroupMember::default()
    }
}
