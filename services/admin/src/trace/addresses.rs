//! The addresses of a search: likely slips, and other addresses to try.

use postino_client::AdminClient;
use postino_types::EmailAddress;

use crate::details::{HINT_TIMEOUT, why_no_accounts};
use crate::target::Target;
use crate::{output, referrers};

/// The aliases that a hint names.
const NAMED: usize = 10;

/// The address in `Name <address>`.
fn in_brackets(text: &str) -> Option<&str> {
    let (_, address) = text.trim_end().strip_suffix('>')?.rsplit_once('<')?;
    address.contains('@').then(|| address.trim())
}

/// What to search for, given an option's value.
pub(super) fn bare(given: Option<String>) -> String {
    let given = given.unwrap_or_default();
    let Some(address) = in_brackets(&given) else {
        return given;
    };
    output::warnings(&[format!("searching for the address {address} alone")]);
    address.to_owned()
}

/// Warns of a `--user` that is neither an address nor a domain with accounts.
pub(super) async fn check_user(target: &Target, user: &str) {
    if !user.is_empty()
        && !user.contains('@')
        && let Some(why) = why_no_accounts(target, user).await
    {
        output::warnings(&[format!(
            "--user takes a whole address or a domain, and {why}"
        )]);
    }
}

/// Names the aliases of an address. The history has earlier mail under the address from before a rename,
/// which is now one of them.
pub(super) async fn name_aliases(admin: &AdminClient, text: &str) {
    let Ok(address) = text.parse::<EmailAddress>() else {
        return;
    };
    let addresses = [address];
    let found = Box::pin(referrers::aliases(admin, &addresses));
    let Ok(Ok(mut aliases)) = tokio::time::timeout(HINT_TIMEOUT, found).await else {
        return;
    };
    aliases.retain(|alias| !alias.starts_with('@'));
    if aliases.is_empty() {
        return;
    }
    let more = if aliases.len() > NAMED { ", ..." } else { "" };
    aliases.truncate(NAMED);
    output::aside(&output::harmless(&format!(
        "if {text} was renamed, search for its old address to find earlier mail; its aliases: {}{more}",
        aliases.join(", ")
    )));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_is_taken_from_brackets() {
        for text in [
            "Carol <c@shop.test>",
            "<c@shop.test> ",
            "\"a<b\" <c@shop.test>",
        ] {
            assert_eq!(in_brackets(text), Some("c@shop.test"), "{text}");
        }
        for text in ["<>", "c@shop.test", "shop.test", "Carol <c@shop.test"] {
            assert_eq!(in_brackets(text), None, "{text}");
        }
    }
}
