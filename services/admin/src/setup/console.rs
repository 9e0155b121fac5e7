//! Tells a new administrator that the admin console is off.

use postino_client::AdminClient;
use postino_proto::admin::v1::GetWebSiteResponse;

use crate::output;

const OFF: &str = "the admin console and its API are off; to serve them, set listen.console or \
    web.console = true, and restart";

pub(crate) async fn warn_if_off(admin: &AdminClient) {
    if admin.dns_inputs().await.is_ok_and(|found| is_off(&found)) {
        output::warnings(&[OFF.to_owned()]);
    }
}

/// Stores and web listeners before 0.4.0 do not report the console.
fn is_off(found: &GetWebSiteResponse) -> bool {
    let site = found.site.as_ref();
    found.has_console == Some(false) && site.is_none_or(|site| site.mail_port.is_some())
}

#[cfg(test)]
mod tests {
    use postino_proto::admin::v1::WebSite;

    use super::*;

    #[test]
    fn the_console_of_an_older_release_does_not_count_as_off() {
        for (has_console, listener, expected) in [
            (Some(false), None, true),
            (Some(false), Some(Some(443)), true),
            (Some(true), Some(Some(443)), false),
            (Some(false), Some(None), false),
            (None, None, false),
        ] {
            let found = GetWebSiteResponse {
                has_console,
                site: listener.map(|mail_port| WebSite {
                    mail_port,
                    ..WebSite::default()
                }),
                ..GetWebSiteResponse::default()
            };
            assert_eq!(is_off(&found), expected, "{found:?}");
        }
    }
}
