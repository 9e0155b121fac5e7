//! The Request object (RFC 8620 section 3.3).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Object, RequestError, capability, limits};

/// A method call or a response: name, arguments and call id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invocation(pub String, pub Object, pub String);

/// The ids of the objects that a request has created, by creation id.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatedIds(BTreeMap<String, String>);

impl CreatedIds {
    /// Records a created object.
    pub fn insert(&mut self, creation_id: &str, id: &str) {
        self.0.insert(creation_id.to_owned(), id.to_owned());
    }

    /// The id for `#creationId`. Any other text, and an unknown creation id, is returned unchanged.
    pub fn resolve<'a>(&'a self, id: &'a str) -> &'a str {
        let created = id.strip_prefix('#').and_then(|name| self.0.get(name));
        created.map_or(id, String::as_str)
    }
}

/// A request that is within the limits.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Request {
    /// The capabilities that the client uses; the server has each.
    pub using: Vec<String>,
    /// The calls, in order.
    pub method_calls: Vec<Invocation>,
    /// Set if the client wants them back in the response.
    pub created_ids: Option<CreatedIds>,
}

impl Request {
    /// Parses the body of an API request.
    pub fn parse(body: &[u8]) -> Result<Self, RequestError> {
        check_shape(body)?;
        let request: Self = serde_json::from_slice(body).map_err(|error| {
            // A type error is found before a later syntax error.
            match serde_json::from_slice::<serde::de::IgnoredAny>(body) {
                Ok(_) if error.is_data() => RequestError::NotRequest(error.to_string()),
                _ => RequestError::NotJson(error.to_string()),
            }
        })?;
        let is_unknown = |name: &&String| {
            !capability::ALL.contains(&name.as_str())
                && !capability::SHARING.contains(&name.as_str())
                && !capability::COLLECTIONS.contains(&name.as_str())
                && *name != capability::VAPID
        };
        if let Some(name) = request.using.iter().find(is_unknown) {
            return Err(RequestError::UnknownCapability(name.clone()));
        }
        if request.method_calls.len() > limits::CALLS {
            return Err(RequestError::Limit("maxCallsInRequest"));
        }
        Ok(request)
    }
}

/// Checks size, depth and the number of values before any memory is allocated.
fn check_shape(body: &[u8]) -> Result<(), RequestError> {
    if body.len() > limits::REQUEST_SIZE {
        return Err(RequestError::Limit("maxSizeRequest"));
    }
    let (mut depth, mut values, mut in_string) = (0_usize, 0_usize, false);
    let mut bytes = body.iter();
    while let Some(byte) = bytes.next() {
        match (in_string, byte) {
            (_, b'"') => in_string = !in_string,
            (true, b'\\') => _ = bytes.next(),
            (false, b'[' | b'{') => (depth, values) = (depth + 1, values + 1),
            (false, b']' | b'}') => depth = depth.saturating_sub(1),
            (false, b',') => values += 1,
            _ => {}
        }
        if depth > limits::DEPTH {
            return Err(RequestError::Limit("maxDepthRequest"));
        }
        if values > limits::VALUES {
            return Err(RequestError::Limit("maxValuesInRequest"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(body: &str) -> &'static str {
        match Request::parse(body.as_bytes()).expect_err("a refusal") {
            RequestError::Limit(name) => name,
            other => other.problem_type().rsplit(':').next().expect("a name"),
        }
    }

    fn calls(calls: &str) -> String {
        format!(r#"{{"using":[],"methodCalls":[{calls}]}}"#)
    }

    #[test]
    fn each_refusal_has_its_name() {
        for (body, expected) in [
            (String::new(), "notJSON"),
            (r#"{"using":1,"#.into(), "notJSON"),
            (r#"{"using":[]}"#.into(), "notRequest"),
            (calls(r#"["a",[],"0"]"#), "notRequest"),
            (
                r#"{"using":["x"],"methodCalls":[]}"#.into(),
                "unknownCapability",
            ),
            (
                calls(&[r#"["a",{},"0"]"#; 33].join(",")),
                "maxCallsInRequest",
            ),
            ("[".repeat(65), "maxDepthRequest"),
            (calls(&"0,".repeat(limits::VALUES)), "maxValuesInRequest"),
            (" ".repeat(limits::REQUEST_SIZE + 1), "maxSizeRequest"),
        ] {
            assert_eq!(refusal(&body), expected, "{body:.60}");
        }
    }

    #[test]
    fn brackets_in_a_string_are_no_nesting() {
        let text = format!(r#"\"{}"#, "[".repeat(100));
        let body = calls(&format!(r#"["a",{{"text":"{text}"}},"0"]"#));
        let request = Request::parse(body.as_bytes()).expect("a request");
        assert_eq!(request.method_calls.len(), 1);
    }

    #[test]
    fn only_known_creation_ids_are_resolved() {
        let mut ids = CreatedIds::default();
        ids.insert("k", "E1");
        let resolved = ["#k", "k", "#other"].map(|id| ids.resolve(id));
        assert_eq!(resolved, ["E1", "k", "#other"]);
    }
}
