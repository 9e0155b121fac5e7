//! Checks a directory's settings, and fills in the defaults for its kind of server.

use postino_proto::admin::v1::{LdapDirectory, LdapSchema, LdapSettings};

use super::Failure;
use super::connection::{Connection, Servers, Waiter};

const URLS: usize = 8;
const TEXT_BYTES: usize = 2048;
const CA_BYTES: usize = 64 << 10;
/// Limits the recursion of the filter parser.
const FILTER_TERMS: usize = 64;
/// `LDAP_CAP_ACTIVE_DIRECTORY_OID`.
const ACTIVE_DIRECTORY: &str = "1.2.840.113556.1.4.800";

/// A filter that every entry matches.
pub(super) const ANY: &str = "(objectClass=*)";
/// Asks for no attributes (RFC 4511 section 4.5.1.8).
pub(super) const NO_ATTRIBUTES: &[&str] = &["1.1"];

/// The `HOST:PORT` of a URL.
pub(super) fn endpoint(url: &str) -> Result<String, String> {
    let invalid = || "a URL has the form ldaps://HOST[:PORT] or ldap://HOST[:PORT]".to_owned();
    let (rest, port) = match url.trim_end_matches('/').split_once("://") {
        Some(("ldaps", rest)) => (rest, 636),
        Some(("ldap", rest)) => (rest, 389),
        _ => return Err(invalid()),
    };
    let authority: http::uri::Authority = rest.parse().map_err(|_| invalid())?;
    match authority.port_u16() {
        _ if rest.contains('@') || authority.host().is_empty() || rest.len() > 260 => {
            Err(invalid())
        }
        Some(_) => Ok(rest.to_owned()),
        None if authority.host() == rest => Ok(format!("{rest}:{port}")),
        None => Err(invalid()),
    }
}

pub(super) fn check(directory: &LdapDirectory) -> Result<(), String> {
    let it = directory.settings.as_ref().ok_or("no settings")?;
    if !(1..=URLS).contains(&it.urls.len()) {
        return Err(format!("a directory has 1 to {URLS} URLs"));
    }
    for url in &it.urls {
        endpoint(url)?;
    }
    let filters = [&it.user_filter, &it.group_filter, &it.disabled_filter];
    let attributes = [
        &it.id_attribute,
        &it.mail_attribute,
        &it.alias_attribute,
        &it.name_attribute,
    ];
    let others = [&it.base_dn, &it.bind_dn, &directory.bind_password];
    let mut texts = filters.iter().chain(&attributes).chain(&others);
    if texts.any(|text| text.len() > TEXT_BYTES) || it.ca_certificates.len() > CA_BYTES {
        return Err(format!(
            "a setting has at most {TEXT_BYTES} bytes, and the CA file {CA_BYTES}"
        ));
    }
    if let Some(filter) = filters.iter().find(|it| !it.is_empty() && !is_filter(it)) {
        return Err(format!(
            "{filter:?} is not an LDAP filter in parentheses with at most {FILTER_TERMS} terms"
        ));
    }
    let is_foreign = |letter: char| !letter.is_ascii_alphanumeric() && letter != '-';
    if let Some(name) = attributes.iter().find(|name| name.contains(is_foreign)) {
        return Err(format!("{name:?} is not the name of an attribute"));
    }
    let why = if it.bind_dn.is_empty() != directory.bind_password.is_empty() {
        "give both the bind DN and its password, or neither"
    } else if it.ca_certificates.contains("PRIVATE KEY") {
        "the CA file contains a private key; give only certificates"
    } else if it.max_disabled_percent() > 100 {
        "the share of accounts that a sync may disable is at most 100 percent"
    } else if it.max_failed_binds() == 1 {
        "the limit on failed binds is at least 2, since half are reserved; 0 turns it off"
    } else {
        return Ok(());
    };
    Err(why.to_owned())
}

fn is_filter(text: &str) -> bool {
    text.starts_with('(')
        && text.matches('(').count() <= FILTER_TERMS
        && ldap3::parse_filter(text).is_ok()
}

/// Binds, reads the base DN, and returns the complete settings.
pub(super) async fn probe(directory: LdapDirectory) -> Result<LdapSettings, Failure> {
    let servers = Servers::new(directory)?;
    let work = |connection| complete(connection, servers.settings.clone());
    servers.run(Waiter::Person, work).await
}

async fn complete(
    mut connection: Connection,
    mut settings: LdapSettings,
) -> Result<LdapSettings, Failure> {
    let names = [
        "supportedCapabilities",
        "defaultNamingContext",
        "namingContexts",
    ];
    let root = connection.read("", ANY, &names).await?.unwrap_or_default();
    let [capabilities, default, contexts] = names.map(|name| Vec::from_iter(root.texts(name)));
    if settings.schema() == LdapSchema::Unspecified {
        settings.set_schema(match capabilities.contains(&ACTIVE_DIRECTORY) {
            true => LdapSchema::ActiveDirectory,
            false => LdapSchema::Openldap,
        });
    }
    if settings.base_dn.is_empty() {
        let (([base], _) | (_, [base])) = (&default[..], &contexts[..]) else {
            let why = "the server has no default naming context; give the base DN";
            return Err(Failure::Settings(why.to_owned()));
        };
        settings.base_dn = (*base).to_owned();
    }
    let base = connection.read(&settings.base_dn, ANY, NO_ATTRIBUTES);
    base.await?;
    fill(&mut settings);
    Ok(settings)
}

fn fill(settings: &mut LdapSettings) {
    let schema = settings.schema();
    // Each setting, with its defaults for Active Directory and for other servers.
    let defaults = [
        (
            &mut settings.user_filter,
            "(&(objectCategory=person)(objectClass=user))",
            "(objectClass=inetOrgPerson)",
        ),
        (
            &mut settings.group_filter,
            "(objectClass=group)",
            "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=posixGroup))",
        ),
        (
            &mut settings.disabled_filter,
            "(userAccountControl:1.2.840.113556.1.4.803:=2)",
            "(|(pwdAccountLockedTime=000001010000Z)(nsAccountLock=TRUE))",
        ),
        (&mut settings.id_attribute, "objectGUID", "entryUUID"),
        (&mut settings.mail_attribute, "mail", "mail"),
        (
            &mut settings.alias_attribute,
            "proxyAddresses",
            "mailLocalAddress",
        ),
        (&mut settings.name_attribute, "displayName", "displayName"),
    ];
    for (setting, active_directory, other) in defaults {
        if setting.is_empty() {
            setting.push_str(match schema {
                LdapSchema::ActiveDirectory => active_directory,
                LdapSchema::Openldap | LdapSchema::Unspecified => other,
            });
        }
    }
    settings.interval_seconds.get_or_insert(300);
    settings.max_disabled_percent.get_or_insert(10);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_only_a_host_and_a_port() {
        assert_eq!(endpoint("ldaps://dc.test/").unwrap(), "dc.test:636");
        assert_eq!(endpoint("ldap://[::1]:3268").unwrap(), "[::1]:3268");
        let invalid = "dc ldapi://x ldap:// ldap://:1 ldap://a:b@dc ldap://dc:70000 ldap://dc/dc=x";
        for url in invalid.split(' ') {
            assert!(endpoint(url).is_err(), "{url}");
        }
    }
}
