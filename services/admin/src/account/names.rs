//! Display names, shared accounts and renames, for `postino account`.

use clap::Args;
use postino_proto::admin::v1::{
    AddNamedAccountRequest, RenameAccountRequest, SetAccountNameRequest, SetRoomZoneRequest,
};
use postino_proto::store::v1::Credential;
use serde_json::json;

use super::password;
use crate::target::Target;
use crate::{AdminError, output};

// More flags of `postino account add`. A doc comment would replace that command's help text.
#[derive(Debug, Default, PartialEq, Args)]
pub struct ProfileArgs {
    /// The display name.
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Add a shared mailbox, which has no password. Give access with `postino share add`.
    #[arg(long, conflicts_with_all = ["password_stdin", "external"])]
    shared: bool,
    /// Add a room: a shared mailbox that accepts invitations while its calendar is free.
    #[arg(long, conflicts_with_all = ["password_stdin", "external"])]
    room: bool,
    /// The time zone of the room's all-day bookings, such as Europe/Rome.
    #[arg(long, value_name = "ZONE", requires = "room", value_parser = super::room::known_zone)]
    time_zone: Option<String>,
    /// Store no password: the user logs in through the domain's directory or single sign-on.
    #[arg(long, conflicts_with = "password_stdin")]
    external: bool,
}

pub(crate) async fn add_account(
    target: &Target,
    address: String,
    profile: ProfileArgs,
    password_stdin: bool,
) -> Result<(), AdminError> {
    let admin = target.admin()?;
    let (mut credential, mut weakness) = (profile.external.then(Credential::external), None);
    let shared = profile.shared || profile.room;
    if !shared && !profile.external {
        let password = password::read(password_stdin)?;
        weakness = password::weakness(&password, &address);
        credential = Some(password::credential(password, &password::params(&admin).await?).await?);
    }
    let request = AddNamedAccountRequest {
        address: address.clone(),
        credential,
        name: profile.name.unwrap_or_default(),
        shared,
        room: profile.room,
    };
    admin.add_named_account(request).await?;
    if let Some(time_zone) = profile.time_zone {
        let address = address.clone();
        let request = SetRoomZoneRequest { address, time_zone };
        admin.set_room_zone(request).await?;
    }
    output::warnings(weakness.as_slice());
    output::done(
        target.json,
        &format!("added {address}"),
        &json!({ "address": address }),
    );
    Ok(())
}

pub(crate) async fn set_name(
    target: &Target,
    address: String,
    name: String,
) -> Result<(), AdminError> {
    let sentence = match name.trim() {
        "" => format!("{address} has no display name"),
        _ => format!("{address} has a new display name"),
    };
    let result = json!({ "address": address, "name": name.trim() });
    let request = SetAccountNameRequest { address, name };
    target.admin()?.set_account_name(request).await?;
    output::done(target.json, &sentence, &result);
    Ok(())
}

pub(crate) async fn rename_account(
    target: &Target,
    old: &str,
    new: &str,
) -> Result<(), AdminError> {
    let request = RenameAccountRequest {
        address: old.to_owned(),
        new_address: new.to_owned(),
    };
    target.admin()?.rename_account(request).await?;
    let sentence = format!("renamed {old} to {new}; the old address still receives mail");
    output::done(
        target.json,
        &sentence,
        &json!({ "address": new, "old_address": old }),
    );
    crate::split::renames::note_rename(target, new).await;
    Ok(())
}
