//! What must hold in every graph, for a message and for each reply and bounce that it causes.

use std::collections::BTreeSet;
use std::slice;

use anyhow::{Context, Result, ensure};

use super::graph::{DEAD, Edges, Graph, Host, Node};
use super::journey::Journey;
use super::mail::{Arrival, Mail, fields};
use super::site::{Outcome, Site};

/// The sender that [`Host::Answers`] claims.
const THIRD_PARTY: &str = "third@other.test";

/// A new message.
struct Message {
    mail: Mail,
    /// Set if it goes to a return path: the sender for whom that stands.
    returns_to: Option<String>,
    /// The cluster has written it, and may take it for a forgery when it comes back.
    is_notice: bool,
}

pub(super) async fn hold(site: &mut Site, graph: &Graph, mail: Mail) -> Result<()> {
    site.build(graph).await?;
    let mut open = vec![Message {
        mail,
        returns_to: None,
        is_notice: false,
    }];
    while let Some(message) = open.pop() {
        let journey = Journey::of(site, graph, message.mail.clone()).await?;
        check(graph, &message, &journey).with_context(|| format!("{:?}", message.mail))?;
        open.extend(reactions(graph, &message, &journey));
    }
    Ok(())
}

/// The messages that other servers send in turn. One of each kind is enough for an address.
fn reactions(graph: &Graph, message: &Message, journey: &Journey) -> Vec<Message> {
    let mut returns = BTreeSet::from_iter(journey.refused().map(|(mail, _)| ("", &mail.sender)));
    returns.extend(
        journey
            .copies()
            .filter_map(|copy| match graph.node(&copy.at) {
                Node::Outside(Host::Bounces) => Some(("", &copy.sender)),
                Node::Outside(Host::Answers) if message.returns_to.is_none() => {
                    Some((THIRD_PARTY, &copy.sender))
                }
                _ => None,
            }),
    );
    returns.retain(|(_, path)| path.ends_with("@example.org"));
    let mut messages = Vec::from_iter(returns.into_iter().map(|(sender, path)| Message {
        mail: Mail::new(sender, &[path]),
        returns_to: Some(message.mail.sender.clone()),
        is_notice: false,
    }));
    if let Node::Outside(Host::Forwards(target)) = graph.node(&message.mail.sender) {
        let notices = [true, false].map(|dsn| journey.notices().find(|it| it.is_dsn() == dsn));
        messages.extend(notices.into_iter().flatten().map(|notice| Message {
            mail: notice.forwarded_to(target),
            returns_to: None,
            is_notice: true,
        }));
    }
    messages
}

fn check(graph: &Graph, message: &Message, journey: &Journey) -> Result<()> {
    let sender = &message.mail.sender;
    let mut rounds = &journey.0[..];
    if let Some(original_sender) = &message.returns_to {
        let outcome = &rounds[0].1;
        let arrivals = outcome.copies.iter().chain(&outcome.notices);
        ensure!(
            arrivals
                .map(|it| (&it.at, &it.sender))
                .eq([(original_sender, sender)]),
            "an SRS address must lead to its sender, and make no other: {outcome:#?}"
        );
        rounds = &rounds[1..];
    }
    for (mail, outcome) in rounds {
        copies_are_bounded(graph, mail, outcome)
            .and_then(|()| only_the_sender_is_told(sender, outcome))
            .and_then(|()| nothing_is_lost_silently(sender, outcome))
            .and_then(|()| {
                outcome
                    .copies
                    .iter()
                    .try_for_each(|it| took_a_simple_path(graph, mail, it))
            })
            .with_context(|| {
                format!(
                    "to {:?} after {:?}: {outcome:#?}",
                    mail.recipients,
                    fields(&mail.text, "Delivered-To")
                )
            })?;
    }
    match rounds.first() {
        Some((mail, _)) if !message.is_notice => everyone_is_reached(graph, mail, journey),
        _ => Ok(()),
    }
}

/// An address gets one copy if the recipients lead to it, and one for each redirect that does. So an address
/// that nobody has named gets nothing.
fn copies_are_bounded(graph: &Graph, mail: &Mail, outcome: &Outcome) -> Result<()> {
    let reached = graph.reach(&mail.recipients, Edges::Hosted);
    let mut allowed = Vec::from_iter(graph.reach(&mail.recipients, Edges::Directory));
    for (_, account) in graph.accounts().filter(|(it, _)| reached.contains(*it)) {
        for target in &account.redirect.targets {
            allowed.extend(graph.reach(slice::from_ref(target), Edges::Directory));
        }
    }
    for copy in &outcome.copies {
        let place = allowed.iter().position(|it| *it == copy.at);
        allowed.swap_remove(place.with_context(|| format!("too many copies for {}", copy.at))?);
    }
    Ok(())
}

fn only_the_sender_is_told(sender: &str, outcome: &Outcome) -> Result<()> {
    let mut away = BTreeSet::new();
    for notice in &outcome.notices {
        ensure!(
            notice.at == sender && notice.sender.is_empty(),
            "astray: {notice:?}"
        );
        ensure!(
            notice.is_dsn() || away.insert(fields(&notice.text, "From")),
            "a second vacation reply"
        );
    }
    Ok(())
}

fn nothing_is_lost_silently(sender: &str, outcome: &Outcome) -> Result<()> {
    let Outcome {
        reply,
        copies,
        notices,
    } = outcome;
    if reply.code != 250 {
        ensure!(
            copies.is_empty() && notices.is_empty(),
            "refused, but not stopped"
        );
    } else if copies.is_empty() || copies.iter().any(|it| it.at == DEAD) {
        ensure!(
            sender.is_empty() || notices.iter().any(Arrival::is_dsn),
            "no DSN"
        );
    }
    Ok(())
}

/// No address has passed the copy on twice. The header of a copy that leaves names a whole path of the graph.
fn took_a_simple_path(graph: &Graph, mail: &Mail, copy: &Arrival) -> Result<()> {
    let mut way = fields(&copy.text, "Delivered-To");
    if copy.folder.is_none() {
        way.insert(0, &copy.at);
        let new = &way[..way.len() - fields(&mail.text, "Delivered-To").len()];
        let mut next = mail.recipients.clone();
        for address in new.iter().rev() {
            ensure!(
                next.iter().any(|it| it == address),
                "no such path: {copy:?}"
            );
            next = graph.next(address, Edges::Hosted);
        }
        let has_srs = copy.sender.starts_with("SRS") && copy.sender.ends_with("@example.org");
        ensure!(
            if mail.sender.is_empty() {
                copy.sender.is_empty()
            } else {
                has_srs
            },
            "wrong sender: {copy:?}"
        );
    }
    let mut seen = BTreeSet::new();
    ensure!(
        way.iter().skip(1).all(|it| seen.insert(it)),
        "an address is twice on the path: {copy:?}"
    );
    Ok(())
}

fn everyone_is_reached(graph: &Graph, mail: &Mail, journey: &Journey) -> Result<()> {
    let names = |text: &str, field, address: &str| fields(text, field).concat().contains(address);
    let outcomes = Vec::from_iter(journey.0.iter().map(|(_, it)| it));
    for address in graph.reach(&mail.recipients, Edges::Certain) {
        let (keeps, is_away) = match graph.node(&address) {
            Node::Account(it) if !it.forward.no_copy => (!it.redirect.no_copy, it.vacation),
            Node::Outside(_) => (true, false),
            _ => continue,
        };
        ensure!(
            !keeps || journey.copies().any(|it| it.at == address),
            "no copy for {address}: {outcomes:#?}"
        );
        if is_away && !mail.sender.is_empty() && names(&mail.text, "To", &address) {
            let has_replied = journey
                .notices()
                .any(|it| names(&it.text, "From", &address));
            ensure!(
                has_replied,
                "no vacation reply from {address}: {outcomes:#?}"
            );
        }
    }
    Ok(())
}
