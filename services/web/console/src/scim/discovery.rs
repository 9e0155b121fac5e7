//! The endpoints that describe the service (RFC 7644 section 4).

use axum::response::Response;
use serde_json::{Value, json};

use super::http::{Call, Error, Reply, list_response, respond};
use super::schema::{Attribute, KINDS, Kind, Shape};
use super::search::MAX_RESULTS;
use crate::extract::Named;

pub(super) async fn configuration(call: Call) -> Response {
    respond(&json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ServiceProviderConfig"],
        "patch": { "supported": true },
        "bulk": { "supported": false, "maxOperations": 0, "maxPayloadSize": 0 },
        "filter": { "supported": true, "maxResults": MAX_RESULTS },
        "changePassword": { "supported": true },
        "sort": { "supported": false },
        "etag": { "supported": false },
        "authenticationSchemes": [{
            "type": "oauthbearertoken",
            "name": "Admin token",
            "description": "An administrator's API token with the scope admin",
        }],
        "meta": {
            "resourceType": "ServiceProviderConfig",
            "location": format!("{}/ServiceProviderConfig", call.base),
        },
    }))
}

pub(super) async fn resource_types(call: Call) -> Response {
    list_response(
        &KINDS.map(|kind| type_of(kind, &call.base)),
        1,
        KINDS.len() as u64,
    )
}

pub(super) async fn resource_type(call: Call, Named(id): Named) -> Reply {
    let kind = KINDS.into_iter().find(|kind| kind.name == id);
    Ok(respond(&type_of(
        kind.ok_or_else(Error::not_found)?,
        &call.base,
    )))
}

pub(super) async fn schemas(call: Call) -> Response {
    list_response(
        &KINDS.map(|kind| schema_of(kind, &call.base)),
        1,
        KINDS.len() as u64,
    )
}

pub(super) async fn schema(call: Call, Named(id): Named) -> Reply {
    let kind = KINDS.into_iter().find(|kind| kind.schema == id);
    Ok(respond(&schema_of(
        kind.ok_or_else(Error::not_found)?,
        &call.base,
    )))
}

fn type_of(kind: &Kind, base: &str) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ResourceType"],
        "id": kind.name,
        "name": kind.name,
        "endpoint": format!("/{}s", kind.name),
        "schema": kind.schema,
        "meta": {
            "resourceType": "ResourceType",
            "location": format!("{base}/ResourceTypes/{}", kind.name),
        },
    })
}

fn schema_of(kind: &Kind, base: &str) -> Value {
    // Common attributes belong to no schema (RFC 7643 section 3.1).
    let own = kind
        .attributes
        .iter()
        .filter(|(name, _)| *name != "externalId");
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Schema"],
        "id": kind.schema,
        "name": kind.name,
        "attributes": own.map(|attribute| describe(kind, *attribute)).collect::<Value>(),
        "meta": { "resourceType": "Schema", "location": format!("{base}/Schemas/{}", kind.schema) },
    })
}

fn describe(kind: &Kind, (name, shape): Attribute) -> Value {
    let mut described = json!({
        "name": name,
        "type": "string",
        "multiValued": matches!(shape, Shape::List(_)),
        "required": name == kind.key,
        "caseExact": false,
        "mutability": if name == "password" { "writeOnly" } else { "readWrite" },
        "returned": if name == "password" { "never" } else { "default" },
        "uniqueness": if name == kind.key { "server" } else { "none" },
    });
    let kinds = json!(KINDS.map(|kind| kind.name));
    match shape {
        Shape::Text if name == "$ref" => {
            described["type"] = "reference".into();
            described["referenceTypes"] = kinds;
        }
        Shape::Text if name == "type" && kind.is_group() => described["canonicalValues"] = kinds,
        Shape::Text => {}
        Shape::Flag => described["type"] = "boolean".into(),
        Shape::Complex(parts) | Shape::List(parts) => {
            described["type"] = "complex".into();
            described["subAttributes"] = parts.iter().map(|part| describe(kind, *part)).collect();
        }
    }
    described
}
