//! SCIM 2.0 under `/scim/v2` (RFC 7643, RFC 7644).
//!
//! As for the console, the store authorises and audits. These modules convert to and from SCIM's JSON.

mod departure;
mod discovery;
mod document;
mod filter;
mod http;
mod patch;
mod resources;
mod schema;
mod search;

use axum::http::StatusCode;
use axum::routing::{any, get, post};
use axum::{Extension, Router};

use crate::Console;
use http::Error;

const ROOT: &str = "/scim/v2";

pub(crate) fn routes() -> Router<Console> {
    let at = |path: &str| format!("{ROOT}{path}");
    let mut router = Router::new();
    for kind in schema::KINDS {
        let at = |rest| at(&format!("/{}s{rest}", kind.name));
        let one = get(resources::read)
            .put(resources::replace)
            .patch(resources::modify)
            .delete(resources::delete);
        let own = Router::new()
            .route(&at(""), get(search::list).post(resources::create))
            .route(&at("/.search"), post(search::search))
            .route(&at("/{id}"), one);
        let wrong = async || {
            Error::new(
                StatusCode::METHOD_NOT_ALLOWED,
                "This endpoint does not take this method.",
            )
        };
        router = router.merge(
            own.method_not_allowed_fallback(wrong)
                .layer(Extension(kind)),
        );
    }
    let unsupported = async || {
        Error::new(
            StatusCode::NOT_IMPLEMENTED,
            "This endpoint is not supported.",
        )
    };
    router
        .route(&at("/.search"), post(search::search))
        .route(&at("/ServiceProviderConfig"), get(discovery::configuration))
        .route(&at("/ResourceTypes"), get(discovery::resource_types))
        .route(&at("/ResourceTypes/{id}"), get(discovery::resource_type))
        .route(&at("/Schemas"), get(discovery::schemas))
        .route(&at("/Schemas/{id}"), get(discovery::schema))
        .route(&at("/Bulk"), any(unsupported))
        .route(&at("/Me"), any(unsupported))
        .route(&at("/{*rest}"), any(async || Error::not_found()))
}
