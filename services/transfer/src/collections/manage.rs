//! Lists, adds and removes calendars and address books.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::{Collection, CollectionProperties};
use serde_json::{Value, json};

use super::kind::{Kind, color};
use super::owner::{Owner, display_name};
use crate::target::Target;
use crate::{AdminError, output, prompt};

#[derive(Debug, Args)]
pub(super) struct AddArgs {
    /// The account's address.
    address: String,
    /// The display name. The name in URLs is made of it.
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    name: String,
    /// The colour that clients show.
    #[arg(long, value_name = "#RRGGBB", value_parser = color)]
    color: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct RemoveArgs {
    /// The account's address.
    address: String,
    /// The name or the display name.
    name: String,
    /// Do not ask for confirmation on a terminal.
    #[arg(long)]
    yes: bool,
}

fn row(collection: &Collection) -> Value {
    json!({
        "id": collection.id,
        "name": collection.name,
        "display_name": display_name(collection),
        "color": collection.properties.as_ref().map_or("", |it| &it.color),
        "items": collection.objects,
        "bytes": collection.bytes,
    })
}

pub(super) async fn list(target: &Target, kind: Kind, address: &str) -> Result<(), AdminError> {
    let all = Owner::find(target, address)
        .await?
        .collections(kind)
        .await?;
    let columns = ["id", "name", "display_name", "color", "items", "bytes"];
    output::rows(target.json, &columns, &Vec::from_iter(all.iter().map(row)));
    Ok(())
}

pub(super) async fn add(target: &Target, kind: Kind, arguments: AddArgs) -> Result<(), AdminError> {
    let AddArgs {
        address,
        name,
        color,
    } = arguments;
    let (owner, noun) = (Owner::find(target, &address).await?, kind.noun());
    if owner.named(kind, &name).await?.is_some() {
        return Err(AdminError::Input(format!(
            "{address} already has the {noun} {name:?}"
        )));
    }
    let properties = CollectionProperties {
        display_name: name,
        color: color.unwrap_or_default(),
        ..CollectionProperties::default()
    };
    let added = owner.add(kind, properties).await?;
    output::done(
        target.json,
        &format!("{address}: added the {noun} {:?}", added.name),
        &row(&added),
    );
    Ok(())
}

pub(super) async fn remove(
    target: &Target,
    kind: Kind,
    arguments: RemoveArgs,
) -> Result<(), AdminError> {
    let owner = Owner::find(target, &arguments.address).await?;
    let found = owner.existing(kind, &arguments.name).await?;
    let what = format!(
        "the {} {:?} with {}",
        kind.noun(),
        found.name,
        kind.counted(found.objects)
    );
    if found.objects > 0 && !arguments.yes && prompt::is_interactive(target) {
        prompt::confirm(&format!("Remove {what}?"))?;
    }
    owner.make(Change::Remove(found.id)).await?;
    output::done(
        target.json,
        &format!("{}: removed {what}", owner.address),
        &row(&found),
    );
    Ok(())
}
