//! `/jmap/view/{emailId}`: an email's body as a sanitised document, for a sandboxed frame of web mail.
//! The blob id of an attached message works too. `?account=` names a shared account.
//!
//! With `?images=1` it loads remote images. Its CSP forbids the same as the sanitiser, as a second barrier.

use axum::extract::{Path, RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use postino_jmap::id;
use postino_jmap_email::display::{self, RemoteImages};
use postino_jmap_email::{Message, Selection};
use postino_web_login::{Caller, Problem};

use super::get::{memory, read, unread};
use super::query::stored::Depth;
use crate::blob::{self, Cost, message::find};
use crate::call::Call;
use crate::failure::failed;
use crate::index::compute;
use crate::server::Server;
use crate::sharing;

/// The most documents that one account has in preparation, per process. A thread opens many at once.
pub(crate) const CONCURRENT: usize = 64;

pub(crate) async fn serve(
    State(server): State<Server>,
    caller: Caller,
    Path(id): Path<String>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let missing = || Problem::not_found("There is no such email.");
    let account = caller.account().account;
    let busy = || {
        Problem::new(
            StatusCode::TOO_MANY_REQUESTS,
            "Too many messages are being opened.",
        )
    };
    let permit = server.views.permit(account).ok_or_else(busy)?;
    let query = query.unwrap_or_default();
    let (images, sources) = match query.split('&').any(|pair| pair == "images=1") {
        true => (RemoteImages::Load, " https: http:"),
        false => (RemoteImages::Block, ""),
    };
    let call = match query
        .split('&')
        .find_map(|pair| pair.strip_prefix("account="))
    {
        Some(id) => Call::open(&server, &caller, id)
            .await
            .map_err(sharing::problem)?,
        None => Call::new(server, caller),
    };
    let account = call.account().account;
    let message = load(&call, id).await?.ok_or_else(missing)?;
    let reservation = call.caller.memory().clone();
    let turn = call.server.cpu.turn(message.octets.size()).await;
    let document = tokio::task::spawn_blocking(move || {
        let _held = (permit, reservation, turn);
        let downloads = format!("/jmap/download/{}", id::ACCOUNT.format(account));
        display::document(&message, &downloads, images)
    });
    let policy = format!(
        "default-src 'none'; img-src 'self' data:{sources}; style-src 'unsafe-inline'; base-uri 'none'; \
         form-action 'none'; frame-ancestors 'self'; \
         sandbox allow-same-origin allow-popups allow-popups-to-escape-sandbox"
    );
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, policy.as_str()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::X_FRAME_OPTIONS, "SAMEORIGIN"),
        (header::X_DNS_PREFETCH_CONTROL, "off"),
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    let document = document.await.map_err(Problem::unavailable)?;
    Ok((headers, document).into_response())
}

async fn load(call: &Call, id: String) -> Result<Option<Message>, Problem> {
    let Some(email) = id::EMAIL.parse(&id) else {
        return attached(call, id).await;
    };
    let stored = find(call, email, Depth::Body).await;
    let Some(stored) = stored.map_err(sharing::problem)? else {
        return Ok(None);
    };
    let selection = Selection::for_display();
    let message = unread(&stored);
    let bytes = memory(std::slice::from_ref(&message), &selection);
    call.reserve(bytes).await.map_err(sharing::problem)?.keep();
    let message = read(call, &stored, message, &selection).await;
    message.map_err(failed).map_err(Problem::unavailable)
}

async fn attached(call: &Call, id: String) -> Result<Option<Message>, Problem> {
    let selection = Selection::for_display();
    let cost = Cost::Rendered(&selection);
    let bytes = match blob::read_for(call, &id, blob::largest(call), cost).await {
        Ok(bytes) => bytes,
        Err(error) if error.kind == "blobNotFound" || error.kind == "tooLarge" => return Ok(None),
        Err(error) => return Err(Problem::unavailable(error.description.unwrap_or_default())),
    };
    let turn = call.server.cpu.turn(bytes.len()).await;
    let message = compute(bytes.len(), move || {
        let _turn = turn;
        Message::scanned(id, bytes)
    });
    message.await.map(Some).map_err(Problem::unavailable)
}
