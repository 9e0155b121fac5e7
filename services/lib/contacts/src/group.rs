//! Groups: `KIND` and `MEMBER` of vCard 4, and Apple's form of them in vCard 3.

use postino_calendar::Property;

use crate::Card;

pub(crate) const APPLE_KIND: &str = "X-ADDRESSBOOKSERVER-KIND";
pub(crate) const APPLE_MEMBER: &str = "X-ADDRESSBOOKSERVER-MEMBER";
const URN: &str = "urn:uuid:";
/// Holds a member's UID if it cannot be inferred from the URI.
const EXACT: &str = "X-UID";

/// A UID without `urn:uuid:`. Clients name members with that prefix, whether or not the UID has it.
pub fn bare_uid(uid: &str) -> &str {
    uid.trim_start_matches(URN)
}

pub(crate) fn is_member(property: &Property) -> bool {
    property.is("MEMBER") || property.is(APPLE_MEMBER)
}

/// A client that writes a group's UID without the prefix does the same for the members' UIDs.
pub(crate) fn member_uid(property: &Property, group_uid: &str) -> String {
    match property.parameter(EXACT) {
        Some(uid) => uid.to_owned(),
        None if group_uid.starts_with(URN) => property.text(),
        None => bare_uid(&property.text()).to_owned(),
    }
}

/// The `MEMBER` property for a UID.
pub(crate) fn member(uid: &str, group_uid: &str) -> Property {
    let prefix = if uid.contains(':') { "" } else { URN };
    let property = Property::from_text("MEMBER", &format!("{prefix}{uid}"));
    match member_uid(&property, group_uid) == uid {
        true => property,
        false => property.with(EXACT, uid),
    }
}

impl Card {
    /// In lower case: `individual`, `group`, `org`, `location` or another.
    pub fn kind(&self) -> String {
        let kind = self.texts("KIND").chain(self.texts(APPLE_KIND)).next();
        kind.map_or_else(|| "individual".to_owned(), |it| it.to_lowercase())
    }

    /// Whether the card is a group of contacts.
    pub fn is_group(&self) -> bool {
        self.kind() == "group"
    }

    /// The UIDs of a group's members, or URIs such as `mailto:`. Compare them by [`bare_uid`].
    pub fn members(&self) -> Vec<String> {
        let members = self.component.properties.iter().filter(|it| is_member(it));
        members.map(|it| member_uid(it, self.uid())).collect()
    }
}
