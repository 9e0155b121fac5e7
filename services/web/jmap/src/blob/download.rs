//! Downloads (RFC 8620 section 6.2). A browser never runs their content as a page of our origin.

use axum::body::Body;
use axum::extract::{Path, RawQuery, State};
use axum::http::header;
use axum::response::Response;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use postino_web_login::{Caller, Problem};

use crate::call::Call;
use crate::server::Server;
use crate::sharing;

/// The bytes to escape in an extended parameter (RFC 8187 section 3.2.1).
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');
const POLICY: &str = "sandbox; default-src 'none'; frame-ancestors 'none'";
/// Browsers show no PDF in a sandbox. Their viewers have an origin of their own.
const PDF_POLICY: &str = "default-src 'none'; frame-ancestors 'self'";

pub(crate) async fn serve(
    State(server): State<Server>,
    caller: Caller,
    Path((account, blob, name)): Path<(String, String, String)>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let call = Call::open(&server, &caller, &account)
        .await
        .map_err(sharing::problem)?;
    let query = query.unwrap_or_default();
    let media_type = media_type(&query);
    let media_type =
        media_type.ok_or_else(|| Problem::bad_request("The type is not a media type."))?;
    let content = super::open(&call, &blob).await.map_err(sharing::problem)?;
    let content = content.ok_or_else(|| Problem::not_found("There is no such blob."))?;
    let (disposition, policy) = match is_pdf_view(&media_type, &query) {
        true => (named("inline", &name), PDF_POLICY),
        false => (disposition(&media_type, &name), POLICY),
    };
    let mut response = Response::builder()
        .header(header::CONTENT_DISPOSITION, disposition)
        .header(header::CONTENT_TYPE, media_type)
        .header(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
        .header(header::CONTENT_SECURITY_POLICY, policy)
        .header("cross-origin-resource-policy", "same-origin");
    if let Some(size) = content.size {
        response = response.header(header::CONTENT_LENGTH, size);
    }
    response
        .body(Body::from_stream(content.chunks))
        .map_err(Problem::unavailable)
}

/// The parameter `type`. A plus sign in it is not a space. Browsers read a comma as a list of types.
fn media_type(query: &str) -> Option<String> {
    let given = query.split('&').find_map(|pair| pair.strip_prefix("type="));
    let given = percent_decode_str(given.unwrap_or_default())
        .decode_utf8()
        .ok()?;
    if given.is_empty() {
        return Some("application/octet-stream".to_owned());
    }
    let is_allowed = |c: char| matches!(c, ' '..='~') && c != ',';
    if given.len() > 255 || !given.contains('/') || !given.chars().all(is_allowed) {
        return None;
    }
    // With nosniff, only these types can be a script or a style sheet of our pages.
    let lower = given.to_ascii_lowercase();
    let essence = lower.split(';').next().unwrap_or_default().trim();
    let is_code = ["javascript", "ecmascript", "jscript", "livescript"];
    match essence == "text/css" || is_code.iter().any(|name| essence.contains(name)) {
        true => Some("application/octet-stream".to_owned()),
        false => Some(given.into_owned()),
    }
}

/// Whether the request is for the browser's PDF viewer. With nosniff, this type is never read as a page.
fn is_pdf_view(media_type: &str, query: &str) -> bool {
    media_type == "application/pdf" && query.split('&').any(|pair| pair == "inline=1")
}

fn disposition(media_type: &str, name: &str) -> String {
    let kind = match postino_jmap_email::is_raster_image(media_type) {
        true => "inline",
        false => "attachment",
    };
    named(kind, name)
}

fn named(kind: &str, name: &str) -> String {
    // Direction overrides can disguise a file's extension.
    let is_unsafe =
        |c: char| c.is_control() || matches!(c, '/' | '\\') || postino_message::text::reorders(c);
    let name = name.replace(is_unsafe, "_");
    let ascii = name.replace(|c: char| !c.is_ascii() || matches!(c, '"' | '%'), "_");
    let encoded = utf8_percent_encode(&name, ESCAPED);
    format!("{kind}; filename=\"{ascii}\"; filename*=UTF-8''{encoded}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_one_parameter() {
        assert_eq!(
            disposition("image/svg+xml", "ü\"\r\n/.svg"),
            "attachment; filename=\"_____.svg\"; filename*=UTF-8''%C3%BC%22___.svg"
        );
        assert!(disposition("image/png", "a").starts_with("inline;"));
    }

    #[test]
    fn only_a_pdf_leaves_the_sandbox() {
        assert!(is_pdf_view("application/pdf", "type=x&inline=1"));
        assert!(!is_pdf_view("application/pdf", "type=x"));
        assert!(!is_pdf_view("text/html", "inline=1"));
        assert!(!is_pdf_view("image/svg+xml;application/pdf", "inline=1"));
    }

    #[test]
    fn a_download_is_never_a_script_or_a_style_sheet() {
        for (query, expected) in [
            ("", Some("application/octet-stream")),
            ("type=image%2Fsvg+xml", Some("image/svg+xml")),
            ("type=Text/JavaScript;a=b", Some("application/octet-stream")),
            ("type=text/css", Some("application/octet-stream")),
            ("type=image/png,text/html", None),
            ("type=a/b%0D%0AX:y", None),
        ] {
            assert_eq!(media_type(query).as_deref(), expected, "{query}");
        }
    }
}
