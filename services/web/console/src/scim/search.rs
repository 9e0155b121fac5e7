//! Lists and searches (RFC 7644 section 3.4), and the choice of returned attributes.

use std::collections::HashSet;

use axum::Extension;
use postino_proto::console::v1::FindResourcesRequest;
use postino_proto::console::v1::find_resources_request::Key;
use serde_json::Value;

use super::document;
use super::filter::{self, Condition, values};
use super::http::{Body, Call, Error, Object, Reply, list_response, member};
use super::schema::{KINDS, Kind};

/// The most resources of one page.
pub(super) const MAX_RESULTS: u32 = 200;

pub(super) async fn list(call: Call, Extension(kind): Extension<&'static Kind>) -> Reply {
    run(&call, &[kind], &call.query).await
}

/// Without a type, it lists users and then groups.
pub(super) async fn search(
    call: Call,
    kind: Option<Extension<&'static Kind>>,
    Body(body): Body,
) -> Reply {
    match kind {
        Some(Extension(kind)) => run(&call, &[kind], &body).await,
        None => run(&call, &KINDS, &body).await,
    }
}

/// A negative number counts as 0 (RFC 7644 section 3.4.2.4).
fn number(query: &Object, name: &str) -> Result<Option<u64>, Error> {
    let number = match member(query, name) {
        Value::Null => return Ok(None),
        Value::String(text) => text.parse().ok(),
        other => other.as_i64(),
    };
    let number = number
        .ok_or_else(|| Error::invalid("invalidValue", format!("{name} must be an integer.")))?;
    Ok(Some(number.max(0).unsigned_abs()))
}

/// The key by which the store finds the matches of a condition.
fn key(kind: &Kind, condition: &Condition<'_>) -> Option<Key> {
    let (is, value) = (
        |name| condition.path.name.eq_ignore_ascii_case(name),
        condition.value.as_str()?,
    );
    if is("id") {
        Some(Key::Id(value.parse().unwrap_or(0)))
    } else if is("externalId") {
        Some(Key::ExternalId(value.to_owned()))
    } else {
        is(kind.key).then(|| Key::Address(document::address_of(kind, value)))
    }
}

/// The key for `emails[type eq "work"].value eq "…"` and `emails[value eq "…"]`. It finds the user who receives
/// that address's mail.
fn email_key(kind: &Kind, condition: &Condition<'_>) -> Option<Key> {
    let Condition { path, value } = condition;
    if kind.is_group() || !path.name.eq_ignore_ascii_case("emails") {
        return None;
    }
    let is_value = |name: &str| name.eq_ignore_ascii_case("value");
    let address = match value.as_str() {
        Some(text) if path.part.is_empty() || is_value(path.part) => text,
        _ => path
            .filter
            .iter()
            .find(|it| is_value(it.path.name))?
            .value
            .as_str()?,
    };
    Some(Key::Email(address.to_owned()))
}

/// The key of a filter, and the conditions that are left to check.
fn plan<'a>(kind: &'a Kind, text: &'a Value) -> Option<(Option<Key>, Vec<Condition<'a>>)> {
    if text.is_null() {
        return Some((None, Vec::new()));
    }
    let mut conditions = filter::parse(kind, text.as_str()?)?;
    let keyed = conditions
        .iter()
        .enumerate()
        .find_map(|(place, it)| Some((place, key(kind, it)?)));
    let Some((place, key)) = keyed else {
        let key = conditions.iter().find_map(|it| email_key(kind, it))?;
        return Some((Some(key), conditions));
    };
    // Different names of groups can have the same address.
    if !kind.is_group() {
        conditions.remove(place);
    }
    Some((Some(key), conditions))
}

async fn run(call: &Call, kinds: &[&Kind], query: &Object) -> Reply {
    let start = number(query, "startIndex")?.unwrap_or(1).max(1);
    let count = number(query, "count")?.and_then(|count| u32::try_from(count).ok());
    let mut count = count.unwrap_or(MAX_RESULTS).min(MAX_RESULTS);
    let plans = kinds
        .iter()
        .filter_map(|kind| Some((kind, plan(kind, member(query, "filter"))?)));
    let plans: Vec<_> = plans.collect();
    if plans.is_empty() {
        let detail = "A filter needs an eq condition on id, externalId, userName, emails.value or a group's displayName. \
            Only eq and and are supported.";
        return Err(Error::invalid("invalidFilter", detail));
    }
    let (mut resources, mut total) = (Vec::new(), 0);
    for (kind, (key, conditions)) in plans {
        let (shown, skip) = (
            Projection::new(kind, query),
            (start - 1).saturating_sub(total),
        );
        let is_filtered = key.is_some();
        let on_members = |it: &Condition<'_>| it.path.name.eq_ignore_ascii_case("members");
        let request = FindResourcesRequest {
            kind: kind.stored.into(),
            key,
            skip: if is_filtered { 0 } else { skip },
            count: if is_filtered { MAX_RESULTS } else { count },
            with_members: shown.has_members() || conditions.iter().any(on_members),
        };
        let page = call.store.find_resources(request).await?;
        let found = page
            .resources
            .into_iter()
            .map(|it| document::render(kind, &call.base, it));
        let mut found: Vec<_> = found
            .filter(|it| filter::matches(&conditions, it))
            .collect();
        let all = if is_filtered {
            found.len() as u64
        } else {
            page.total
        };
        if is_filtered {
            found.drain(..skip.min(all) as usize);
            found.truncate(count as usize);
        }
        // The next type starts only after the last resource of this one.
        count = count.saturating_sub(u32::try_from(all.saturating_sub(skip)).unwrap_or(u32::MAX));
        if skip + (found.len() as u64) < all {
            count = 0;
        }
        total += all;
        resources.extend(found.into_iter().map(|it| shown.apply(it)));
    }
    Ok(list_response(&resources, start, total))
}

/// `attributes` and `excludedAttributes`, as paths in lower case (RFC 7644 section 3.9).
pub(super) struct Projection {
    only: HashSet<String>,
    /// The attributes of which `only` has all or a part.
    parents: HashSet<String>,
    excluded: HashSet<String>,
}

impl Projection {
    pub(super) fn new(kind: &Kind, query: &Object) -> Self {
        let paths = |name| {
            let lists = values(member(query, name)).iter().filter_map(Value::as_str);
            let paths = lists.flat_map(|list| list.split(','));
            paths
                .map(|path| kind.relative(path.trim()).to_ascii_lowercase())
                .collect::<HashSet<_>>()
        };
        let only = paths("attributes");
        Self {
            parents: only
                .iter()
                .filter_map(|path| path.split('.').next())
                .map(str::to_owned)
                .collect(),
            only,
            excluded: paths("excludedAttributes"),
        }
    }

    fn has(&self, name: &str) -> bool {
        (self.only.is_empty() || self.parents.contains(name)) && !self.excluded.contains(name)
    }

    fn has_part(&self, name: &str, part: &str) -> bool {
        let path = format!("{name}.{part}").to_ascii_lowercase();
        let is_wanted =
            self.only.is_empty() || self.only.contains(name) || self.only.contains(&path);
        is_wanted && !self.excluded.contains(&path)
    }

    pub(super) fn has_members(&self) -> bool {
        self.has("members")
    }

    /// Also drops unassigned attributes.
    pub(super) fn apply(&self, mut document: Value) -> Value {
        let keep = |name: &String, value: &mut Value| {
            let name = name.to_ascii_lowercase();
            let is_kept =
                name == "id" || name == "schemas" || (self.has(&name) && !value.is_null());
            let items = match value {
                Value::Array(items) => items.as_mut_slice(),
                one => std::slice::from_mut(one),
            };
            for item in items.iter_mut().filter_map(Value::as_object_mut) {
                item.retain(|part, _| self.has_part(&name, part));
            }
            is_kept
        };
        if let Some(object) = document.as_object_mut() {
            object.retain(keep);
        }
        document
    }
}
