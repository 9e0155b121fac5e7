//! Send-as for all addresses of a domain. The owner of such a share is `@DOMAIN`.

use postino_proto::admin::v1::{AddShareRequest, RemoveShareRequest, Share};
use postino_proto::sharing::ANYONE;
use postino_proto::store::v1::SetDomainSendingCommand;
use postino_proto::store::v1::command::Kind;
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Space};
use postino_store_raft::Group;
use postino_store_request::lookup::{existing_domain, in_force};
use postino_store_request::principals;
use postino_store_state::model::{Rows, domain_sending, organisations};
use tonic::Status;

use super::grantee;
use crate::SharingAdmin;

/// The shares of these domains, or of all if there are none, with one principal or with all.
pub(super) fn list(
    rows: &impl Rows,
    space: Space,
    domains: &[String],
    only: Option<u64>,
) -> Result<Vec<Share>, DbError> {
    let domains = match domains {
        [] => domain_sending::domains(rows, space)?,
        named => named.to_vec(),
    };
    let mut shares = Vec::new();
    for domain in domains {
        let senders = domain_sending::find(rows, space, &domain)?.senders;
        for id in senders
            .into_iter()
            .filter(|id| only.is_none_or(|only| only == *id))
        {
            let suspended = organisations::of_principal(rows, space, id)?
                != organisations::of_domain(rows, space, &domain)?;
            shares.extend(principals::find(rows, space, id)?.map(|entry| Share {
                owner: format!("@{domain}"),
                grantee: entry.address,
                send_as: true,
                suspended,
                ..Share::default()
            }));
        }
    }
    Ok(shares)
}

impl SharingAdmin {
    /// The folded domain, the grantee, and whether that has the grant.
    async fn domain_share(
        &self,
        group: &Group,
        domain: &str,
        to: &str,
    ) -> Result<(String, u64, bool), Status> {
        let (domain, to) = (
            existing_domain(&self.shards, group, domain).await?,
            to.to_owned(),
        );
        let read = self.shards.read(group, move |rows, space| {
            let id = grantee(rows, space, &to)?;
            let state = domain_sending::find(rows, space, &domain).map_err(broken)?;
            Ok((domain, id, state.senders.contains(&id)))
        });
        read.await
    }

    pub(super) async fn share_domain(
        &self,
        group: &Group,
        domain: &str,
        request: &AddShareRequest,
    ) -> Result<(), Status> {
        let parts = [
            &request.rights,
            &request.mailbox,
            &request.calendar,
            &request.address_book,
        ];
        if !request.send_as || request.send_on_behalf || parts.iter().any(|it| !it.is_empty()) {
            return Err(Status::invalid_argument("a domain can grant only send-as"));
        }
        let (domain, grant, _) = self.domain_share(group, domain, &request.grantee).await?;
        if grant == ANYONE {
            return Err(Status::invalid_argument(
                "only an account or a group can get send-as",
            ));
        }
        let command = SetDomainSendingCommand {
            domain,
            grant,
            ..SetDomainSendingCommand::default()
        };
        self.control(group, Kind::SetDomainSending(command)).await?;
        in_force().await;
        Ok(())
    }

    pub(super) async fn unshare_domain(
        &self,
        group: &Group,
        domain: &str,
        request: &RemoveShareRequest,
    ) -> Result<(), Status> {
        let parts = [&request.mailbox, &request.calendar, &request.address_book];
        let names_others = request.account_rights
            || request.send_on_behalf
            || parts.iter().any(|it| !it.is_empty());
        let (domain, revoke, exists) = self.domain_share(group, domain, &request.grantee).await?;
        if !exists || (names_others && !request.send_as) {
            return Err(Status::not_found("there is no such share"));
        }
        let command = SetDomainSendingCommand {
            domain,
            revoke,
            ..SetDomainSendingCommand::default()
        };
        self.control(group, Kind::SetDomainSending(command)).await?;
        in_force().await;
        Ok(())
    }
}
