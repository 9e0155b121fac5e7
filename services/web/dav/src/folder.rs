//! A calendar, an address book or the scheduling inbox, at one of its URLs.

use postino_calendar::Zone;
use postino_dav::SyncToken;
use postino_dav::href::encode;
use postino_dav::xml::{CALDAV, CARDDAV};
use postino_groupware::{Home, Preferences, User};
use postino_proto::collections::{DEFAULT_ADDRESS_BOOK, DEFAULT_CALENDAR, INBOX, MAX_NAME};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{
    Collection, CollectionKind, CollectionObject, CollectionProperties, ListCollectionsResponse,
    ObjectKeys, ReadObjectsRequest, ReadObjectsResponse,
};

use crate::directory;
use crate::failure::{Failure, Result};
use crate::resource::HomePath;

/// Starts `shared~OWNER~NAME`. It sorts after "default", since Contacts on macOS uses only the first
/// address book.
const MOUNT: &str = "shared~";
/// The size of an object that every store takes, also one that names no limit.
pub(crate) const MIN_SIZE_LIMIT: u64 = 1 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum View {
    /// In its owner's home.
    Direct,
    /// In the home of a user with whom it is shared.
    Mounted,
    /// The colleagues, who are not stored as objects.
    Directory,
}

/// Bytes of the whole account.
#[derive(Clone, Copy)]
pub(crate) struct Quota {
    pub(crate) used: u64,
    pub(crate) available: Option<u64>,
}

impl Quota {
    pub(crate) fn of(home: &Home, listing: &ListCollectionsResponse) -> Option<Self> {
        home.is_own().then(|| Self {
            used: listing.used,
            available: (listing.quota > 0).then(|| listing.quota.saturating_sub(listing.used)),
        })
    }
}

#[derive(Clone)]
pub(crate) struct Folder {
    pub(crate) home: Home,
    pub(crate) collection: Collection,
    pub(crate) href: String,
    pub(crate) view: View,
    pub(crate) quota: Option<Quota>,
    /// Bytes.
    pub(crate) max_object_size: u64,
    /// In the inbox, the name of the calendar that the user has chosen for invitations.
    pub(crate) default_calendar: Option<String>,
}

impl Folder {
    /// The collections of a listing that belong into this kind of home.
    pub(crate) fn all(
        path: &HomePath,
        home: &Home,
        listing: &ListCollectionsResponse,
    ) -> impl Iterator<Item = Self> {
        let belongs =
            |it: &&Collection| (it.kind() != CollectionKind::AddressBook) == path.has_calendars();
        listing
            .collections
            .iter()
            .filter(belongs)
            .map(|collection| Self {
                home: home.clone(),
                collection: collection.clone(),
                href: path.href_of(&collection.name),
                view: View::Direct,
                quota: Quota::of(home, listing),
                max_object_size: listing.max_object_size.max(MIN_SIZE_LIMIT),
                default_calendar: match collection.id {
                    INBOX => Preferences::of(listing)
                        .default_calendar(listing)
                        .map(|it| it.name.clone()),
                    _ => None,
                },
            })
    }

    /// The same collection in a delegate's home.
    pub(crate) fn mounted(mut self, path: &HomePath) -> Self {
        self.href = path.href_of(&format!(
            "{MOUNT}{}~{}",
            self.home.address(),
            self.collection.name
        ));
        self.view = View::Mounted;
        self
    }

    /// Whether the user has a colour and an order of their own for it, and can leave it.
    pub(crate) fn is_subscription(&self) -> bool {
        self.view == View::Mounted && !self.has_cards()
    }

    /// With the user's own colour and order; `None` if the user has left it.
    pub(crate) fn personal(mut self, preferences: &Preferences) -> Option<Self> {
        let subscription = preferences.subscription(&self.home, self.collection.id);
        subscription.apply(&mut self.collection);
        (!subscription.has_left).then_some(self)
    }

    /// Takes one store call.
    pub(crate) async fn find(user: &User, path: &HomePath, segment: &str) -> Result<Self> {
        let home = user.home_at(&path.address).await?;
        if home.is_own() && !path.has_calendars() && segment == directory::NAME {
            return directory::folder(path, &home).await;
        }
        let (home, name, view) = match mount(segment).filter(|_| home.is_own()) {
            Some((owner, name)) => (user.home_at(owner).await?, name, View::Mounted),
            None => (home, segment, View::Direct),
        };
        let listing = home.collections().await?;
        let found = Self::all(path, &home, &listing).find(|it| it.collection.name == name);
        Ok(Self {
            href: path.href_of(segment),
            view,
            ..found.ok_or_else(Failure::not_found)?
        })
    }

    pub(crate) fn href_of(&self, object: &str) -> String {
        format!("{}{}", self.href, encode(object))
    }

    pub(crate) fn has_cards(&self) -> bool {
        self.collection.kind() == CollectionKind::AddressBook
    }

    pub(crate) fn namespace(&self) -> &'static str {
        if self.has_cards() { CARDDAV } else { CALDAV }
    }

    pub(crate) fn content_type(&self) -> &'static str {
        match self.has_cards() {
            true => "text/vcard; charset=utf-8",
            false => "text/calendar; charset=utf-8",
        }
    }

    pub(crate) fn properties(&self) -> &CollectionProperties {
        static EMPTY: std::sync::LazyLock<CollectionProperties> =
            std::sync::LazyLock::new(Default::default);
        self.collection.properties.as_ref().unwrap_or(&EMPTY)
    }

    pub(crate) fn display_name(&self) -> String {
        let name = match (self.properties().display_name.as_str(), self.collection.id) {
            ("", DEFAULT_CALENDAR) => "Calendar",
            ("", DEFAULT_ADDRESS_BOOK) => "Contacts",
            ("", INBOX) => "Inbox",
            ("", _) => &self.collection.name,
            (name, _) => name,
        };
        match self.view {
            View::Mounted => format!("{name} ({})", self.home.address()),
            View::Direct | View::Directory => name.to_owned(),
        }
    }

    /// The zone of floating times.
    pub(crate) fn zone(&self) -> Zone {
        postino_groupware::floating_zone(&self.collection).unwrap_or(Zone::UTC)
    }

    /// Clients recolour, reorder and remove the collections of their home as if all were the user's own.
    /// That must not reach the owner of a mounted one.
    pub(crate) fn rights(&self) -> Rights {
        let rights = Rights::from_bits(self.collection.rights);
        match (self.view, self.collection.kind()) {
            (View::Mounted, _) => rights & Rights::WRITER,
            (_, CollectionKind::Inbox) => rights - (Rights::INSERT | Rights::WRITE),
            _ => rights,
        }
    }

    pub(crate) fn require_stored(&self) -> Result<()> {
        match self.view {
            View::Directory => Err(Failure::forbidden("The directory is read-only.")),
            View::Direct | View::Mounted => Ok(()),
        }
    }

    /// Also serves as the ctag and the ETag.
    pub(crate) fn token(&self) -> SyncToken {
        SyncToken::new(
            self.home.account().account,
            self.collection.id,
            self.collection.version,
        )
    }

    #[postino_boxed::boxed]
    pub(crate) async fn read(
        &self,
        mut request: ReadObjectsRequest,
    ) -> Result<ReadObjectsResponse> {
        if self.view == View::Directory {
            return directory::read(self.home.user(), request).await;
        }
        request.collection = self.collection.id;
        // A delegate's ETag and size depend on the object's alarms and access class.
        request.with_data |= !self.home.is_own() && !self.has_cards();
        Ok(self.home.read(request).await?)
    }

    /// An object with its data.
    pub(crate) async fn object(&self, name: &str) -> Result<CollectionObject> {
        let request = ReadObjectsRequest {
            select: Some(by_names(&[name.to_owned()])),
            with_data: true,
            ..Default::default()
        };
        self.read(request)
            .await?
            .objects
            .pop()
            .ok_or_else(Failure::not_found)
    }
}

pub(crate) fn by_names(names: &[String]) -> Select {
    let keys = names
        .iter()
        .filter(|it| it.len() <= MAX_NAME)
        .cloned()
        .collect();
    Select::Names(ObjectKeys { keys })
}

/// The owner and the name in a mounted collection's segment. A domain has no tilde.
fn mount(segment: &str) -> Option<(&str, &str)> {
    let rest = segment.strip_prefix(MOUNT)?;
    let at = rest.find('@')?;
    let (owner, name) = rest.split_at(at + rest[at..].find('~')?);
    Some((owner, &name[1..]))
}
