//! Organisations, limits, split delivery, limited roles, and accounts that were offboarded, secured or protected.
//! The caller of [`fill`] has locked the address of the OpenID provider.

use anyhow::{Result, ensure};

use super::{SAM, run_all, until_held_by};
use crate::next_hop::NextHop;
use crate::release::level9::sso::{issuer, with_provider};
use crate::release::{FAR, System};

const COMMANDS: &str = "domain add other.test
    account add gus@other.test --external
    domain limits other.test --accounts 1 --max-quota 1GiB --storage 2GiB --daily-recipients 5000
    account limits sam@firm.test --hourly-recipients 20 --daily-recipients 100
    account forward set gus@other.test far@remote.test
    account forward forbid other.test
    group add old@firm.test gus@other.test --senders anyone
    group rename old@firm.test crew@firm.test
    group add group=helpdesk@firm.test una@firm.test
    organisation add acme firm.test
    organisation add globex other.test
    share add gus@other.test una@firm.test --rights read --send-as --mailbox Drafts
    account add kim@firm.test --external
    account offboard kim@firm.test --to sam@firm.test
    account add nina@firm.test --one-time
    admin grant nina@firm.test --domain firm.test --role help-desk
    account add stolen@firm.test --external
    account forward set stolen@firm.test thief@remote.test
    account secure stolen@firm.test
    account adoption una@firm.test --refuse
    account adoption sam@firm.test --allow
    domain add split.test
    domain split split.test on
    account add waits@split.test --external
    account add switched@split.test --external
    account switch switched@split.test";

pub(super) async fn fill(system: System<'_>) -> Result<()> {
    run_all(system, COMMANDS).await?;
    let add = format!(
        "sso add other.test --issuer {} --client-id postino --provider keycloak --address-trust always \
         --scim-passwords accept",
        issuer()
    );
    with_provider(run_all(system, &add)).await
}

/// `old_server` is the route of the split domain.
pub(super) async fn check(system: System<'_>, old_server: &NextHop) -> Result<()> {
    for refused in [
        "account add second@other.test --external",
        "account forward set gus@other.test another@remote.test",
    ] {
        ensure!(system.run(refused).await.is_err(), "{refused} is allowed");
    }
    system
        .send(FAR, "old@firm.test", "to-renamed-group")
        .await?;
    until_held_by(system, "to-renamed-group", &["gus@other.test"]).await?;
    system.send(FAR, "kim@firm.test", "to-leaver").await?;
    system
        .delivered(SAM, "Shared/kim@firm.test/INBOX", "to-leaver")
        .await?;
    system.send(FAR, "switched@split.test", "switched").await?;
    until_held_by(system, "switched", &["switched@split.test"]).await?;
    system.send(FAR, "waits@split.test", "waits").await?;
    old_server.until_accepted(1).await
}
