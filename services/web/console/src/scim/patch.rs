//! PATCH (RFC 7644 section 3.5.2). Members are collected as changes, so a large group is never read.

use serde_json::{Value, json};

use super::document::Members;
use super::filter::{self, Path, matches, values};
use super::http::{Error, Object, member};
use super::schema::{self, Attribute, Kind, Shape, normal};

/// The most values of one attribute, except for members.
const MAX_VALUES: usize = 200;
/// The most changes in one request, except for those of members.
const MAX_CHANGES: usize = 200;
/// Standard attributes that are not stored. Providers map some of them by default.
const IGNORED: [&str; 7] = [
    "entitlements",
    "groups",
    "ims",
    "photos",
    "profileUrl",
    "roles",
    "x509Certificates",
];

#[derive(Clone, Copy, PartialEq)]
enum Op {
    Add,
    Replace,
    Remove,
}

/// Applies a request to a document. Removed attributes become null.
pub(super) fn apply(kind: &Kind, request: &Object, document: &mut Value) -> Result<Members, Error> {
    let syntax = |detail| Error::invalid("invalidSyntax", detail);
    let operations = member(request, "Operations").as_array();
    let mut patch = Patch {
        kind,
        document,
        members: Members::default(),
        changes: 0,
    };
    for operation in operations.ok_or_else(|| syntax("Operations must be a list."))? {
        let operation = operation
            .as_object()
            .ok_or_else(|| syntax("An operation must be an object."))?;
        // Entra ID capitalises these.
        let op = match member(operation, "op")
            .as_str()
            .map(str::to_ascii_lowercase)
            .as_deref()
        {
            Some("add") => Op::Add,
            Some("replace") => Op::Replace,
            Some("remove") => Op::Remove,
            _ => return Err(syntax("op must be add, replace or remove.")),
        };
        if op != Op::Remove
            && !operation
                .keys()
                .any(|name| name.eq_ignore_ascii_case("value"))
        {
            return Err(Error::invalid(
                "invalidValue",
                "add and replace need a value.",
            ));
        }
        match (
            member(operation, "path").as_str(),
            member(operation, "value"),
        ) {
            (Some(path), value) => patch.change(op, path, value)?,
            (None, Value::Object(object)) if op != Op::Remove => {
                // Okta repeats the id here.
                for (path, value) in object.iter().filter(|(path, _)| !is_read_only(path)) {
                    patch.change(op, path, value)?;
                }
            }
            (None, _) => return Err(Error::invalid("noTarget", "This operation needs a path.")),
        }
    }
    Ok(patch.members)
}

fn is_read_only(name: &str) -> bool {
    ["id", "meta", "schemas"]
        .iter()
        .any(|own| own.eq_ignore_ascii_case(name))
}

fn invalid_path() -> Error {
    Error::invalid(
        "invalidPath",
        "A path is not valid, or names an unknown attribute.",
    )
}

struct Patch<'a> {
    kind: &'a Kind,
    document: &'a mut Value,
    members: Members,
    changes: usize,
}

impl Patch<'_> {
    fn change(&mut self, op: Op, path: &str, value: &Value) -> Result<(), Error> {
        // Schema extensions are not stored.
        if self.kind.relative(path).starts_with("urn:") {
            return Ok(());
        }
        let path = filter::parse_path(self.kind, path).ok_or_else(invalid_path)?;
        if IGNORED
            .iter()
            .any(|name| name.eq_ignore_ascii_case(path.name))
        {
            return Ok(());
        }
        if is_read_only(path.name)
            || (op == Op::Remove && path.name.eq_ignore_ascii_case(self.kind.key))
        {
            return Err(Error::invalid(
                "mutability",
                format!("{} cannot be changed in this way.", path.name),
            ));
        }
        let attribute = schema::find(self.kind.attributes, path.name).ok_or_else(invalid_path)?;
        self.changes += usize::from(attribute.0 != "members");
        if self.changes > MAX_CHANGES {
            let detail =
                format!("A request makes at most {MAX_CHANGES} changes, besides those of members.");
            return Err(Error::invalid("invalidValue", detail));
        }
        let slot = &mut self.document[attribute.0];
        match attribute {
            ("members", _) => self.change_members(op, &path, value),
            (name, Shape::List(parts)) => change_list(slot, op, (name, parts), &path, value),
            _ if path.filter.is_empty() => set(slot, op, attribute, path.part, value),
            _ => Err(invalid_path()),
        }
    }

    fn change_members(&mut self, op: Op, path: &Path<'_>, value: &Value) -> Result<(), Error> {
        match (op, &path.filter[..], path.part) {
            (Op::Add, [], "") => self.members.add(value),
            (Op::Replace, [], "") => self.members.replace(value),
            (Op::Remove, [], "") if value.is_null() => self.members.replace(value),
            // Entra ID lists the members in the value.
            (Op::Remove, [], "") => self.members.remove(value),
            (Op::Remove, [only], "") if only.path.name.eq_ignore_ascii_case("value") => {
                self.members.remove(&json!({ "value": only.value }))
            }
            _ => Err(invalid_path()),
        }
    }
}

/// Changes a single value, or its sub-attribute `part`.
fn set(
    slot: &mut Value,
    op: Op,
    attribute: Attribute,
    part: &str,
    value: &Value,
) -> Result<(), Error> {
    match (attribute.1, part, value) {
        (_, "", _) if op == Op::Remove => *slot = Value::Null,
        // Sub-attributes that are not named stay.
        (Shape::Complex(parts), "", Value::Object(object)) => {
            for (name, value) in object {
                if let Some(part) = schema::find(parts, name) {
                    slot[part.0] = normal(part, value)?;
                }
            }
        }
        (_, "", _) => *slot = normal(attribute, value)?,
        (Shape::Complex(parts), _, _) => {
            let part = schema::find(parts, part).ok_or_else(invalid_path)?;
            set(&mut slot[part.0], op, part, "", value)?;
        }
        _ => return Err(invalid_path()),
    }
    Ok(())
}

fn change_list(
    slot: &mut Value,
    op: Op,
    (name, parts): (&'static str, &'static [Attribute]),
    path: &Path<'_>,
    value: &Value,
) -> Result<(), Error> {
    let one = (name, Shape::Complex(parts));
    let size = value.to_string().len().max(slot.to_string().len());
    let mut items = slot.as_array_mut().map(std::mem::take).unwrap_or_default();
    if items.len().max(values(value).len()) > MAX_VALUES || size > super::document::MAX_BYTES {
        return Err(Error::invalid(
            "invalidValue",
            format!("{name} is too large, or has more than {MAX_VALUES} values."),
        ));
    }
    if path.filter.is_empty() && path.part.is_empty() {
        let given = normal((name, Shape::List(parts)), value)?;
        let given = values(&given);
        let is_removed = |item: &Value| given.iter().any(|it| it["value"] == item["value"]);
        match op {
            Op::Add => items.retain(|item| !given.contains(item)),
            Op::Remove if !value.is_null() => items.retain(|item| !is_removed(item)),
            Op::Remove | Op::Replace => items.clear(),
        }
        if op != Op::Remove {
            if given.iter().any(|it| it["primary"] == true) {
                items
                    .iter_mut()
                    .for_each(|item| item["primary"] = false.into());
            }
            items.extend_from_slice(given);
        }
    } else {
        // Entra ID adds a value by a path such as emails[type eq "work"].value.
        if op != Op::Remove && !items.iter().any(|item| matches(&path.filter, item)) {
            let mut item = Value::Null;
            for condition in &path.filter {
                set(&mut item, op, one, condition.path.name, &condition.value)?;
            }
            items.push(item);
        }
        for item in items.iter_mut().filter(|item| matches(&path.filter, item)) {
            set(item, op, one, path.part, value)?;
        }
        items.retain(|item| !item.is_null());
    }
    *slot = items.into();
    Ok(())
}
