//! `postino trace`: the story of a letter from the store's own records.

mod addresses;
mod event;
#[cfg(test)]
mod fixture;
mod focus;
mod outcomes;
mod reports;
mod rules;
mod search;
mod selection;
mod stopped;
mod top;
mod treatment;
mod unknown;

use std::collections::{HashSet, VecDeque};

use clap::Args;
use clap::builder::PossibleValuesParser;
use postino_client::{AdminClient, Tracker};
use postino_proto::admin::v1::{Timeline, TraceLetterRequest, TraceLetterResponse};
use postino_proto::mail::v1::TraceContext;
use postino_proto::outcome::Outcome;
use postino_proto::store::v1::{LetterFate, RecipientStatus};
use postino_types::QueueId;
use serde::Serialize;

use super::queue::waiting::{Wait, Waits, may_wait};
use super::queue::{HELD, trace_id};
use super::target::Target;
use super::{AdminError, output};
use event::Event;
use outcomes::RecipientOutcome;
use search::{SearchArgs, search};
use selection::Unlisted;

/// The arguments of `postino trace`.
#[derive(Debug, Args)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub struct TraceArgs {
    /// The queue id, as shown in the SMTP reply, the Received field and the logs.
    #[arg(required_unless_present_any = ["search", "outcome"], conflicts_with = "search")]
    queue_id: Option<String>,
    /// With a queue id: show only the recipients with this outcome. In a search, 'unknown' finds likely duplicates:
    /// the client got a temporary error, but the store may have accepted the message.
    #[arg(long, value_parser = outcome_names(), conflicts_with = "top")]
    outcome: Option<String>,
    #[command(flatten)]
    search: SearchArgs,
    #[command(flatten)]
    pub target: Target,
}

fn outcome_names() -> PossibleValuesParser {
    PossibleValuesParser::new(selection::OUTCOMES.into_iter().chain([unknown::OUTCOME]))
}

const COLUMNS: [&str; 5] = ["at", "recipient", "what", "remote", "reply"];
/// Where more is.
const ELSEWHERE: &str = "each attempt also has a line in the log of the queue process, by queue_id, and \
                         a span in Jaeger, by mail.queue_id";
/// A search is limited in time and in size.
const INCOMPLETE: &str = "a part of the tracking history was not read, so outcomes may be missing; \
                          search for a recipient with --queue-id and --to";

/// A letter, and what happened to it.
#[derive(Debug, Serialize)]
struct Story {
    queue_id: String,
    /// Empty if it is not known.
    trace_id: String,
    /// "queued", "settled", "filed", "given up", "unknown" (as in a search) or "forgotten". It is "queued" also while
    /// only group members or redirects wait.
    state: &'static str,
    /// The key with which an application has sent it.
    #[serde(skip_serializing_if = "Option::is_none")]
    api_key: Option<ApiKey>,
    events: Vec<Event>,
    /// From the tracking history; also of redirects and group members.
    outcomes: Vec<RecipientOutcome>,
    /// The sites at which it, or a message that was made of it, waits for its turn.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waits_for: Vec<Wait>,
    /// The queue ids of those among them that may wait, each with its envelope sender.
    #[serde(skip)]
    remote_ids: Vec<(String, String)>,
}

#[derive(Debug, Serialize)]
struct ApiKey {
    id: String,
    name: String,
}

/// Runs `postino trace`.
#[postino_boxed::boxed(local)]
pub async fn run(arguments: TraceArgs) -> Result<(), AdminError> {
    match arguments.queue_id {
        Some(queue_id) => {
            show_history(&queue_id, arguments.outcome.as_deref(), arguments.target).await
        }
        None => search(arguments.search, arguments.outcome, arguments.target).await,
    }
}

async fn show_history(
    queue_id: &str,
    outcome: Option<&str>,
    target: Target,
) -> Result<(), AdminError> {
    let id = queue_id.parse::<QueueId>().map_err(|error| {
        AdminError::Input(match queue_id.contains('@') {
            true => format!(
                "{queue_id} is not a queue id; search with --to, --from or --message-id, as in: \
                 postino trace --to ADDRESS"
            ),
            false => format!("{queue_id}: {error}; the sender got it in the SMTP reply"),
        })
    })?;
    let request = TraceLetterRequest {
        queue_id: id.to_string(),
    };
    let mut known = target.admin()?.trace_letter(request).await?;
    if known.fate() == LetterFate::NeverSeen && unknown::is_recorded(id, &target).await? {
        // Ingress has given it up, but could not tell the store.
        known.set_fate(LetterFate::GivenUp);
    }
    let is_held = known.letter.as_ref().is_some_and(|one| one.remote_held);
    let mut story = story(id, &known).ok_or_else(|| {
        AdminError::Input(format!(
            "no message was accepted as {id}; the log of the ingress process lists the accepted ones"
        ))
    })?;
    let found = outcomes::timelines(id, &target).await;
    if !found.as_ref().is_some_and(outcomes::is_complete) {
        output::aside(&INCOMPLETE);
    }
    let tracked = found.unwrap_or_default().timelines;
    if story.trace_id.is_empty() {
        // A message that was delivered directly has no queue record.
        let mut events = tracked.iter().flat_map(|timeline| &timeline.events);
        let traced = events.find(|it| it.queue_id == story.queue_id && Tracker::is_traced(it));
        story.trace_id = traced.map(|it| it.trace_id.clone()).unwrap_or_default();
    }
    story.outcomes = tracked.iter().flat_map(outcomes::with_queued).collect();
    let continued = outcomes::elsewhere(&known, &tracked, &target).await;
    story.outcomes.extend(continued);
    outcomes::remove_superseded(&mut story.outcomes);
    let matched = rules::matched(id, &known, &tracked);
    let place = story.events.len().min(1);
    story.events.splice(place..place, matched);
    add_resubmitted(&mut story, &known, &target).await?;
    if story.state == "settled" && continues(&story.queue_id, &tracked, &target.admin()?).await {
        story.state = "queued";
    }
    story.events.extend(tracked.iter().flat_map(reports::of));
    let ids: Vec<String> = story.remote_ids.iter().map(|(id, _)| id.clone()).collect();
    let mut waits = Waits::of(&target.admin()?, &ids).await;
    let ids = story.remote_ids.iter();
    story.waits_for = ids.flat_map(|(id, from)| waits.take(id, from)).collect();
    waits.warn();
    if story.state != "queued" {
        // A second alias of one mailbox gets no outcome.
        story.outcomes.retain(|one| one.kind != Outcome::Queued);
    }
    let is_unknown = tracked.iter().any(Timeline::is_outcome_unknown);
    if is_unknown && story.state == "given up" {
        story.state = unknown::OUTCOME;
    }
    let all = Vec::from_iter(story.outcomes.iter().map(|one| one.kind));
    match outcome {
        // It concerns the whole message.
        Some(unknown::OUTCOME) if is_unknown => {}
        Some(name) => {
            selection::only(name, &mut story.outcomes, &mut story.events);
            if story.outcomes.is_empty() {
                output::aside(&format_args!("no recipient has the outcome {name}"));
            }
        }
        None => story.outcomes.retain(|one| one.kind != Outcome::Queued),
    }
    if target.json {
        output::done(true, "", &story);
        return Ok(());
    }
    let unlisted = match outcome {
        Some(_) => Unlisted::default(),
        None => Unlisted::take(&mut story.outcomes),
    };
    story.events.retain(|it| !unlisted.has(&it.recipient));
    print(story, all, &target.admin()?.jaeger_url().await);
    unlisted.hint(&id.to_string());
    if is_held {
        output::aside(&HELD);
    }
    output::aside(&ELSEWHERE);
    Ok(())
}

/// `all` has the outcome of every recipient, also of those that `story` does not list.
fn print(mut story: Story, all: Vec<Outcome>, jaeger_url: &str) {
    output::line(&format_args!("{}: {}", story.queue_id, story.state));
    if !story.trace_id.is_empty() {
        output::line(&format_args!("trace {}", story.trace_id));
    }
    if let Some(url) = TraceContext::url(jaeger_url, &story.trace_id) {
        output::line(&output::harmless(&url));
    }
    if let Some(ApiKey { id, name }) = &story.api_key {
        output::line(&format_args!("sent with the API key {name:?}, id {id}"));
    }
    if all.len() > 1 {
        output::line(&selection::totals_line(all));
    }
    let events: Vec<Event> = story.events.into_iter().map(Event::for_table).collect();
    output::rows(false, &COLUMNS, &events);
    // Failures come first.
    story.outcomes.sort_by_key(|one| one.kind);
    for outcome in &story.outcomes {
        output::line(&output::harmless(&outcome.in_full()));
    }
    for wait in &story.waits_for {
        wait.print();
    }
}

/// Whether a page of group members or a redirect of the message `own_id` is still in the queue.
async fn continues(own_id: &str, tracked: &[Timeline], admin: &AdminClient) -> bool {
    let mut unattempted = Vec::new();
    for timeline in tracked {
        let Some(first) = timeline.events.first().filter(|it| it.queue_id != own_id) else {
            continue;
        };
        let outcomes = timeline.outcomes();
        let has = |wanted: Outcome| outcomes.iter().any(|(_, outcome)| *outcome == wanted);
        if has(Outcome::Deferred) || has(Outcome::Quarantined) {
            return true;
        }
        // A redirect's timeline ends with its acceptance, so only the queue knows.
        if has(Outcome::Queued) {
            unattempted.push(first.queue_id.clone());
        }
    }
    let present = stopped::look_up(admin, unattempted).await;
    present.values().any(|now| now.is_queued)
}

/// Continues a message's history with its children, and that of a redirect or a scheduling message with the
/// messages that the queue has made of it.
async fn add_resubmitted(
    whole: &mut Story,
    known: &TraceLetterResponse,
    target: &Target,
) -> Result<(), AdminError> {
    let mut open = successors(known);
    while let Some(id) = open.pop_front() {
        let request = TraceLetterRequest {
            queue_id: id.to_string(),
        };
        let known = target.admin()?.trace_letter(request).await?;
        open.extend(successors(&known));
        if let Some(next) = story(id, &known) {
            // Its first event repeats who sent it.
            whole.events.extend(next.events.into_iter().skip(1));
            whole.remote_ids.extend(next.remote_ids);
            if next.state == "queued" {
                whole.state = next.state;
            }
        }
    }
    Ok(())
}

fn envelope_of(known: &TraceLetterResponse) -> Option<&postino_proto::mail::v1::Envelope> {
    let queued = known.letter.as_ref().and_then(|it| it.envelope.as_ref());
    queued.or(known.envelope.as_ref())
}

fn successors(known: &TraceLetterResponse) -> VecDeque<QueueId> {
    let envelope = envelope_of(known);
    let mut ids = VecDeque::new();
    for entry in &known.story {
        let resubmitted = envelope.and_then(|it| event::resubmitted(it, entry));
        let resubmitted = resubmitted.and_then(|id| id.parse::<QueueId>().ok());
        let mut ends = entry.ends.iter();
        let child = ends.find_map(|end| end.record().moved_to());
        ids.extend(resubmitted.or(child.map(|(_, id)| id)));
    }
    ids
}

/// `None` if there never was such a letter.
fn story(id: QueueId, known: &TraceLetterResponse) -> Option<Story> {
    let remote = known.letter.as_ref().filter(|letter| may_wait(letter));
    let remote = remote.and_then(|letter| letter.envelope.as_ref());
    let story = |state, trace_id, events| Story {
        queue_id: id.to_string(),
        trace_id,
        state,
        api_key: (known.api_key_id != 0).then(|| ApiKey {
            id: format!("{:016x}", known.api_key_id),
            name: known.api_key_name.clone(),
        }),
        events,
        outcomes: Vec::new(),
        waits_for: Vec::new(),
        remote_ids: Vec::from_iter(remote.map(|it| (id.to_string(), it.reverse_path.clone()))),
    };
    if let Some(letter) = &known.letter {
        let mut events = event::of_queue(id, letter, &known.story);
        events.extend(filtered(known));
        return Some(story("queued", trace_id(letter.trace.as_ref()), events));
    }
    // An id is minted when its letter comes.
    let came = |what: &str| Event::new(id.unix_millis(), what);
    let (state, first) = match known.fate() {
        LetterFate::Accepted => match &known.envelope {
            Some(envelope) => ("settled", event::accepted(envelope)),
            None => ("settled", came("accepted")),
        },
        LetterFate::Filed => (
            "filed",
            came("accepted, and filed for all recipients at once"),
        ),
        LetterFate::GivenUp => (
            "given up",
            came("not accepted; whoever brought it may have done so again, under another id"),
        ),
        _ if !known.copies.is_empty() => ("settled", came("accepted")),
        LetterFate::Forgotten => (
            "forgotten",
            came("so long ago that nobody knows any more whether it was accepted"),
        ),
        LetterFate::Unspecified | LetterFate::NeverSeen => return None,
    };
    let mut events = vec![first];
    events.extend(known.envelope.as_ref().and_then(event::hold));
    events.extend(other_mailboxes(known));
    let envelope = known.envelope.clone().unwrap_or_default();
    events.extend(event::of_story(&known.story, &envelope));
    events.extend(filtered(known));
    if state == "settled" && known.story.is_empty() {
        let what = "done with all recipients; what other servers said was not kept";
        events.push(Event::new(0, what));
    }
    Some(story(state, trace_id(known.trace.as_ref()), events))
}

/// What the recipients' scripts and the spam checks did.
fn filtered(known: &TraceLetterResponse) -> impl Iterator<Item = Event> {
    known.filtered.iter().map(move |report| {
        let copy = known
            .copies
            .iter()
            .find(|copy| copy.recipient == report.recipient);
        let what = match report.mailboxes.is_empty() {
            true => "filtered, not stored".to_owned(),
            false => format!("filtered into {}", report.mailboxes.join(", ")),
        };
        Event {
            recipient: copy.map(|copy| copy.address.clone()).unwrap_or_default(),
            reply: report.text(),
            spam: report.spam.clone(),
            ..Event::new(0, what)
        }
    })
}

/// The mailboxes that have the letter and are not in its story, which names nobody without an envelope.
fn other_mailboxes(known: &TraceLetterResponse) -> impl Iterator<Item = Event> {
    let ends = known.story.iter().flat_map(|entry| &entry.ends);
    let has_names = known.envelope.is_some();
    let delivered = ends.filter(|end| has_names && end.status() == RecipientStatus::Delivered);
    let told: HashSet<u32> = delivered
        .flat_map(|end| end.recipients.iter().copied())
        .chain(known.filtered.iter().map(|report| report.recipient))
        .collect();
    let copies = known.copies.iter();
    let others = copies.filter(move |copy| !told.contains(&copy.recipient));
    others.map(|copy| Event {
        recipient: copy.address.clone(),
        ..Event::new(0, "filed in the mailbox")
    })
}

#[cfg(test)]
mod tests {
    use postino_proto::admin::v1::FiledCopy;
    use postino_proto::mail::v1::{Envelope, Origin, Recipient};
    use postino_proto::store::v1::{AttemptEnd, Letter, RecipientState, StoryEntry};
    use postino_types::ShardId;

    use super::*;

    const ACCEPTED: u64 = 1_700_000_000_000;

    fn id() -> QueueId {
        QueueId::mint(ShardId::new(1), ACCEPTED, 7).expect("a small shard")
    }

    #[test]
    fn the_table_uses_the_usual_terms() {
        for (json, table) in [
            ("attempt 2: put off", "attempt 2: deferred"),
            ("attempt 3: refused for good", "attempt 3: bounced"),
            ("filed in the mailbox", "delivered to the mailbox"),
            ("attempt 1: delivered", "attempt 1: delivered"),
        ] {
            assert_eq!(Event::new(0, json).for_table().what, table);
        }
    }

    fn told(story: &Story) -> Vec<String> {
        let events = story.events.iter();
        let line = |event: &Event| {
            let Event {
                at,
                recipient,
                what,
                remote,
                reply,
                ..
            } = event;
            format!("{at}|{recipient}|{what}|{remote}|{reply}")
        };
        events.map(line).collect()
    }

    fn envelope() -> Envelope {
        let recipient = |address: &str| Recipient {
            address: address.into(),
            ..Recipient::default()
        };
        Envelope {
            reverse_path: "a@a.test".into(),
            recipients: vec![recipient("b@b.test"), recipient("c@b.test")],
            accepted_ms: ACCEPTED,
            origin: Some(Origin {
                client_address: "192.0.2.1:99".into(),
                helo: "laptop".into(),
                protocol: "ESMTPSA".into(),
                ingress: "mail.a.test".into(),
                ..Origin::default()
            }),
            ..Envelope::default()
        }
    }

    /// What a settle recorded so long after acceptance.
    fn entry(at: u64, recipients: &[u32], attempt: u32, status: RecipientStatus) -> StoryEntry {
        StoryEntry {
            at_ms: ACCEPTED + at,
            ends: vec![AttemptEnd {
                recipients: recipients.into(),
                attempt,
                status: status.into(),
                remote: "mx.b.test".into(),
                reply: "a reply".into(),
                record: None,
            }],
            notifications: Vec::new(),
        }
    }

    #[test]
    fn a_letter_in_the_queue_tells_what_was_and_what_comes() {
        let state = |recipient, status: RecipientStatus, attempts, at| RecipientState {
            recipient,
            status: status.into(),
            attempts,
            last_attempt_ms: ACCEPTED + at,
            next_attempt_ms: ACCEPTED + 60_000,
            last_reply: "a reply".into(),
            last_remote: "mx.b.test".into(),
            ..RecipientState::default()
        };
        let letter = Letter {
            envelope: Some(envelope()),
            recipients: vec![
                state(0, RecipientStatus::Pending, 2, 9_000),
                state(1, RecipientStatus::Bounced, 1, 3_000),
            ],
            ..Letter::default()
        };
        // The last attempt for one of them is told by its state alone.
        let known = TraceLetterResponse {
            letter: Some(letter),
            story: vec![
                entry(2_000, &[0], 1, RecipientStatus::Pending),
                entry(3_000, &[1], 1, RecipientStatus::Bounced),
            ],
            ..TraceLetterResponse::default()
        };
        let story = story(id(), &known).expect("a story");
        assert_eq!(
            told(&story),
            [
                "2023-11-14T22:13:20Z||accepted by mail.a.test, ESMTPSA, from <a@a.test>|laptop 192.0.2.1:99|",
                "2023-11-14T22:13:22Z|b@b.test|attempt 1: put off|mx.b.test|a reply",
                "2023-11-14T22:13:23Z|c@b.test|attempt 1: refused for good|mx.b.test|a reply",
                "2023-11-14T22:13:29Z|b@b.test|attempt 2: put off|mx.b.test|a reply",
                "2023-11-14T22:14:20Z|b@b.test|attempt 3 is due||",
            ]
        );
    }

    #[test]
    fn afterwards_the_story_names_the_host_that_took_it_and_who_was_told() {
        let mut refused = entry(3_000, &[1], 1, RecipientStatus::Bounced);
        refused.notifications = vec!["DSN".into()];
        let copy = |recipient, address: &str| FiledCopy {
            recipient,
            address: address.into(),
        };
        let mut known = TraceLetterResponse {
            fate: LetterFate::Accepted.into(),
            // The first of them by an attempt that is told of.
            copies: vec![copy(0, "b@b.test"), copy(2, "d@a.test")],
            story: vec![refused, entry(9_000, &[0], 2, RecipientStatus::Delivered)],
            envelope: Some(envelope()),
            trace: Some(TraceContext {
                traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01".into(),
                ..TraceContext::default()
            }),
            ..TraceLetterResponse::default()
        };
        let whole = story(id(), &known).expect("a story");
        assert_eq!(whole.trace_id, "4bf92f3577b34da6a3ce929d0e0e4736");
        assert_eq!(
            told(&whole),
            [
                "2023-11-14T22:13:20Z||accepted by mail.a.test, ESMTPSA, from <a@a.test>|laptop 192.0.2.1:99|",
                "|d@a.test|filed in the mailbox||",
                "2023-11-14T22:13:23Z|c@b.test|attempt 1: refused for good|mx.b.test|a reply",
                "2023-11-14T22:13:23Z||the sender is told by letter DSN||",
                "2023-11-14T22:13:29Z|b@b.test|attempt 2: delivered|mx.b.test|a reply",
            ]
        );
        // An envelope that was too long.
        known.envelope = None;
        let short = told(&story(id(), &known).expect("a story"));
        assert_eq!(short[0], "2023-11-14T22:13:20Z||accepted||");
        assert_eq!(short[1], "|b@b.test|filed in the mailbox||");
        assert!(short[3].contains("|recipient 2|attempt 1"), "{short:?}");
    }

    #[test]
    fn a_hold_is_named_in_the_queue_and_afterwards() {
        for (delay_ms, expected) in [
            (10_000, "held for undo send until 2023-11-14T22:13:30Z"),
            (
                3_600_000,
                "held for scheduled send until 2023-11-14T23:13:20Z",
            ),
        ] {
            let envelope = Some(Envelope {
                release_ms: ACCEPTED + delay_ms,
                ..envelope()
            });
            let queued = Letter {
                envelope: envelope.clone(),
                ..Letter::default()
            };
            for (letter, envelope) in [(Some(queued), None), (None, envelope)] {
                let known = TraceLetterResponse {
                    fate: LetterFate::Accepted.into(),
                    letter,
                    envelope,
                    ..TraceLetterResponse::default()
                };
                let story = story(id(), &known).expect("a story");
                assert_eq!(story.events[1].what, expected);
            }
        }
    }

    #[test]
    fn what_an_operator_removed_was_no_attempt() {
        let known = TraceLetterResponse {
            fate: LetterFate::Accepted.into(),
            story: vec![entry(1_000, &[1], 2, RecipientStatus::Removed)],
            envelope: Some(envelope()),
            ..TraceLetterResponse::default()
        };
        let story = story(id(), &known).expect("a story");
        let removed = "2023-11-14T22:13:21Z|c@b.test|removed by an operator|mx.b.test|a reply";
        assert_eq!(told(&story)[1], removed);
    }

    #[test]
    fn afterwards_marks_tell_who_has_it_or_that_nobody_knows() {
        let known = |fate: LetterFate, copies: &[&str]| TraceLetterResponse {
            fate: fate.into(),
            copies: copies
                .iter()
                .map(|address| FiledCopy {
                    recipient: 0,
                    address: (*address).into(),
                })
                .collect(),
            ..TraceLetterResponse::default()
        };
        let state = |fate, copies: &[&str]| {
            let story = story(id(), &known(fate, copies))?;
            Some((story.state, story.events.len()))
        };
        assert_eq!(state(LetterFate::Accepted, &[]), Some(("settled", 2)));
        assert_eq!(state(LetterFate::Filed, &["b@a.test"]), Some(("filed", 2)));
        assert_eq!(state(LetterFate::GivenUp, &[]), Some(("given up", 1)));
        assert_eq!(state(LetterFate::Forgotten, &[]), Some(("forgotten", 1)));
        // Those marks are kept for longer.
        assert_eq!(
            state(LetterFate::Forgotten, &["b@a.test"]),
            Some(("settled", 3))
        );
        assert_eq!(state(LetterFate::NeverSeen, &[]), None);
    }
}
