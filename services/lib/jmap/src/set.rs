//! The standard `/set` method (RFC 8620 section 5.3).

use std::collections::{BTreeMap, BTreeSet, HashSet};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::{Arguments, CreatedIds, MethodError, Object, SetError, limits};

/// The standard arguments. Ids may be `#creationId`: resolve them after the creates have run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Set {
    /// The state that the client expects.
    pub if_in_state: Option<String>,
    /// Objects by creation id.
    pub create: BTreeMap<String, Object>,
    /// Patches by id.
    pub update: BTreeMap<String, Object>,
    /// Ids, without duplicates.
    pub destroy: Vec<String>,
}

impl Set {
    /// Takes `ifInState`, `create`, `update` and `destroy`.
    pub fn take(arguments: &mut Arguments) -> Result<Self, MethodError> {
        let mut set = Self {
            if_in_state: arguments.optional("ifInState")?,
            create: arguments.or_default("create")?,
            update: arguments.or_default("update")?,
            destroy: arguments.or_default("destroy")?,
        };
        if set.create.len() + set.update.len() + set.destroy.len() > limits::OBJECTS_IN_SET {
            return Err(MethodError::too_large("more objects than maxObjectsInSet"));
        }
        let mut seen = HashSet::new();
        set.destroy.retain(|id| seen.insert(id.clone()));
        Ok(set)
    }

    /// `stateMismatch` unless `ifInState` is absent or equals `state`.
    pub fn check_state(&self, state: &str) -> Result<(), MethodError> {
        match &self.if_in_state {
            Some(expected) if expected != state => Err(MethodError::new("stateMismatch")),
            _ => Ok(()),
        }
    }
}

/// A property of an object in a `/set`; `None` if it is absent or null.
pub fn property<T: DeserializeOwned>(object: &Object, name: &str) -> Result<Option<T>, SetError> {
    serde_json::from_value(object.get(name).cloned().unwrap_or_default())
        .map_err(|error| SetError::invalid(name, error.to_string()))
}

/// Refuses all properties that are not in `known`.
pub fn check_properties(object: &Object, known: &[&str]) -> Result<(), SetError> {
    let mut checks = Checks::default();
    for name in object.keys().filter(|name| !known.contains(&name.as_str())) {
        checks.refuse(name, "This property cannot be set.");
    }
    checks.finish()
}

/// Collects the errors of one object, so that `invalidProperties` lists all the invalid properties
/// (RFC 8620 section 5.3). Of errors of different types, the first one stays.
#[derive(Debug, Default)]
pub struct Checks {
    first: Option<SetError>,
    properties: BTreeSet<String>,
    descriptions: BTreeSet<String>,
}

impl Checks {
    /// Different causes that a description gives.
    const DESCRIPTIONS: usize = 8;

    /// The value of a result. An error is kept for [`finish`](Self::finish).
    pub fn take<T>(&mut self, result: Result<T, SetError>) -> Option<T> {
        result.map_err(|error| self.add(error)).ok()
    }

    /// A property of the object; `None` if it is absent, null or invalid.
    pub fn property<T: DeserializeOwned>(&mut self, object: &Object, name: &str) -> Option<T> {
        self.take(property(object, name)).flatten()
    }

    /// The same for a property that must be present.
    pub fn required<T: DeserializeOwned>(&mut self, object: &Object, name: &str) -> Option<T> {
        if object.get(name).is_none_or(Value::is_null) {
            self.refuse(name, "This property is required.");
        }
        self.property(object, name)
    }

    /// Notes an invalid property.
    pub fn refuse(&mut self, property: &str, description: impl Into<String>) {
        self.add(SetError::invalid(property, description));
    }

    fn add(&mut self, error: SetError) {
        if error.kind == "invalidProperties" {
            let names = error.details.get("properties").and_then(Value::as_array);
            let names = names.into_iter().flatten().filter_map(Value::as_str);
            self.properties.extend(names.map(str::to_owned));
            if self.descriptions.len() < Self::DESCRIPTIONS {
                self.descriptions.extend(error.description.clone());
            }
        }
        self.first.get_or_insert(error);
    }

    /// Fails if there was any error.
    pub fn finish(self) -> Result<(), SetError> {
        match self.first {
            None => Ok(()),
            Some(first) if first.kind == "invalidProperties" && self.properties.len() > 1 => {
                let description = Vec::from_iter(self.descriptions).join(" ");
                let error = SetError::described(first.kind, description);
                Err(error.with("properties", Vec::from_iter(self.properties)))
            }
            Some(first) => Err(first),
        }
    }

    /// The same, and gives the value of a last result.
    pub fn finish_with<T>(mut self, result: Result<T, SetError>) -> Result<T, SetError> {
        if let Err(error) = &result {
            self.add(error.clone());
        }
        self.finish().and(result)
    }
}

/// The outcome for each object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SetResponse {
    /// The server-set properties, by creation id.
    pub created: BTreeMap<String, Value>,
    /// Null, or the properties that the server changed besides, by id.
    pub updated: BTreeMap<String, Value>,
    /// Ids.
    pub destroyed: Vec<String>,
    /// By creation id.
    pub not_created: BTreeMap<String, SetError>,
    /// By id.
    pub not_updated: BTreeMap<String, SetError>,
    /// By id.
    pub not_destroyed: BTreeMap<String, SetError>,
}

impl SetResponse {
    /// Records a create. The value has the server-set properties, among them `id`.
    pub fn create(
        &mut self,
        ids: &mut CreatedIds,
        creation_id: String,
        outcome: Result<Value, SetError>,
    ) {
        match outcome {
            Ok(object) => {
                ids.insert(&creation_id, object["id"].as_str().unwrap_or_default());
                self.created.insert(creation_id, object);
            }
            Err(error) => _ = self.not_created.insert(creation_id, error),
        }
    }

    /// Records an update. The value is null unless the server changed further properties.
    pub fn update(&mut self, id: String, outcome: Result<Value, SetError>) {
        match outcome {
            Ok(changed) => _ = self.updated.insert(id, changed),
            Err(error) => _ = self.not_updated.insert(id, error),
        }
    }

    /// Records a destroy.
    pub fn destroy(&mut self, id: String, outcome: Result<(), SetError>) {
        match outcome {
            Ok(()) => self.destroyed.push(id),
            Err(error) => _ = self.not_destroyed.insert(id, error),
        }
    }

    /// Whether no object was refused.
    pub fn is_success(&self) -> bool {
        self.not_created.is_empty() && self.not_updated.is_empty() && self.not_destroyed.is_empty()
    }

    /// The response, without `accountId`.
    pub fn finish(self, old_state: &str, new_state: &str) -> Value {
        fn or_null<T: Serialize>(map: BTreeMap<String, T>) -> Value {
            json!((!map.is_empty()).then_some(map))
        }
        json!({
            "oldState": old_state,
            "newState": new_state,
            "created": or_null(self.created),
            "updated": or_null(self.updated),
            "destroyed": (!self.destroyed.is_empty()).then_some(self.destroyed),
            "notCreated": or_null(self.not_created),
            "notUpdated": or_null(self.not_updated),
            "notDestroyed": or_null(self.not_destroyed),
        })
    }
}
