//! One-click unsubscribe (RFC 8058), an extension for web mail. Both methods take an `emailId`, and
//! return the `host` of its unsubscribe URL, which comes from the stored message and never from the client.

use bytes::Bytes;
use postino_jmap::{Arguments, MethodError};
use postino_jmap_email::one_click_url;
use postino_web_egress::{EgressError, HttpsUrl};
use serde_json::json;

use super::query::stored::{self, Depth};
use crate::call::{Call, Outcome};
use crate::failure::failed;

/// `Email/checkUnsubscribe`. The host is null if `Email/unsubscribe` does not apply.
pub(crate) async fn check(call: &Call, arguments: Arguments) -> Outcome {
    let url = url(call, arguments).await?;
    let url = url.filter(|_| call.server.outside.is_some());
    Ok(json!({"host": url.as_ref().map(HttpsUrl::host)}))
}

/// `Email/unsubscribe`.
pub(crate) async fn send(call: &Call, arguments: Arguments) -> Outcome {
    let (Some(url), Some(outside)) = (url(call, arguments).await?, &call.server.outside) else {
        let text = "This message does not offer one-click unsubscribe.";
        return Err(MethodError::described("forbidden", text));
    };
    outside.admit(call.account().account)?;
    // RFC 8058 section 3.1: no cookies, no authorization, and no redirects.
    let fields = [(
        "content-type",
        "application/x-www-form-urlencoded".to_owned(),
    )];
    let body = Bytes::from_static(b"List-Unsubscribe=One-Click");
    let host = url.host();
    let text = match outside.egress.post(&url, &fields, body).await {
        Ok(status) if status.is_success() => return Ok(json!({"host": host})),
        Ok(status) => format!("{host} did not confirm the request: {status}."),
        Err(EgressError::Forbidden) => format!("{host} has a private address."),
        Err(error) => {
            tracing::debug!(%error, host, "an unsubscribe request failed");
            format!("{host} cannot be reached. Try again later.")
        }
    };
    Err(MethodError::described("unsubscribeFailed", text))
}

async fn url(call: &Call, mut arguments: Arguments) -> Result<Option<HttpsUrl>, MethodError> {
    let id: String = arguments.required("emailId")?;
    arguments.finish()?;
    let index = call.index().await?;
    let email = index.find_email(call.created.resolve(&id));
    let email = email.ok_or_else(|| MethodError::invalid("There is no such email."))?;
    let found = stored::read(call, &[email], Depth::Header)
        .await
        .map_err(failed)?;
    // In an imported or appended message, the authentication results are not ours.
    let Some(stored) = found.iter().find(|it| it.is_delivered) else {
        return Ok(None);
    };
    let header = stored.header(call).await.map_err(failed)?;
    let is_whole = header.len() as u64 >= stored.record.header_size;
    let url = one_click_url(&header).filter(|_| is_whole);
    Ok(url.and_then(|url| HttpsUrl::parse(&url)))
}
