//! Where an address's mail goes, and what refers to the address.

use postino_proto::console::v1::Name;
use postino_web_login::Json;
use serde::Serialize;
use utoipa::ToSchema;

use crate::extract::{Admin, Named};
use crate::page::Reply;

#[derive(Serialize, ToSchema)]
pub(crate) struct AddressReport {
    address: String,
    /// Depth first; at most 2,000.
    steps: Vec<AddressStep>,
    /// At most 1,000.
    references: Vec<AddressReference>,
    /// One sentence for each part that is incomplete, and for each gone target of an alias.
    warnings: Vec<String>,
}

#[derive(Serialize, ToSchema)]
struct AddressStep {
    /// The step follows from the nearest earlier one with a lower depth.
    depth: u32,
    /// Empty for the kinds `hidden` and `refused`.
    address: String,
    /// Such as `alias`, `group` or `mailbox`. `hidden` is outside the caller's domains.
    kind: String,
    /// The next hop, a group's sender policy, the catch-all, or the SMTP reply.
    detail: String,
    /// It gets a copy.
    recipient: bool,
}

#[derive(Serialize, ToSchema)]
struct AddressReference {
    /// Such as `alias`, `forwarding`, `group`, `rule`, `share` or `send-as`.
    kind: String,
    /// The alias, account, group or rule, or the owner of a share.
    from: String,
    /// The target, member, sender or grantee.
    to: String,
    /// What is shared, and the rights; or `suspended` or `disabled`.
    detail: String,
}

/// Show each step from an address to its recipients, and what refers to the address.
#[utoipa::path(get, path = "/api/admin/addresses/{address}", params(("address" = String, Path)),
    responses((status = 200, description = "The report", body = AddressReport)))]
pub(crate) async fn describe_address(
    Admin(admin): Admin,
    Named(name): Named,
) -> Reply<AddressReport> {
    let report = admin.describe_address(Name { name }).await?;
    let steps = report.steps.into_iter().map(|it| AddressStep {
        depth: it.depth,
        address: it.address,
        kind: it.kind,
        detail: it.detail,
        recipient: it.is_recipient,
    });
    let references = report.references.into_iter().map(|it| AddressReference {
        kind: it.kind,
        from: it.from,
        to: it.to,
        detail: it.detail,
    });
    Ok(Json(AddressReport {
        address: report.address,
        steps: steps.collect(),
        references: references.collect(),
        warnings: report.warnings,
    }))
}
