//! Follows the targets of an alias as routing does, and names what keeps mail from them.

use std::collections::{HashMap, HashSet, VecDeque};

use postino_proto::admin::v1::CheckAliasResponse;
use postino_resolver::{self as resolver, Form, Name, Purpose, Walk};
use postino_store_db::{DbError, Space};
use postino_store_state::model::directory::AddressRow;
use postino_store_state::model::{Rows, addresses, domain_sending};
use postino_types::EmailAddress;

/// The default of `routing.alias_targets`. The store does not know routing's settings.
const USUAL_TARGETS: usize = 1000;
/// The default of `routing.alias_depth`.
const USUAL_DEPTH: usize = 10;
/// Addresses that one check follows. The others count as deliverable.
const FOLLOWED: usize = 20_000;

/// What takes the mail for an address.
pub(super) enum Taker {
    /// A mailbox, the postmaster or another server.
    Recipient,
    Alias(Vec<String>),
    CatchAll(Vec<String>),
    Nobody,
}

/// Resolves one address, without following its targets.
pub(super) fn resolve(rows: &impl Rows, space: Space, address: &str) -> Result<Taker, DbError> {
    let Ok(address) = address.parse::<EmailAddress>() else {
        return Ok(Taker::Nobody);
    };
    let walk = Walk::new(Name::from(&address), Purpose::Delivery).with_max_aliases(0);
    let walk = addresses::finish(rows, space, walk)?;
    let Some(step) = walk.steps().first() else {
        return Ok(Taker::Nobody);
    };
    let is_localhost = step.address.domain.split('.').next() == Some("localhost");
    Ok(match (&step.taker, step.form) {
        // Routing sends no mail to its own host.
        (resolver::Taker::Outside, _) if is_localhost => Taker::Nobody,
        _ if step.address.is_postmaster() => Taker::Recipient,
        (resolver::Taker::Alias(targets), Form::CatchAll) => Taker::CatchAll(targets.clone()),
        (resolver::Taker::Alias(targets), _) => Taker::Alias(targets.clone()),
        (resolver::Taker::Nobody, _) => {
            let domains = (address.domain().as_str(), &*step.address.domain);
            match domain_sending::covering(rows, space, domains)?.send_only {
                true => Taker::Recipient,
                false => Taker::Nobody,
            }
        }
        _ => Taker::Recipient,
    })
}

/// The addresses behind some targets, in lower case.
#[derive(Default)]
struct Graph {
    /// The aliases that name each address.
    sources: HashMap<String, Vec<String>>,
    recipients: Vec<String>,
    missing: HashSet<String>,
    caught: HashSet<String>,
    depth: usize,
}

type Resolve<'a> = &'a dyn Fn(&str) -> Result<Taker, DbError>;

impl Graph {
    fn behind(own: &str, targets: &[String], resolve: Resolve<'_>) -> Result<Self, DbError> {
        let mut graph = Self::default();
        let mut seen = HashSet::from([own.to_ascii_lowercase()]);
        let first = |target: &String| (target.to_ascii_lowercase(), 1);
        let mut open: VecDeque<(String, usize)> = targets.iter().map(first).collect();
        while let Some((address, depth)) = open.pop_front() {
            if !seen.insert(address.clone()) {
                continue;
            }
            graph.depth = depth;
            let taker = match seen.len() > FOLLOWED {
                true => Taker::Recipient,
                false => resolve(&address)?,
            };
            if matches!(taker, Taker::CatchAll(_)) {
                graph.caught.insert(address.clone());
            }
            match taker {
                Taker::Recipient => graph.recipients.push(address),
                Taker::Nobody => graph.missing.extend([address]),
                Taker::Alias(targets) | Taker::CatchAll(targets) => {
                    for target in targets.iter().map(|one| one.to_ascii_lowercase()) {
                        let sources = graph.sources.entry(target.clone()).or_default();
                        sources.push(address.clone());
                        open.push_back((target, depth + 1));
                    }
                }
            }
        }
        Ok(graph)
    }

    /// The addresses from which mail reaches a recipient.
    fn deliverable(&self) -> HashSet<&String> {
        let mut open: Vec<&String> = self.recipients.iter().collect();
        let mut found = HashSet::new();
        while let Some(address) = open.pop() {
            if found.insert(address) {
                open.extend(self.sources.get(address).into_iter().flatten());
            }
        }
        found
    }
}

/// The problems of an alias, or of an account's forwarding.
pub(super) fn check(row: &AddressRow, resolve: Resolve<'_>) -> Result<CheckAliasResponse, DbError> {
    let targets = row.forward.as_ref().map_or(&row.targets, |it| &it.targets);
    let graph = Graph::behind(&row.address, targets, resolve)?;
    let (own, deliverable) = (&row.address, graph.deliverable());
    let (mut dead_targets, mut warnings) = (Vec::new(), Vec::new());
    for target in targets {
        let key = target.to_ascii_lowercase();
        if !deliverable.contains(&key) {
            let why = match graph.missing.contains(&key) {
                true => "no such account or alias; it gets mail only if it has an address route",
                false => "it leads only to missing addresses, or back to this one",
            };
            warnings.push(format!("{own}: target {target}: {why}"));
            dead_targets.push(target.clone());
        } else if graph.caught.contains(&key) {
            let why = "only the catch-all takes this address";
            warnings.push(format!("{own}: target {target}: {why}"));
        }
    }
    if let Some(domain) = own.strip_prefix("*@") {
        warnings.push(format!(
            "{own} takes only mail to this very address; the catch-all is @{domain}"
        ));
    }
    let reached = graph.recipients.len();
    if reached == 0 && row.account == 0 && !is_postmaster(own) {
        warnings.push(format!("{own} has no working target in the directory; without an address route, its mail is refused"));
    }
    if reached > USUAL_TARGETS {
        warnings.push(format!(
            "{own} has {reached} recipients; its mail is refused unless routing.alias_targets \
             (default {USUAL_TARGETS}) is at least that"
        ));
    }
    if graph.depth > USUAL_DEPTH {
        warnings.push(format!(
            "{own} is nested {} aliases deep; its mail is refused unless routing.alias_depth \
             (default {USUAL_DEPTH}) is at least that",
            graph.depth
        ));
    }
    Ok(CheckAliasResponse {
        dead_targets,
        warnings,
    })
}

/// Puts the targets whose account, group or alias was removed in front of the other problems.
pub(super) fn add_gone(found: &mut CheckAliasResponse, own: &str, gone: Vec<String>) {
    let warning = |target: &String| {
        format!(
            "{own}: target {target}: it was removed, and gets no mail until it is restored or set again"
        )
    };
    found.warnings.splice(..0, gone.iter().map(warning));
    found.dead_targets.splice(..0, gone);
}

/// Routing always finds a mailbox for the postmaster (RFC 5321 section 4.5.1).
fn is_postmaster(address: &str) -> bool {
    address.to_ascii_lowercase().starts_with("postmaster@")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The warnings for the alias `list`. Names that start with `u` are accounts, and `nN` is the top
    /// of a chain of N aliases.
    fn warnings(targets: &str) -> Vec<String> {
        let list = |text: &str| text.split(' ').map(str::to_owned).collect();
        let resolve = |address: &str| {
            Ok(match (address, address[1..].parse::<u8>()) {
                ("team", _) => Taker::Alias(list("gone u1 list")),
                ("loop", _) => Taker::Alias(list("list gone")),
                ("caught", _) => Taker::CatchAll(list("u1")),
                _ if address.starts_with('u') => Taker::Recipient,
                (_, Ok(1)) => Taker::Alias(list("u1")),
                (_, Ok(number)) => Taker::Alias(vec![format!("n{}", number - 1)]),
                _ => Taker::Nobody,
            })
        };
        let row = AddressRow {
            address: "list".to_owned(),
            targets: list(targets),
            ..AddressRow::default()
        };
        check(&row, &resolve).unwrap().warnings
    }

    #[test]
    fn targets_that_get_no_mail_are_named() {
        assert_eq!(warnings("U1 team n9"), [""; 0]);
        let expected = [
            "list: target Gone: no such account or alias; it gets mail only if it has an address route",
            "list: target caught: only the catch-all takes this address",
        ];
        assert_eq!(warnings("u1 Gone caught"), expected);
        let expected = [
            "list: target loop: it leads only to missing addresses, or back to this one",
            "list has no working target in the directory; without an address route, its mail is refused",
        ];
        assert_eq!(warnings("loop"), expected);
    }

    #[test]
    fn an_asterisk_is_not_a_catch_all() {
        let row = AddressRow {
            address: "*@x.test".to_owned(),
            targets: vec!["u1".to_owned()],
            ..AddressRow::default()
        };
        let found = check(&row, &|_| Ok(Taker::Recipient)).unwrap();
        assert_eq!(
            found.warnings,
            ["*@x.test takes only mail to this very address; the catch-all is @x.test"]
        );
    }

    #[test]
    fn the_limits_of_routing_count_nested_aliases() {
        let users: Vec<String> = (2..=1001).map(|number| format!("u{number}")).collect();
        assert_eq!(warnings(&users.join(" ")), [""; 0]);
        assert!(warnings(&(users.join(" ") + " team"))[0].contains("1001 recipients"));
        assert!(warnings("n10")[0].contains("nested 11 aliases deep"));
    }
}
