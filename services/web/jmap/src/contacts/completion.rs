//! Extensions for web mail: `Address/complete` and `Colleague/query`.

use std::collections::HashSet;
use std::sync::Arc;

use postino_contacts::{Search, fold};
use postino_groupware::colleagues::{Colleague, Directory};
use postino_jmap::{Arguments, limits};
use serde::Serialize;
use serde_json::json;

use super::Books;
use super::entry::{Entry, Fields};
use super::index::{self, Index};
use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed};

const MAX_SUGGESTIONS: usize = 50;

#[derive(Serialize)]
struct Suggestion<'a> {
    kind: &'static str,
    name: Option<&'a str>,
    /// Empty for a group of contacts.
    email: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    members: Vec<Suggestion<'a>>,
}

impl<'a> Suggestion<'a> {
    fn new(kind: &'static str, name: &'a str, email: &'a str) -> Self {
        let name = Some(name).filter(|it| !it.is_empty() && *it != email);
        Self {
            kind,
            name,
            email,
            members: Vec::new(),
        }
    }

    fn colleague(colleague: Colleague<'a>) -> Self {
        let kind = match (colleague.is_room(), colleague.is_group()) {
            (true, _) => "room",
            (_, true) => "list",
            _ => "colleague",
        };
        Self::new(kind, colleague.name(), colleague.address())
    }

    /// `None` if no member has an address.
    fn group(group: &'a Entry, indexes: &'a [Arc<Index>]) -> Option<Self> {
        let cards = index::entries(indexes).filter(|it| group.has_member(&it.uid));
        let cards = cards.filter_map(|it| Some((it.name.as_str(), it.emails.first()?.as_str())));
        let others = group
            .members
            .iter()
            .filter_map(|it| Some(("", it.strip_prefix("mailto:")?)));
        let members: Vec<_> = cards
            .chain(others)
            .map(|(name, email)| Self::new("contact", name, email))
            .collect();
        (!members.is_empty()).then(|| Self {
            members,
            ..Self::new("group", &group.name, "")
        })
    }
}

/// Contacts and their groups from own and shared books, then colleagues.
pub(crate) async fn complete(call: &Call, mut arguments: Arguments) -> Outcome {
    let search = Search::new(&arguments.required::<String>("text")?);
    let limit = arguments
        .optional::<usize>("limit")?
        .unwrap_or(10)
        .min(MAX_SUGGESTIONS);
    arguments.finish()?;
    let user = call.user();
    let (books, shared, directory) =
        tokio::join!(Books::of(call), user.shared(), Directory::of(&user));
    let books = books?;
    let mut indexes = call.server.cards.of(&books.home, &books.list).await?;
    // An unavailable shard of another account, or of the directory, only shortens the list.
    for it in shared {
        indexes.extend(
            call.server
                .cards
                .of(&it.home, &it.listing.collections)
                .await
                .unwrap_or_default(),
        );
    }
    blocking(move || {
        let colleagues = directory
            .iter()
            .flat_map(|it| it.search(&search))
            .take(limit);
        let colleagues: Vec<_> = colleagues.map(Suggestion::colleague).collect();
        let mut list = contacts(&indexes, &search, limit);
        // Many contacts must not hide all colleagues.
        let rest = list.split_off(list.len().min(limit - colleagues.len().min(limit / 2)));
        list.extend(colleagues.into_iter().chain(rest));
        let mut seen = HashSet::new();
        list.retain(|it| it.email.is_empty() || seen.insert(it.email.to_lowercase()));
        list.truncate(limit);
        json!({"list": list})
    })
    .await
}

fn contacts<'a>(indexes: &'a [Arc<Index>], search: &Search, limit: usize) -> Vec<Suggestion<'a>> {
    let reachable =
        index::entries(indexes).filter(|it| !it.emails.is_empty() || !it.members.is_empty());
    let mut found: Vec<_> = reachable
        .filter(|it| search.starts_words_of(it.text(&Fields::NAMES_AND_EMAILS)))
        .collect();
    found.sort_by_key(|it| it.text(&Fields::NAME));
    let mut list = Vec::new();
    for entry in found.into_iter().take(limit) {
        if !entry.members.is_empty() {
            list.extend(Suggestion::group(entry, indexes));
        }
        let matches = |email: &&String| {
            search.starts_words_of(&(entry.text(&Fields::NAMES).to_owned() + &fold(email)))
        };
        list.extend(
            entry
                .emails
                .iter()
                .filter(matches)
                .map(|it| Suggestion::new("contact", &entry.name, it)),
        );
    }
    list
}

/// A page of the user's domain, by name.
pub(crate) async fn colleagues(call: &Call, mut arguments: Arguments) -> Outcome {
    let search = Search::new(&arguments.or_default::<String>("text")?);
    let kind: Option<String> = arguments.optional("kind")?;
    let position: usize = arguments.or_default("position")?;
    let limit = arguments
        .optional("limit")?
        .unwrap_or(usize::MAX)
        .min(limits::OBJECTS_IN_GET);
    arguments.finish()?;
    let directory = Directory::of(&call.user()).await.map_err(failed)?;
    blocking(move || {
        let found = directory.search(&search).map(Suggestion::colleague);
        let mut found = found.filter(|it| kind.as_ref().is_none_or(|kind| kind == it.kind));
        let before = found.by_ref().take(position).count();
        let list: Vec<_> = found.by_ref().take(limit).collect();
        let total = before + list.len() + found.count();
        json!({"list": list, "total": total})
    })
    .await
}
