//! Domains, accounts and aliases (ADDRESS_CLASS_README).

use super::ports::Port;
use crate::advice::Advice;
use crate::read::MAIN;
use crate::site::{Given, Site};
use crate::values::{host, path, words};

/// The lists of hosted domains. The first that has a domain decides its class.
const CLASSES: [&str; 3] = [
    "mydestination",
    "virtual_alias_domains",
    "virtual_mailbox_domains",
];

/// The domains of a list, without the names that only mean this host.
struct Domains {
    names: Vec<String>,
    /// Whether it also has tables, patterns, exclusions or unknown variables.
    has_more: bool,
}

impl Domains {
    fn new(list: &str) -> Self {
        let is_local = |word: &str| {
            word.split('.').next() == Some("localhost") || word.ends_with(".localdomain")
        };
        let (mut names, mut has_more) = (Vec::<String>::new(), false);
        for word in words(list).into_iter().filter(|it| !is_local(it)) {
            match host(word) {
                Some(name) if name.contains('.') && !names.contains(&name) => names.push(name),
                Some(_) => {}
                None => has_more = true,
            }
        }
        Self { names, has_more }
    }

    fn of(site: &Site<'_>, parameter: &str) -> Self {
        Self::new(&site.value(MAIN, parameter))
    }

    fn is_empty(&self) -> bool {
        self.names.is_empty() && !self.has_more
    }
}

/// The domain of `mydestination` that gets the accounts. All of its domains share one set of names.
fn local_domain(site: &Site<'_>) -> Option<String> {
    let [own, origin, domain] =
        ["myhostname", "myorigin", "mydomain"].map(|it| host(&site.value(MAIN, it)));
    let names = Domains::of(site, "mydestination")
        .names
        .into_iter()
        .map(Some);
    names.min_by_key(|it| (*it == own, *it != origin, *it != domain))?
}

fn add_domains(mut advice: Advice, names: &[String], has_more: bool) -> Advice {
    for name in names {
        advice = advice.run(&format!("domain add {name}"));
    }
    match has_more {
        true => advice
            .but("This command reads no table, and does not know the host's name.")
            .run("domain add DOMAIN"),
        false => advice,
    }
}

/// `mydestination`
pub(super) fn local_domains(given: &Given<'_>) -> Option<Advice> {
    let domains = Domains::new(&given.value);
    if domains.is_empty() {
        return Some(Advice::settled(
            "It names only this host, as localhost or without a domain. Postino takes no mail for those names. For mail from cron, see sendmail.md.",
        ));
    }
    let text = "These domains share one set of names, so one gets the accounts, and the others are its domain aliases.";
    let is_shared = domains.names.len() > 1 || domains.has_more;
    let advice = Advice::same(if is_shared {
        text
    } else {
        "Add each domain that receives mail."
    });
    let mut advice = add_domains(advice, &domains.names, domains.has_more);
    if let Some(main) = local_domain(given.site) {
        for name in domains.names.iter().filter(|it| **it != main) {
            advice = advice.run(&format!("domain alias add {name} {main}"));
        }
    }
    Some(advice.but_if(
        is_shared && given.other("virtual_alias_maps").is_some(),
        "The entries of virtual_alias_maps for that domain, and its catch-all, then apply to the others too.",
    ))
}

/// `virtual_alias_domains` and `virtual_mailbox_domains`
pub(super) fn virtual_domains(given: &Given<'_>) -> Option<Advice> {
    let mut domains = Domains::new(&given.value);
    if domains.is_empty() {
        return Some(Advice::settled("It names only this host."));
    }
    let count = domains.names.len();
    for class in CLASSES.iter().take_while(|it| **it != given.setting.name) {
        let earlier = Domains::of(given.site, class).names;
        domains.names.retain(|it| !earlier.contains(it));
    }
    let advice = add_domains(
        Advice::same("Add each domain that receives mail."),
        &domains.names,
        domains.has_more,
    );
    Some(advice.but_if(
        domains.names.len() < count,
        "A domain is in two lists. Postfix prefers mydestination, and then virtual_alias_domains.",
    ))
}

pub(super) fn any_recipient() -> Advice {
    Advice::lacking("Postfix accepts every recipient, and Postino refuses unknown ones. To accept them, add a catch-all.")
        .run("alias add @DOMAIN ADDRESS")
}

/// `local_recipient_maps` and `virtual_mailbox_maps`
pub(super) fn accounts(given: &Given<'_>) -> Option<Advice> {
    let is_local = given.setting.name == "local_recipient_maps";
    let class = if is_local {
        "mydestination"
    } else {
        "virtual_mailbox_domains"
    };
    if Domains::of(given.site, class).is_empty() {
        return Some(Advice::settled("No domain has such recipients."));
    }
    Some(match (given.value.is_empty(), is_local) {
        (true, _) => any_recipient(),
        (false, true) => {
            let domain = local_domain(given.site).unwrap_or_else(|| "DOMAIN".to_owned());
            Advice::same("Import the system users that get mail, from CSV. Postino reads no .forward file. See import-accounts.md.")
                .run(&format!("account import FILE --domain {domain}"))
        }
        (false, false) => Advice::same(
            "Import the accounts from Dovecot's passwd-file or from CSV. See import-accounts.md.",
        )
        .run("account import FILE"),
    })
}

pub(super) fn has_relay_domains(site: &Site<'_>) -> bool {
    !Domains::of(site, "relay_domains").is_empty()
}

pub(super) fn relay_domains(given: &Given<'_>) -> Option<Advice> {
    let parents = given
        .other("parent_domain_matches_subdomains")
        .unwrap_or_default();
    let has_subdomains = words(&parents).contains(&"relay_domains");
    let hosted: Vec<String> = CLASSES
        .iter()
        .flat_map(|it| Domains::of(given.site, it).names)
        .collect();
    let (mut patterns, mut has_more) = (Vec::<String>::new(), false);
    for word in words(&given.value) {
        // A leading dot means subdomains only if a plain name does not.
        let below = word.strip_prefix('.').filter(|_| !has_subdomains);
        let domains = Domains::new(below.unwrap_or(word));
        has_more |= domains.has_more;
        for name in domains.names {
            let own = (below.is_none() && !hosted.contains(&name)).then(|| name.clone());
            let subdomains = (below.is_some() || has_subdomains).then(|| format!(".{name}"));
            for pattern in own.into_iter().chain(subdomains) {
                if !patterns.contains(&pattern) {
                    patterns.push(pattern);
                }
            }
        }
    }
    let mut advice = Advice::same(
        "An entry `.DOMAIN` in `routing.relay_domains` stands for the subdomains. See routing.md.",
    );
    if patterns.is_empty() && !has_more {
        return Some(Advice::settled("It names only hosted domains."));
    }
    if !patterns.is_empty() {
        advice = advice.set_list("routing.relay_domains", &patterns);
        let verifies = Port::all(given.site)
            .iter()
            .any(|it| it.mentions("reject_unverified_recipient"));
        if !verifies && given.other("relay_recipient_maps").is_none() {
            advice.text.push_str(" Postfix accepts every recipient there. Without the last line, Postino asks the next hop first.");
            advice = advice.set_text("routing.verify_recipients", "off");
        }
    }
    Some(advice.but_if(has_more, "Add the domains of the tables and patterns."))
}

pub(super) fn origin(given: &Given<'_>) -> Option<Advice> {
    Some(match host(&given.value) {
        Some(domain) => Advice::same(&format!(
            "For local programs, set `domain` in sendmail.toml to {domain}. See sendmail.md."
        )),
        None => Advice::by_hand(
            "This command reads no file. Set `domain` in sendmail.toml to the name in it. The alias import assumes that \
             it is in mydestination: if not, give each target its domain. See sendmail.md.",
        ),
    })
}

/// The tables of `alias_maps`, which apply only to the domains of `mydestination`.
fn local_aliases(site: &Site<'_>) -> String {
    match Domains::of(site, "mydestination").is_empty() {
        true => String::new(),
        false => site.value(MAIN, "alias_maps"),
    }
}

/// One import for `virtual_alias_maps` and `alias_maps`, in the order in which Postfix searches them.
pub(super) fn aliases(given: &Given<'_>) -> Option<Advice> {
    let (first, second) = (
        given.site.value(MAIN, "virtual_alias_maps"),
        local_aliases(given.site),
    );
    if given.setting.name == "alias_maps" {
        if second.is_empty() {
            return Some(Advice::settled(
                "It applies only to this host's own names. `postino sendmail` reads /etc/aliases itself.",
            ));
        } else if !first.is_empty() {
            return Some(Advice::settled(
                "It is part of the advice for virtual_alias_maps.",
            ));
        }
    }
    let mut files: Vec<&str> = Vec::new();
    for table in words(&first).into_iter().chain(words(&second)) {
        let (kind, name) = table
            .trim_start_matches("proxy:")
            .split_once(':')
            .unwrap_or(("hash", table));
        let is_text = ["hash", "btree", "lmdb", "cdb", "dbm", "texthash"].contains(&kind);
        let file = path(name).filter(|_| is_text).unwrap_or("FILE");
        if !files.contains(&file) {
            files.push(file);
        }
    }
    // Postfix appends myorigin to a target without a domain.
    let origin = host(&given.site.value(MAIN, "myorigin")).filter(|it| it.contains('.'));
    let local = Domains::of(given.site, "mydestination");
    let is_apart = !local.is_empty() && origin.as_ref().is_some_and(|it| !local.names.contains(it));
    let domain = match local_domain(given.site) {
        None if local.has_more => Some("DOMAIN".to_owned()),
        main => main.or(origin),
    };
    let is_unknown = domain.as_deref() == Some("DOMAIN");
    let domain = domain
        .map(|it| format!(" --domain {it}"))
        .unwrap_or_default();
    let mut advice = Advice::same(
        "Run it once the accounts exist. The first entry for a name applies. The import names each entry that it \
         skips, and then exits with 1. A catch-all takes no mail for an account or another alias. See import-accounts.md.",
    );
    if !first.is_empty() && !second.is_empty() {
        advice.text.push_str(" Unlike in Postfix, an account's forwarding also applies to mail that comes through alias_maps.");
    }
    Some(
        advice
            .but_if(files.contains(&"FILE"), "Export a database as CSV first. Regular expressions are not supported.")
            .but_if(is_unknown, "DOMAIN is the domain of mydestination that has the accounts.")
            .but_if(is_apart, "Postfix sends a target without a domain to myorigin, which is not in mydestination. Give each such target its domain.")
            .run(&format!("alias import {}{domain}", files.join(" "))),
    )
}

/// `propagate_unmatched_extensions`
pub(super) fn tags(given: &Given<'_>) -> Option<Advice> {
    let kinds = words(&given.value);
    let passes_on = (kinds.contains(&"virtual") && given.other("virtual_alias_maps").is_some())
        || (kinds.contains(&"alias") && !local_aliases(given.site).is_empty());
    Some(
        match passes_on && given.other("recipient_delimiter").is_some() {
            true => Advice::same(
                "An alias passes no tag on. If jobs@ leads to pat@, mail for jobs+cook@ reaches pat+cook@ in Postfix, and \
             pat@ in Postino. Where a target sorts by tag, add an alias for each tag.",
            ),
            false => Advice::settled("No alias passes a tag on, as in Postino."),
        },
    )
}

pub(crate) fn delimiters(given: &Given<'_>) -> Option<Advice> {
    let value = given.value.as_str();
    if value == "+" {
        return Some(Advice::settled("Postino behaves the same."));
    }
    if given.setting.line == 0
        && CLASSES
            .iter()
            .all(|it| Domains::of(given.site, it).is_empty())
        && given.other("virtual_alias_maps").is_none()
    {
        return Some(Advice::off());
    }
    let others: String = "-_.=".chars().filter(|it| value.contains(*it)).collect();
    let mut advice = Advice::same("See Subaddresses in accounts.md.")
        .but_if(!value.contains('+'), "In Postino, + is always a delimiter: mail for ann+news@ reaches ann@, and neither bounces nor goes to a catch-all.")
        .but_if(!value.chars().all(|it| "+-_.=".contains(it)), "The only other delimiters are - _ . and =.");
    if !others.is_empty() {
        advice = advice.set_text("directory.recipient_delimiters", format!("+{others}"));
    }
    Some(advice)
}
