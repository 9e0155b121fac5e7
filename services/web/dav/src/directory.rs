//! The user's colleagues as an address book. It has no history, so clients sync it by ctag and ETags.

use postino_groupware::colleagues::{Colleague, Directory};
use postino_groupware::{Home, User};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{
    Collection, CollectionKind, CollectionObject, CollectionProperties, ReadObjectsRequest,
    ReadObjectsResponse,
};

use crate::failure::Result;
use crate::folder::{Folder, View};
use crate::resource::HomePath;
use crate::walk::blocking;

pub(crate) const NAME: &str = "directory";
const PAGE: usize = 5000;

pub(crate) async fn folder(path: &HomePath, home: &Home) -> Result<Folder> {
    Ok(Folder {
        home: home.clone(),
        collection: Collection {
            kind: CollectionKind::AddressBook.into(),
            name: NAME.to_owned(),
            properties: Some(CollectionProperties {
                display_name: "Directory".to_owned(),
                ..Default::default()
            }),
            version: Directory::of(home.user()).await?.version(),
            rights: Rights::READER.bits(),
            ..Default::default()
        },
        href: path.href_of(NAME),
        view: View::Directory,
        default_calendar: None,
        quota: None,
        max_object_size: crate::folder::MIN_SIZE_LIMIT,
    })
}

/// Answers as the store does, for named objects or for all.
pub(crate) async fn read(user: &User, request: ReadObjectsRequest) -> Result<ReadObjectsResponse> {
    let directory = Directory::of(user).await?;
    blocking(move || Ok(page(&directory, &request))).await
}

fn page(directory: &Directory, request: &ReadObjectsRequest) -> ReadObjectsResponse {
    let found: Vec<_> = match &request.select {
        Some(Select::Names(names)) => names
            .keys
            .iter()
            .filter_map(|it| directory.get(it))
            .collect(),
        _ => {
            let rest = directory
                .iter()
                .skip_while(|it| it.address().as_bytes() <= &request.after[..]);
            rest.take(PAGE).collect()
        }
    };
    let object = |it: &Colleague<'_>| CollectionObject {
        name: it.object_name(),
        etag: it.etag(),
        data: match request.with_data {
            true => it.card().to_string().into(),
            false => Default::default(),
        },
        ..Default::default()
    };
    ReadObjectsResponse {
        objects: found.iter().map(object).collect(),
        next: found
            .get(PAGE - 1)
            .map_or("", |it| it.address())
            .to_owned()
            .into(),
        ..Default::default()
    }
}
