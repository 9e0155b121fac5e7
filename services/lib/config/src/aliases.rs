//! Settings that have two names. Layers are merged under the name of the struct's field.

use std::collections::BTreeMap;

use toml::Value;

use crate::ConfigError;

/// Replaces aliases in assignments, and refuses a layer that uses both names of a setting.
#[derive(Default)]
pub(crate) struct Aliases {
    /// The field's name, by the path of its alias.
    fields: BTreeMap<Vec<String>, String>,
    /// The key as it was written, by layer and the field's path.
    written: BTreeMap<(usize, Vec<String>), String>,
}

impl Aliases {
    /// Adds a dotted key as an alias of `field` in the same section.
    pub(crate) fn add(&mut self, alias: &str, field: &str) {
        let path = alias.split('.').map(str::to_owned).collect();
        self.fields.insert(path, field.to_owned());
    }

    /// The path of the field that `path` names.
    pub(crate) fn field(&self, path: &[String]) -> Vec<String> {
        match (self.fields.get(path), path.split_last()) {
            (Some(field), Some((_, section))) => [section, std::slice::from_ref(field)].concat(),
            _ => path.to_vec(),
        }
    }

    /// Returns the path of the field. If `value` is an inline table, replaces the aliases in it.
    pub(crate) fn resolve(
        &mut self,
        layer: usize,
        origin: &str,
        path: &[String],
        value: &mut Value,
    ) -> Result<Vec<String>, ConfigError> {
        if let Value::Table(table) = value {
            for (key, mut inner) in std::mem::take(table) {
                let path = [path, &[key]].concat();
                let name = self.resolve(layer, origin, &path, &mut inner)?.pop();
                table.extend(name.map(|name| (name, inner)));
            }
        }
        let (field, key) = (self.field(path), path.join("."));
        match self.written.insert((layer, field.clone()), key.clone()) {
            Some(other) if other != key => Err(ConfigError::Value(format!(
                "{origin}: {other} and {key} are the same setting; set only one of them"
            ))),
            _ => Ok(field),
        }
    }
}
