//! The advice that depends on a setting's value.

use crate::advice::{Advice, Topic};
use crate::postfix::{server_versions, tls_files};
use crate::site::Given;
use crate::values::{self, duration, host, is_yes, path, seconds, size, words};

/// The label of the nearest section of this kind.
fn within<'a>(given: &Given<'a>, kind: &str) -> Option<&'a str> {
    let mut sections = given.setting.sections.iter().rev();
    sections
        .find(|it| it.kind == kind)
        .map(|it| it.label.as_str())
}

/// In 2.4, the driver defaults to the section's label.
fn driver(given: &Given<'_>) -> String {
    let driver = given
        .other("driver")
        .or_else(|| given.other("passdb_driver"));
    driver.unwrap_or_else(|| given.value.clone())
}

pub(super) fn passwords(given: &Given<'_>) -> Option<Advice> {
    if given.is_on("master") || given.is_on("passdb_master") {
        let text = "Postino has no master login. Give the program or the help desk an app password or a share. Keep this \
                    login until `postino migrate imap` is done.";
        return Some(Advice::lacking(text).run("account app-password add ADDRESS NAME"));
    }
    if given.is_on("deny") || given.is_on("passdb_deny") {
        return Some(
            Advice::by_hand("Disable the listed accounts.").run("account disable ADDRESS"),
        );
    }
    Some(match driver(given).as_str() {
        "passwd-file" => passwd_file(given),
        "sql" => Advice::by_hand("Export the accounts as CSV. import-accounts.md has queries for the usual schemas.").run("account import FILE"),
        "ldap" => Advice::by_hand("Postino syncs the accounts, and checks passwords against the server. See identity.md.").run("directory add DOMAIN --url ldaps://HOST"),
        "oauth2" => Advice::by_hand("Connect the provider with `postino sso add`. See sso.md."),
        "pam" | "passwd" | "shadow" | "bsdauth" => Advice::lacking(
            "Postino has no system users. Import their names and hashes from /etc/shadow as CSV, or give them new \
             passwords. See import-accounts.md.",
        )
        .run("account import FILE --domain DOMAIN"),
        _ => Advice::lacking("Postino keeps passwords itself, or asks LDAP. Export the accounts as CSV. See import-accounts.md.").run("account import FILE"),
    })
}

fn passwd_file(given: &Given<'_>) -> Advice {
    let arguments = given.other("args").unwrap_or_default();
    let arguments = words(&arguments);
    let file = given
        .other("passwd_file_path")
        .or_else(|| arguments.last().map(|it| (*it).to_owned()));
    let scheme = arguments
        .iter()
        .find_map(|it| it.strip_prefix("scheme="))
        .map(str::to_owned);
    let scheme = scheme.or_else(|| given.other("default_password_scheme"));
    let scheme = scheme.filter(|it| {
        it.chars()
            .all(|c| c.is_ascii_alphanumeric() || "-.".contains(c))
    });
    let file = file.as_deref().and_then(path).unwrap_or("FILE");
    let scheme = scheme
        .map(|it| format!(" --default-scheme {it}"))
        .unwrap_or_default();
    // With the domains and aliases, since the commands must run in that order.
    Advice::same("Users keep their passwords. See import-accounts.md.")
        .but_if(file == "FILE", "This command cannot tell the file's name.")
        .about(Topic::Routing)
        .run(&format!("account import {file}{scheme}"))
}

/// The extra fields and arguments that only say where mail is stored.
const STORAGE_FIELDS: [&str; 6] = ["uid", "gid", "home", "mail", "username_format", "scheme"];

/// The extra fields of a password or user database.
pub(super) fn fields(given: &Given<'_>) -> Option<Advice> {
    let has = |part: &str| given.value.contains(part);
    Some(if has("allow_nets") || has("proxy") {
        Advice::lacking(
            "An account can log in from any network, and no login is proxied. Use a firewall.",
        )
    } else if has("quota_") {
        Advice::by_hand("Set `store.quota_size` before you create the accounts.")
    } else if words(&given.value)
        .iter()
        .filter_map(|it| it.split_once('='))
        .all(|it| STORAGE_FIELDS.contains(&it.0))
        && !has("nologin")
        && !has("nopassword")
    {
        Advice::settled("It is part of the advice for its section.")
    } else {
        Advice::lacking(
            "Postino has no extra fields. Check whether one of these changes who may log in, or whose mailbox gets the mail.",
        )
    })
}

/// `skip`, `result_success` and their kind, which combine password databases.
pub(super) fn chain(given: &Given<'_>) -> Option<Advice> {
    Some(
        match given.is_on("master") || given.is_on("passdb_master") {
            true => Advice::settled("It is part of the advice for its section."),
            false => Advice::lacking(
                "Each account has one source of its password. Import only the accounts that may log in.",
            ),
        },
    )
}

/// `listen`, and the address and port of a listener.
pub(super) fn listener(given: &Given<'_>) -> Option<Advice> {
    let usual = match within(given, "inet_listener") {
        Some("imap") => "143",
        Some("imaps") => "993",
        Some("pop3") => "110",
        Some("pop3s") => "995",
        Some("sieve") => "4190",
        Some("submission") => "587",
        Some("submissions") => "465",
        _ => "",
    };
    let is_usual = match given.setting.name.as_str() {
        "port" => given.value == usual,
        "ssl" => is_yes(&given.value) == ["993", "995", "465"].contains(&usual),
        _ => words(&given.value)
            .iter()
            .all(|it| ["*", "::", "[::]", "0.0.0.0"].contains(it)),
    };
    Some(match is_usual {
        true => Advice::settled(
            "Each listener has its own address, such as `listen.imap`, or is \"off\".",
        ),
        false => Advice::by_hand(
            "This listener is off, limited to some addresses, or not a usual one. Set `listen.imap` and the others to match.",
        ),
    })
}

/// The server through which Dovecot sends.
pub(super) fn submission_host(given: &Given<'_>) -> Option<Advice> {
    let name = given
        .value
        .rsplit_once(':')
        .map_or(given.value.as_str(), |it| it.0);
    Some(match values::is_loopback(name) {
        true => Advice::settled("Postino sends redirects, replies and submitted mail itself."),
        false => Advice::by_hand(
            "Postino sends redirects, replies and submitted mail like all other mail. If that server must stay on the way, make it a smart host. See outbound.md.",
        ),
    })
}

/// `vfile`, or `vfile:FILE` with global ACLs.
pub(super) fn acl(given: &Given<'_>) -> Option<Advice> {
    Some(
        match given
            .value
            .split(':')
            .nth(1)
            .is_some_and(|it| !it.is_empty())
        {
            true => Advice::by_hand(GLOBAL_ACLS).run("share add ADDRESS ADDRESS"),
            false => Advice::settled("Shares come with the mail. See sharing.md."),
        },
    )
}

pub(super) fn acl_user(given: &Given<'_>) -> Option<Advice> {
    Some(match given.value.as_str() {
        "%u" | "%{user}" => Advice::settled(
            "It lets the master user of `migrate imap` see all folders. Keep it until the mail is copied.",
        ),
        _ => Advice::by_hand(
            "The master user of `migrate imap` may not see all folders. Set it to `%u` (in 2.4, `%{user}`). See migrate.md.",
        ),
    })
}

pub(super) const GLOBAL_ACLS: &str = "Global ACLs are not copied. Add each share, and remove those that they overrule. See sharing.md.";

pub(super) fn plaintext(given: &Given<'_>) -> Option<Advice> {
    let is_allowed = is_yes(&given.value) == (given.setting.name == "auth_allow_cleartext");
    let remote = within(given, "remote").and_then(values::network);
    Some(
        match is_allowed && !remote.is_some_and(|it| it.addr().is_loopback()) {
            true => Advice::by_hand("Passwords then cross the network unencrypted.")
                .set_text("auth.plaintext", "always"),
            false => Advice::settled("Postino takes passwords only over TLS, or from loopback."),
        },
    )
}

pub(super) fn mechanisms(given: &Given<'_>) -> Option<Advice> {
    let value = given.value.to_ascii_lowercase();
    let mut names = words(&value);
    names.retain(|it| !["plain", "login"].contains(it));
    let is_oauth = |name: &&str| ["xoauth2", "oauthbearer"].contains(name);
    Some(if names.is_empty() {
        Advice::settled("Postino offers PLAIN and LOGIN.")
    } else if names.iter().all(is_oauth) {
        Advice::by_hand("Connect the provider with `postino sso add`. See sso.md.")
    } else {
        Advice::lacking(
            "Postino offers PLAIN and LOGIN, OAuth with single sign-on, and SCRAM-SHA-256 for new passwords \
             (`auth.scram`). Clients that are set to another mechanism must change.",
        )
    })
}

pub(super) fn default_domain(given: &Given<'_>) -> Option<Advice> {
    Some(Advice::same("").set_text("auth.default_domain", host(&given.value)?))
}

pub(super) fn user_name(given: &Given<'_>) -> Option<Advice> {
    let value = given.value.replace(' ', "");
    Some(
        match ["%u", "%Lu", "%{user}", "%{user|lower}"].contains(&value.as_str()) {
            true => Advice::settled("A login name is an address, in any case."),
            false => Advice::by_hand(
                "A login name is an address. For names without a domain, set `auth.default_domain`.",
            ),
        },
    )
}

pub(super) fn trusted_networks(given: &Given<'_>) -> Option<Advice> {
    let mut networks = vec!["127.0.0.0/8".to_owned(), "::1/128".to_owned()];
    let given = values::networks(&given.value)?
        .into_iter()
        .filter(|it| !it.addr().is_loopback());
    networks.extend(given.map(|it| it.to_string()));
    let advice = Advice::by_hand(
        "This exempts a web mail server from the limits. It must use TLS, and cannot pass on its users' addresses.",
    );
    Some(
        advice
            .set_list("auth.throttle.exempt", &networks)
            .set_list("access.rates.exempt", &networks),
    )
}

pub(super) fn proxies(given: &Given<'_>) -> Option<Advice> {
    let advice =
        Advice::by_hand("These networks must then send the PROXY header on every listener.");
    Some(advice.set_list("net.proxy_protocol_from", &values::networks(&given.value)?))
}

pub(super) fn protocols(given: &Given<'_>) -> Option<Advice> {
    Some(match words(&given.value).contains(&"sieve") {
        true => Advice::same("IMAP, POP3 and submission are on by default, but not ManageSieve.")
            .set_text("listen.managesieve", "[::]:4190"),
        false => Advice::settled(
            "Each listener has its own address, such as `listen.imap`, or is \"off\".",
        ),
    })
}

/// The plugins whose work Postino does without a setting.
const PLUGINS: &str = "$mail_plugins acl imap_acl quota imap_quota quota_clone sieve imap_sieve imap_filter_sieve zlib \
    imap_zlib mail_compress listescape mail_log notify last_login mailbox_alias stats old_stats imap_old_stats fts \
    fts_solr fts_flatcurve fts_xapian fts_lucene fts_squat sieve_imapsieve";

pub(super) fn plugins(given: &Given<'_>) -> Option<Advice> {
    let mut texts = Vec::new();
    for plugin in words(&given.value) {
        let text = match plugin {
            _ if PLUGINS.split(' ').any(|it| it == plugin) => continue,
            "mail_crypt" | "mail_crypt_acl" => {
                "Copy encrypted mail over IMAP. Postino encrypts with one master key: see encryption.md."
            }
            "replication" => "Three stores replace replication: see scale.md.",
            "lazy_expunge" => "Deleted mail stays recoverable: see recovery.md.",
            "expire" | "trash" => "Retention rules delete old mail: see recovery.md.",
            "virtual" => "Postino has no virtual folders: use saved searches in the mail client.",
            "sieve_extprograms" => {
                "Sieve runs no programs. The spam filter learns from Junk without them: see spam-training.md."
            }
            _ => "Postino loads no plugins, and this command does not know one of them.",
        };
        if !texts.contains(&text) {
            texts.push(text);
        }
    }
    Some(match texts.is_empty() {
        true => Advice::settled("Quotas, sharing, Sieve, search and compression are built in."),
        false => Advice::lacking(&texts.join(" ")),
    })
}

/// The Sieve extensions of sieve.md that Dovecot does not enable by default, or that are often listed.
const EXTENSIONS: &str = "body comparator-i;ascii-numeric copy date duplicate editheader encoded-character enotify envelope \
    environment ereject extracttext fileinto foreverypart ihave imap4flags imapflags include index mailbox mime regex \
    reject relational spamtest spamtestplus special-use subaddress vacation vacation-seconds variables";

pub(super) fn extensions(given: &Given<'_>) -> Option<Advice> {
    let is_ours = |name: &&str| {
        name.starts_with('-')
            || EXTENSIONS
                .split(' ')
                .any(|it| it == name.trim_start_matches('+'))
    };
    Some(match words(&given.value).iter().all(is_ours) {
        true => Advice::settled("Postino has these Sieve extensions."),
        false => Advice::lacking(
            "Postino lacks one of these extensions, such as notify or vnd.dovecot.pipe. The import names each script \
             that needs one. See sieve.md.",
        ),
    })
}

pub(super) fn location(given: &Given<'_>) -> Option<Advice> {
    if within(given, "namespace").is_some() {
        return Some(Advice::settled("It is part of the advice for its section."));
    }
    let advice =
        Advice::same("Copy the mail over IMAP, or from Maildir or mbox files. See migrate.md.");
    let advice = advice.run("migrate imap HOST --accounts FILE");
    Some(
        match given.value.starts_with("maildir") || given.value.starts_with("mbox") {
            true => advice.run("import ADDRESS FILE"),
            false => advice,
        },
    )
}

pub(super) fn namespace(given: &Given<'_>) -> Option<Advice> {
    let has_prefix = given.other("prefix").is_some();
    Some(match given.other("type").as_deref() {
        Some("shared") => Advice::same(
            "Shares come with the mail. Clients see them under another prefix. See sharing.md.",
        ),
        Some("public") => {
            Advice::by_hand("Import its Maildir into a shared mailbox. See sharing.md.")
                .run("import ADDRESS FILE")
        }
        _ if has_prefix || given.other("separator").is_some_and(|it| it != "/") => Advice::lacking(
            "Folders have no prefix, and / as their separator. A client may download a folder again whose name \
             changes. See migrate.md.",
        ),
        _ => Advice::settled("Folders and their special uses come with the mail."),
    })
}

pub(super) fn expunge(given: &Given<'_>) -> Option<Advice> {
    let age = seconds(&given.value, 1)?;
    let folder = given
        .other("special_use")
        .or_else(|| within(given, "mailbox").map(str::to_owned));
    let folder = folder
        .unwrap_or_default()
        .to_ascii_lowercase()
        .replace("spam", "junk");
    let mut roles = ["inbox", "archive", "drafts", "junk", "sent", "trash"].into_iter();
    Some(
        match roles.find(|it| *it == folder.trim_start_matches('\\')) {
            _ if age == 0 => Advice::off(),
            Some(role) => Advice::same("Set it for each domain. See recovery.md.")
                .run(&format!("retention set DOMAIN {role} {}", duration(age))),
            None => Advice::lacking(
                "Retention rules apply only to INBOX and to folders with a special use. See recovery.md.",
            ),
        },
    )
}

fn quota(bytes: Option<u64>, messages: Option<u32>) -> Advice {
    let mut advice =
        Advice::same("It applies to accounts that are created afterwards. See accounts.md.");
    if let Some(bytes) = bytes {
        advice = advice.set_text("store.quota_size", size(bytes));
    }
    if let Some(messages) = messages {
        advice = advice.set("store.quota_messages", messages);
    }
    advice
}

fn folder_quota() -> Advice {
    Advice::settled(
        "One quota covers all folders. A user with a full mailbox can still delete mail.",
    )
}

/// `*:storage=1G:messages=1000`
pub(super) fn quota_rule(given: &Given<'_>) -> Option<Advice> {
    let Some(limits) = given.value.strip_prefix("*:") else {
        return Some(folder_quota());
    };
    let (mut bytes, mut messages) = (None, None);
    for limit in limits.split(':') {
        match limit.split_once('=')? {
            // Without a unit, this one is in KiB.
            ("storage", value) if value.parse::<u64>().is_ok() => {
                bytes = Some(values::bytes(&format!("{value}k"))?)
            }
            ("storage" | "bytes", value) => bytes = Some(values::bytes(value)?),
            ("messages", value) => messages = Some(value.parse().ok()?),
            _ => return None,
        }
    }
    Some(quota(bytes, messages))
}

pub(super) fn quota_limit(given: &Given<'_>) -> Option<Advice> {
    Some(match given.value.as_str() {
        _ if within(given, "mailbox").is_some() => folder_quota(),
        "unlimited" => Advice::off(),
        value if given.setting.name.ends_with("size") => quota(Some(values::bytes(value)?), None),
        value => quota(None, Some(value.parse().ok()?)),
    })
}

/// `storage=95%% quota-warning 95 %u`, or in 2.4 only the number.
pub(super) fn quota_warning(given: &Given<'_>) -> Option<Advice> {
    if given.value.starts_with('-') || given.other("threshold").is_some_and(|it| it == "under") {
        return Some(Advice::settled("Postino warns only when the usage rises."));
    }
    let number = given
        .value
        .trim_start_matches("storage=")
        .split('%')
        .next()?;
    let percent = number
        .parse::<u8>()
        .ok()
        .filter(|it| (10..=100).contains(it))?;
    let advice =
        Advice::same("Put all thresholds into one list. Postino writes the warning itself.");
    Some(advice.set("quota.warn_at", format!("[{percent}]")))
}

fn script(kind: &str) -> Advice {
    match kind {
        "before" | "after" => Advice::by_hand(
            "Store it for each domain. Postino moves spam to Junk without a script. See sieve.md.",
        )
        .run(&format!("sieve put --domain DOMAIN --{kind} FILE")),
        "global" => Advice::by_hand("Store each script that others include. See sieve.md.")
            .run("sieve put --global NAME FILE"),
        "default" | "discard" => {
            Advice::lacking("Use a domain's script that runs after the user's. See sieve.md.")
                .run("sieve put --domain DOMAIN --after FILE")
        }
        _ => Advice::settled("Users' scripts come with the mail. See sieve.md."),
    }
}

/// `sieve_before` and its kind.
pub(super) fn script_setting(given: &Given<'_>) -> Option<Advice> {
    let kind = given.setting.name.split('_').nth(1)?;
    Some(script(
        kind.trim_end_matches(|it: char| it.is_ascii_digit()),
    ))
}

pub(super) fn script_section(given: &Given<'_>) -> Option<Advice> {
    let is_imap = given.other("cause").is_some()
        || !given
            .setting
            .sections
            .iter()
            .all(|it| it.kind == "protocol");
    Some(match is_imap {
        true => Advice::lacking(IMAP_SIEVE),
        false => script(&given.other("type").unwrap_or_default()),
    })
}

pub(super) const IMAP_SIEVE: &str = "The spam filter learns from moves into and out of Junk. Postino runs no scripts for IMAP. See spam-training.md.";

pub(super) fn uidl(given: &Given<'_>) -> Option<Advice> {
    let value = given.value.replace(' ', "");
    Some(
        match ["%08Xu%08Xv", "%{uid|hex(8)}%{uidvalidity|hex(8)}"].contains(&value.as_str()) {
            true => Advice::settled("Imports assume this format."),
            false => Advice::by_hand(
                "Import the files with this format, or POP3 clients download their mail again.",
            )
            .run("import ADDRESS FILE --pop3-uidl-format FORMAT"),
        },
    )
}

pub(super) fn redirects(given: &Given<'_>) -> Option<Advice> {
    let count: u32 = given.value.parse().ok()?;
    let advice = Advice::same("").set("store.sieve_max_redirects", count.min(100));
    Some(match count > 100 {
        true => advice.but("Postino allows at most 100."),
        false => advice,
    })
}

pub(super) fn line_length(given: &Given<'_>) -> Option<Advice> {
    let bytes = values::bytes(&given.value).filter(|it| *it >= 8192)?;
    Some(Advice::same("").set_text("access.imap.max_line", size(bytes)))
}

pub(super) fn certificate(given: &Given<'_>) -> Option<Advice> {
    if within(given, "local_name")
        .or(within(given, "local"))
        .is_some()
    {
        return Some(Advice::by_hand(
            "List further certificates in `tls.extra_certificates`. See configure.md.",
        ));
    }
    let file = |names: [&str; 3]| {
        let value = names.iter().find_map(|it| given.other(it))?;
        path(value.trim_start_matches('<')).map(str::to_owned)
    };
    let certificate = file(["ssl_cert", "ssl_server_cert_file", "cert_file"]);
    // doveconf hides the key's path.
    let key = file(["ssl_key", "ssl_server_key_file", "key_file"]);
    Some(tls_files(
        certificate.as_deref().unwrap_or("FILE"),
        key.as_deref().unwrap_or("FILE"),
    ))
}

pub(super) fn tls_version(given: &Given<'_>) -> Option<Advice> {
    let version = given
        .value
        .replace("LATEST", "TLSv1.3")
        .replace("ANY", "TLSv1");
    server_versions(&format!(">={version}"))
}

pub(super) fn executable(given: &Given<'_>) -> Option<Advice> {
    Some(match given.value.starts_with("script-login") {
        true => Advice::lacking(
            "Postino runs no script at login. It records each account's logins itself.",
        )
        .run("account logins ADDRESS"),
        false => Advice::settled("It concerns Dovecot's own files and processes."),
    })
}
