//! The cookies of a session, of a known browser, and of a single sign-on in progress.

use axum::http::{HeaderMap, header};
use postino_types::Secret;

use crate::Origin;

/// The store knows a browser for a year after its last login.
const BROWSER_SECONDS: u64 = 365 * 24 * 3600;

/// With `__Host-`, a browser takes the cookie only from this host over HTTPS.
fn name(origin: &Origin) -> &'static str {
    match origin.is_https() {
        true => "__Host-postino",
        false => "postino",
    }
}

/// The session's token.
pub(crate) fn read(headers: &HeaderMap, origin: &Origin) -> Option<Secret> {
    find(headers, name(origin))
}

fn find(headers: &HeaderMap, name: &str) -> Option<Secret> {
    // Other applications' cookies need not be ASCII.
    let values = headers.get_all(header::COOKIE).iter();
    let pairs = values.flat_map(|value| value.as_bytes().split(|byte| *byte == b';'));
    let mut pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    let (_, token) = pairs.find(|(key, _)| *key == name)?;
    Some(Secret::new(token))
}

/// The value of Set-Cookie. A lifetime of 0 deletes the cookie. Without one, it ends with the browser.
pub(crate) fn write(origin: &Origin, token: &str, lifetime_seconds: Option<u64>) -> String {
    set_cookie(origin, "", token, lifetime_seconds, "Strict")
}

fn set_cookie(
    origin: &Origin,
    suffix: &str,
    value: &str,
    seconds: Option<u64>,
    same_site: &str,
) -> String {
    let name = name(origin);
    let secure = if origin.is_https() { "; Secure" } else { "" };
    let age = seconds.map_or_else(String::new, |it| format!("; Max-Age={it}"));
    format!("{name}{suffix}={value}; Path=/{age}; HttpOnly; SameSite={same_site}{secure}")
}

/// The value by which the login throttle knows a browser. It opens nothing, and stays after a logout.
pub(crate) fn read_browser(headers: &HeaderMap, origin: &Origin) -> Option<Secret> {
    find(headers, &format!("{}-browser", name(origin)))
}

/// Its Set-Cookie.
pub(crate) fn write_browser(origin: &Origin, value: &str) -> String {
    set_cookie(origin, "-browser", value, Some(BROWSER_SECONDS), "Strict")
}

/// The state of a single sign-on in progress.
pub(crate) fn read_flow(headers: &HeaderMap, origin: &Origin) -> Option<Secret> {
    find(headers, &format!("{}-sso", name(origin)))
}

/// Its Set-Cookie. It is `Lax`, because the provider's redirect is a cross-site request.
pub(crate) fn write_flow(origin: &Origin, flow: &str, lifetime_seconds: u64) -> String {
    set_cookie(origin, "-sso", flow, Some(lifetime_seconds), "Lax")
}
