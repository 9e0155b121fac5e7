//! The dry run: counts the mail that rules would delete now.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use postino_proto::admin::v1::retention_server::Retention;
use postino_proto::admin::v1::{
    DomainRetention, ExpiredMailbox, ListAccountsRequest, PreviewRetentionResponse,
    PreviewShardRequest,
};
use postino_store_cluster::shards::broken;
use postino_store_db::Space;
use postino_store_raft::Group;
use postino_store_request::accounts::check_standing;
use postino_store_state::model::{Flow, Rows, account};
use tonic::{Request, Status};

use super::RetentionAdmin;
use super::rules::Ruled;

/// Accounts per page.
const ACCOUNTS: u32 = 50;

/// The page of a domain's accounts that follows the address `after`.
pub(super) async fn of_domain(
    admin: &RetentionAdmin,
    group: &Group,
    DomainRetention { domain, rules }: DomainRetention,
    after: String,
) -> Result<PreviewRetentionResponse, Status> {
    let mut page = PreviewRetentionResponse::default();
    if rules.is_empty() {
        return Ok(page);
    }
    let list = ListAccountsRequest {
        after_address: after,
        limit: ACCOUNTS,
        domain,
    };
    let listed = admin.account_page(group, list).await?;
    let mut by_shard = BTreeMap::<u32, Vec<u64>>::new();
    for entry in listed.accounts {
        by_shard.entry(entry.shard).or_default().push(entry.account);
        if listed.more {
            page.next = entry.address;
        }
    }
    let mut calls = Vec::new();
    for (shard, accounts) in by_shard {
        let part = PreviewShardRequest {
            shard,
            accounts,
            rules: rules.clone(),
        };
        calls.push(admin.preview_shard(Request::new(part)));
    }
    for part in try_join_all(calls).await? {
        page.mailboxes.extend(part.into_inner().mailboxes);
    }
    page.mailboxes.sort_by(|a, b| a.address.cmp(&b.address));
    Ok(page)
}

pub(super) fn of_shard(
    rows: &impl Rows,
    space: Space,
    request: &PreviewShardRequest,
) -> Result<PreviewRetentionResponse, Status> {
    let (mut part, now_ms) = (PreviewRetentionResponse::default(), postino_clock::now_ms());
    for &id in &request.accounts {
        let Some(row) = check_standing(account::standing(rows, space, id).map_err(broken)?)? else {
            continue;
        };
        for ruled in Ruled::all(rows, space, id, &request.rules).map_err(broken)? {
            let (mut messages, mut bytes) = (0, 0);
            let counted = ruled.visit_expired(rows, space, (1, now_ms), |_, size| {
                (messages, bytes) = (messages + 1, bytes + size);
                Flow::Continue(())
            });
            counted.map_err(broken)?;
            part.mailboxes
                .extend((messages > 0).then(|| ExpiredMailbox {
                    address: row.address.clone(),
                    mailbox: ruled.name,
                    role: ruled.rule.role,
                    messages,
                    bytes,
                }));
        }
    }
    Ok(part)
}
