//! `vCardProps`: the properties that JSContact lacks, as jCard (RFC 9555 section 2.15.1, RFC 7095 section 5).

use std::collections::HashSet;

use postino_calendar::{Parameter, Property, escape};
use serde_json::{Value, json};

use super::{Object, ids};
use crate::builder::LABEL;
use crate::{Error, group};

pub(super) const PROPERTY: &str = "vCardProps";

/// Tests whether a line belongs in the list. The label of a mapped property does not.
fn selector(lines: &[Property]) -> impl Fn(&Property) -> bool + use<> {
    let mapped = lines.iter().filter(|it| ids::is_mapped(it));
    let groups: HashSet<_> = mapped.filter_map(|it| it.group.clone()).collect();
    move |line| match line.name.as_str() {
        "BEGIN" | "END" | "VERSION" | "UID" => false,
        LABEL => line.group.as_ref().is_none_or(|it| !groups.contains(it)),
        _ => !ids::is_mapped(line) && !group::is_member(line),
    }
}

pub(super) fn list(lines: &[Property]) -> Vec<Value> {
    let is_unknown = selector(lines);
    lines
        .iter()
        .filter(|it| is_unknown(it))
        .map(to_json)
        .collect()
}

pub(super) fn replace(lines: &mut Vec<Property>, list: Option<&Value>) -> Result<(), Error> {
    let is_unknown = selector(lines);
    lines.retain(|it| !is_unknown(it));
    for item in list.and_then(Value::as_array).into_iter().flatten() {
        let line = from_json(item).ok_or_else(|| Error::Property(PROPERTY.to_owned()))?;
        if !matches!(line.name.as_str(), "BEGIN" | "END" | "VERSION" | "UID") {
            lines.push(line);
        }
    }
    Ok(())
}

fn to_json(line: &Property) -> Value {
    let mut parameters: Object = line
        .group
        .iter()
        .map(|it| ("group".to_owned(), json!(it)))
        .collect();
    for it in &line.parameters {
        for value in &it.values {
            match parameters
                .entry(it.name.to_ascii_lowercase())
                .or_insert(Value::Null)
            {
                Value::Array(values) => values.push(json!(value)),
                none @ Value::Null => *none = json!(value),
                one => *one = json!([one.take(), value]),
            }
        }
    }
    json!([
        line.name.to_ascii_lowercase(),
        parameters,
        "unknown",
        line.value
    ])
}

fn from_json(item: &Value) -> Option<Property> {
    let [name, parameters, kind, value] = &item.as_array()?[..] else {
        return None;
    };
    let value = match value {
        Value::String(text) if kind == "text" => escape(text),
        Value::String(raw) => raw.replace('\n', "\\n"),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        _ => return None,
    };
    let mut line = Property::new(&token(name.as_str()?)?.to_ascii_uppercase(), value);
    for (name, values) in parameters.as_object()? {
        for value in values
            .as_array()
            .map_or(std::slice::from_ref(values), Vec::as_slice)
        {
            match token(name)? {
                "group" => line.group = Some(token(value.as_str()?)?.to_owned()),
                name => line.parameters.push(Parameter::new(name, value.as_str()?)),
            }
        }
    }
    Some(line)
}

fn token(text: &str) -> Option<&str> {
    super::check::is_id(text).then_some(text)
}
