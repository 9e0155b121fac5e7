//! The methods.

mod collections;
mod get;
mod objects;
mod outbox;
mod propfind;

use axum::body::{Body, HttpBody as _};
use axum::extract::State;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, header};
use axum::response::{IntoResponse, Response};
use futures::FutureExt as _;
use postino_groupware::{StandIn, User};
use postino_telemetry::{client, mark};
use postino_web_login::memory::Tenure;
use postino_web_login::{Caller, Logins};
use tracing::Instrument as _;

use crate::failure::{Failure, Result};
use crate::report;
use crate::request::Request;
use crate::resource::Path;

pub(crate) const ALLOW: &str =
    "OPTIONS, GET, HEAD, PUT, POST, DELETE, MOVE, PROPFIND, PROPPATCH, REPORT, MKCOL, MKCALENDAR";
const COMPLIANCE: &str = "1, 3, access-control, extended-mkcol, calendar-access, calendar-auto-schedule, \
    addressbook, calendarserver-principal-property-search";

pub(crate) async fn serve(
    State((logins, thunderbird)): State<(Logins, StandIn)>,
    parts: Parts,
    body: Body,
) -> Response {
    let stand_in = match is_thunderbird(&parts) {
        true => thunderbird,
        false => StandIn::Never,
    };
    let mut response = answer(logins, stand_in, parts, body).await.into_response();
    response
        .headers_mut()
        .insert("dav", HeaderValue::from_static(COMPLIANCE));
    response
}

/// Thunderbird sets `SCHEDULE-AGENT=CLIENT` on a meeting that it takes from an email, but sends no reply.
fn is_thunderbird(parts: &Parts) -> bool {
    let agent = parts.headers.get(header::USER_AGENT);
    agent
        .and_then(|it| it.to_str().ok())
        .is_some_and(|it| it.contains("Thunderbird/"))
}

/// A page of another origin cannot use a password that the browser has cached: each method but GET and
/// HEAD needs a CORS preflight, and no response here has CORS headers.
async fn answer(logins: Logins, stand_in: StandIn, parts: Parts, body: Body) -> Result<Response> {
    if parts.method == Method::OPTIONS {
        return Ok([(header::ALLOW, ALLOW)].into_response());
    }
    let store = logins.store().clone();
    let caller = Caller::by_authorization(&parts, logins).await?;
    let request = &Request {
        user: User::new(store, caller.account(), &caller.address().folded())
            .with_stand_in(stand_in),
        path: Path::parse(parts.uri.path()).ok_or_else(Failure::not_found)?,
        headers: parts.headers,
        memory: caller.memory().clone(),
    };
    let answer = match parts.method.as_str() {
        "GET" | "HEAD" => get::get(request).boxed(),
        "PUT" => objects::put(request, body).boxed(),
        "DELETE" => objects::delete(request).boxed(),
        "MOVE" => objects::relocate(request).boxed(),
        "POST" => outbox::post(request, body).boxed(),
        "PROPFIND" => propfind::propfind(request, body).boxed(),
        "PROPPATCH" => collections::proppatch(request, body).boxed(),
        "MKCOL" => collections::create(request, body, collections::MKCOL).boxed(),
        "MKCALENDAR" => collections::create(request, body, collections::MKCALENDAR).boxed(),
        "REPORT" => report::report(request, body).boxed(),
        "ACL" => {
            return Err(Failure::forbidden(
                "Share calendars and address books in web mail.",
            ));
        }
        _ => return Err(Failure::new(405, "The method is not supported.")),
    };
    let account = caller.account().account;
    let traceparent = client::traceparent(&request.headers);
    let span = client::request_span("dav", parts.method.as_str(), account, traceparent);
    let response = answer.instrument(span.clone()).await;
    let status = match &response {
        Ok(response) => response.status().as_u16(),
        Err(failure) => failure.0.status(),
    };
    span.record("http.response.status_code", i64::from(status));
    // 507 is a quota or a limit, which a client can reach at will.
    if status >= 500 && status != 507 {
        mark::failed(&span, "the request failed");
    }
    drop(span);
    let response = response?;
    // A streamed response holds a page and its text for as long as the client takes.
    let is_streamed = response.body().size_hint().exact().is_none();
    if is_streamed {
        request.reserve_page(Tenure::Long).await?;
    }
    Ok(response)
}
