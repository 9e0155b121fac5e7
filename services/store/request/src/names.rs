//! Parses the domains and addresses of requests into their form in the directory.

use postino_types::{Domain, EmailAddress};
use tonic::Status;

use super::convert;

/// The most characters of a display name, as in Active Directory.
const NAME_LIMIT: usize = 256;
/// The most characters of an organisation's name.
const ORGANISATION_LIMIT: usize = 63;

/// A display name without the space around it. It may be empty.
pub fn display_name(text: &str) -> Result<String, Status> {
    let text = text.trim();
    if text.chars().count() > NAME_LIMIT || text.contains(char::is_control) {
        let why = format!("a name has at most {NAME_LIMIT} characters, and no control characters");
        return Err(Status::invalid_argument(why));
    }
    Ok(text.to_owned())
}

/// A domain in its canonical form. Address literals are rejected.
pub fn domain(text: &str) -> Result<String, Status> {
    let domain: Domain = convert::parsed(text)?;
    match domain.is_literal() {
        true => Err(Status::invalid_argument(
            "an address literal cannot be added as a domain",
        )),
        false => Ok(domain.as_str().to_owned()),
    }
}

/// An organisation's name in its stored form.
pub fn organisation(text: &str) -> Result<String, Status> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
    let starts_well = text.starts_with(|it: char| it.is_ascii_alphanumeric());
    if !starts_well || text.len() > ORGANISATION_LIMIT || !text.chars().all(is_allowed) {
        return Err(Status::invalid_argument(format!(
            "an organisation's name has 1 to {ORGANISATION_LIMIT} letters, digits, dots, hyphens and \
             underscores, and starts with a letter or a digit"
        )));
    }
    Ok(text.to_ascii_lowercase())
}

/// An address, folded into domain and local part.
pub struct Folded {
    /// The canonical domain.
    pub domain: String,
    /// The case-folded local part.
    pub local_part: String,
    /// As it is printed.
    pub address: String,
}

/// Parses and folds an address.
pub fn address(text: &str) -> Result<Folded, Status> {
    let address: EmailAddress = convert::parsed(text)?;
    Ok(Folded {
        domain: domain(address.domain().as_str())?,
        local_part: address.local().folded(),
        address: address.to_string(),
    })
}

/// An address of an account: without a tag.
pub fn account_address(text: &str) -> Result<Folded, Status> {
    let parsed = text.parse::<EmailAddress>();
    if parsed.is_ok_and(|address| address.without_tag().is_some()) {
        return Err(Status::invalid_argument(
            "an account's address must not have a +tag",
        ));
    }
    address(text)
}

/// An address, which may have a tag, or a whole domain as `@domain`.
pub fn alias_address(text: &str) -> Result<Folded, Status> {
    match text.strip_prefix('@') {
        Some(rest) => {
            let domain = domain(rest)?;
            Ok(Folded {
                address: format!("@{domain}"),
                domain,
                local_part: String::new(),
            })
        }
        None => address(text),
    }
}
