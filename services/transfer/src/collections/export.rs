//! `postino calendar export` and `postino contacts export`.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use postino_calendar::{Component, Property};
use postino_contacts::Card;
use postino_proto::collections::DEFAULT_NAME;
use postino_proto::store::v1::{Collection, CollectionObject, ReadObjectsRequest};
use serde_json::json;
use tempfile::NamedTempFile;

use super::files::has_extension;
use super::kind::{Kind, free_name};
use super::owner::{Deleted, Owner, display_name};
use crate::archive::{at, make_empty};
use crate::target::Target;
use crate::{AdminError, output};

#[derive(Debug, Args)]
pub(super) struct ExportArgs {
    /// The account's address.
    address: String,
    /// A new .ics, .vcf or .csv file; or an empty or new directory, which gets a file for each calendar or
    /// address book.
    path: PathBuf,
    /// The calendar or address book [default: "default" for a file, all for a directory].
    #[arg(long, value_name = "NAME")]
    from: Option<String>,
    /// Export the deleted items and the versions that a legal hold keeps instead, each as a file.
    #[arg(long, conflicts_with = "from")]
    deleted: bool,
}

/// Files, each with its number of objects.
type Written = Vec<(PathBuf, usize)>;

pub(super) async fn run(
    target: &Target,
    kind: Kind,
    arguments: ExportArgs,
) -> Result<(), AdminError> {
    let (path, owner) = (
        &arguments.path,
        Owner::find(target, &arguments.address).await?,
    );
    let format = Kind::ALL
        .into_iter()
        .find(|it| has_extension(path, it.extensions()));
    let wrong = |why: &str| Err(at(path, &io::Error::other(why)));
    let written = match (format, arguments.from.as_deref()) {
        (Some(_), _) if arguments.deleted => return wrong("--deleted needs a directory"),
        (Some(format), _) if format != kind => {
            return wrong("calendars are written as .ics, and contacts as .vcf or .csv");
        }
        (Some(_), name) => {
            let collection = owner.existing(kind, name.unwrap_or(DEFAULT_NAME)).await?;
            vec![(path.clone(), one(&owner, kind, &collection, path).await?)]
        }
        (None, _) if arguments.deleted => deleted(&owner, kind, path).await?,
        (None, Some(name)) => {
            each(&owner, kind, &[owner.existing(kind, name).await?], path).await?
        }
        (None, None) => each(&owner, kind, &owner.collections(kind).await?, path).await?,
    };
    let items = written.iter().map(|it| it.1 as u64).sum();
    let sentence = format!(
        "{}: exported {} to {}",
        owner.address,
        kind.counted(items),
        path.display()
    );
    let files = Vec::from_iter(written.iter().map(|it| it.0.to_string_lossy()));
    output::done(
        target.json,
        &sentence,
        &json!({ "address": owner.address, "items": items, "files": files }),
    );
    Ok(())
}

async fn each(
    owner: &Owner,
    kind: Kind,
    collections: &[Collection],
    directory: &Path,
) -> Result<Written, AdminError> {
    make_empty(directory).map_err(|error| at(directory, &error))?;
    let path = |name: &str| directory.join(name).with_extension(kind.extensions()[0]);
    let mut written = Vec::new();
    for collection in collections {
        let file = path(&free_name(&collection.name, |name| path(name).exists()));
        let count = one(owner, kind, collection, &file).await?;
        written.push((file, count));
    }
    Ok(written)
}

async fn one(
    owner: &Owner,
    kind: Kind,
    collection: &Collection,
    file: &Path,
) -> Result<usize, AdminError> {
    let request = ReadObjectsRequest {
        collection: collection.id,
        with_data: true,
        ..ReadObjectsRequest::default()
    };
    let objects = owner.objects(request).await?;
    let data = match kind {
        Kind::Calendar => calendar(collection, parsed(&objects, Component::parse)?).into_bytes(),
        Kind::AddressBook if has_extension(file, &["csv"]) => {
            postino_contacts::write_csv(&parsed(&objects, Card::parse)?)
        }
        Kind::AddressBook => {
            String::from_iter(parsed(&objects, Card::parse)?.iter().map(Card::to_string))
                .into_bytes()
        }
    };
    write(file, &data).map_err(|error| at(file, &error))?;
    Ok(objects.len())
}

fn parsed<T, E: std::fmt::Display>(
    objects: &[CollectionObject],
    parse: fn(&[u8]) -> Result<T, E>,
) -> Result<Vec<T>, AdminError> {
    let one = |it: &CollectionObject| {
        parse(&it.data).map_err(|error| AdminError::Input(format!("{}: {error}", it.name)))
    };
    objects.iter().map(one).collect()
}

fn calendar(collection: &Collection, objects: Vec<Component>) -> String {
    let name = match display_name(collection) {
        "" => Some(collection.name.as_str()).filter(|it| *it != DEFAULT_NAME),
        name => Some(name),
    };
    let mut calendar = postino_calendar::join(objects, name);
    if let Some(properties) = collection
        .properties
        .as_ref()
        .filter(|it| !it.color.is_empty())
    {
        calendar.push(Property::from_text(
            "X-APPLE-CALENDAR-COLOR",
            &properties.color,
        ));
    }
    calendar.to_string()
}

async fn deleted(owner: &Owner, kind: Kind, directory: &Path) -> Result<Written, AdminError> {
    make_empty(directory).map_err(|error| at(directory, &error))?;
    let mut written = Vec::new();
    for kept in owner.deleted(kind, Deleted::AlsoHeld, 0).await? {
        let time = output::time(kept.deleted_ms).replace(':', "");
        let file = directory.join(format!("{time}-{}.{}", kept.key, kind.extensions()[0]));
        write(&file, &kept.object.unwrap_or_default().data).map_err(|error| at(&file, &error))?;
        written.push((file, 1));
    }
    Ok(written)
}

/// Creates a whole file or none, which only its owner can read. Replaces nothing.
fn write(path: &Path, data: &[u8]) -> io::Result<()> {
    let mut file = NamedTempFile::new_in(path.parent().unwrap_or(path))?;
    file.write_all(data)?;
    file.as_file().sync_all()?;
    file.persist_noclobber(path)?;
    Ok(())
}
