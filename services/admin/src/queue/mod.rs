//! `postino queue`.

pub(crate) mod control;
mod removal;
mod sites;
pub(crate) mod survey;
pub(crate) mod waiting;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use postino_client::AdminClient;
use postino_proto::admin::v1::{
    ListQueueRequest, ReadQueuedMessageRequest, ReleaseQueueRequest, RetryQueueRequest,
    ShowLetterRequest,
};
use postino_proto::mail::v1::{Envelope, TraceContext, Treatment, TreatmentKind};
use postino_proto::store::v1::{Letter, RecipientState, RecipientStatus};
use serde::Serialize;
use serde_json::{Value, json};

use crate::next_step::LETTERS;
use crate::target::Target;
use crate::{AdminError, output};
use control::{Control, Scope, Selection};
use removal::{Removal, unconfirmed};
use survey::{Conditions, Survey};
use waiting::{Wait, Waits, may_wait};

/// What `queue list` and `cluster status` say after a restore.
pub(crate) const HELD: &str =
    "after a restore, the backup's outbound mail is held until: postino queue release";

/// Recipients that a line of `queue list` names.
const NAMED: usize = 3;

/// The subcommands of `postino queue`.
#[derive(Debug, Subcommand)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub enum Action {
    /// List the queued messages.
    List(Conditions),
    /// Count the waiting recipients by domain, by age in minutes and by sending customer, and list
    /// the suspensions.
    Stats(Conditions),
    /// Show each site's limits, the replies from which the queue has learnt them, and how many messages
    /// wait.
    Sites,
    /// Show one message with the state of each recipient.
    Show {
        queue_id: String,
        /// Also write the unchanged message to this new file. This is audited.
        #[arg(long, value_name = "FILE")]
        save: Option<std::path::PathBuf>,
    },
    /// Retry the selected messages now. Without a selection: all messages.
    Retry(Selection),
    /// Remove messages from the queue without notifying anyone: by queue id, sender or domain. A
    /// message that is being sent may still arrive.
    Remove {
        #[arg(
            value_name = "QUEUE_ID",
            value_parser = NonEmptyStringValueParser::new(),
            required_unless_present_any = ["sender", "domain"],
            conflicts_with_all = ["sender", "domain"]
        )]
        queue_ids: Vec<String>,
        #[command(flatten)]
        filter: LetterFilter,
        /// Bounce the messages to their senders. Messages with a null sender are only removed.
        #[arg(long)]
        bounce: bool,
        /// Confirm a removal by --sender or --domain. Without this flag, the messages are only
        /// counted.
        #[arg(long)]
        yes: bool,
    },
    /// Keep messages in the queue, without attempts and without expiry, until they are released.
    #[command(arg_required_else_help = true)]
    Hold(Selection),
    /// End the hold of the selected messages. Without a selection: release the messages that are held
    /// since a restore.
    Release(Selection),
    /// Deliver queued messages to another next hop, and try them now.
    Reroute {
        #[command(flatten)]
        selection: Selection,
        /// HOST:PORT, or the name of a smart host in outbound.smart_hosts.
        #[arg(
            long,
            value_name = "NEXT_HOP",
            value_parser = NonEmptyStringValueParser::new(),
            required_unless_present = "undo"
        )]
        to: Option<String>,
        /// Use the normal route again.
        #[arg(long, conflicts_with = "to")]
        undo: bool,
    },
    /// Stop delivery to other servers for a domain or a sender, also of new messages.
    Suspend(Scope),
    /// End a suspension. Give the same --sender and --domain as for suspend.
    Resume(Scope),
}

/// Selects messages by sender and recipient.
#[derive(Debug, Args)]
pub struct LetterFilter {
    /// Only messages from this envelope sender or authenticated user, or from this domain or
    /// organisation; '<>' for bounces.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    sender: Option<String>,
    /// Only waiting recipients at this domain.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    domain: Option<String>,
}

/// A letter, as `queue list` and `queue show` print it.
#[derive(Serialize)]
struct Row {
    queue_id: String,
    sender: String,
    size: u64,
    accepted_ms: u64,
    /// Where the letter is in Jaeger; empty if it is not traced.
    trace_id: String,
    /// Recipients that are not settled.
    pending: Vec<String>,
    /// What was last said of one of them.
    last_reply: String,
    recipients: Vec<Recipient>,
    /// A recipient waits for "queue release": after "queue hold", or since a restore.
    held: bool,
    /// A recipient waits for "queue resume".
    suspended: bool,
    /// The message that a rule or a release from the quarantine has made this one from.
    #[serde(skip_serializing_if = "String::is_empty")]
    child_of: String,
    /// The sites at which it waits for its turn. Only `queue list` asks for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waits_for: Vec<Wait>,
    #[serde(skip)]
    restored: bool,
}

#[derive(Serialize)]
struct Recipient {
    address: String,
    original: String,
    status: &'static str,
    attempts: u32,
    next_attempt_ms: u64,
    last_attempt_ms: u64,
    /// The same two times, RFC 3339.
    next_attempt: String,
    last_attempt: String,
    last_reply: String,
    last_remote: String,
    /// Set by "queue reroute".
    next_hop: String,
    /// What a mail flow rule has decided.
    #[serde(skip_serializing_if = "String::is_empty")]
    rule_action: String,
}

impl Action {
    /// Runs `postino queue`.
    #[postino_boxed::boxed(local)]
    pub async fn run(self, target: Target) -> Result<(), AdminError> {
        let done = act(self, &target).await;
        done.map_err(|error| error.or_see(LETTERS, LETTERS))
    }
}

async fn act(action: Action, target: &Target) -> Result<(), AdminError> {
    let admin = target.admin()?;
    match action {
        Action::List(filter) => list(&admin, filter, target.json).await?,
        Action::Stats(filter) => survey::stats(&admin, filter, target.json).await?,
        Action::Sites => sites::run(&admin, target.json).await?,
        Action::Hold(selection) => {
            control::apply(&admin, Control::Hold, selection, target.json).await?;
        }
        Action::Release(selection) if !selection.is_empty() => {
            control::apply(&admin, Control::Release, selection, target.json).await?;
        }
        Action::Reroute { selection, to, .. } => {
            control::apply(&admin, Control::Reroute(to), selection, target.json).await?;
        }
        Action::Suspend(scope) => control::suspend(&admin, scope, target.json).await?,
        Action::Resume(scope) => control::resume(&admin, scope, target.json).await?,
        Action::Show { queue_id, save } => {
            let answer = admin.show_letter(ShowLetterRequest { queue_id }).await?;
            let letter = answer.letter;
            let letter = letter.ok_or_else(|| AdminError::Input("no such message".into()))?;
            if let Some(path) = save {
                let queue_id = letter.queue_id.clone();
                let chunks = admin.read_queued_message(ReadQueuedMessageRequest { queue_id });
                crate::private_file::save(&path, chunks.await?, letter.size).await?;
            }
            show(target.json, &row(letter));
        }
        Action::Remove {
            queue_ids,
            filter,
            bounce,
            yes,
        } => {
            let removal = Removal {
                admin: &admin,
                bounce,
                json: target.json,
            };
            match (queue_ids.is_empty(), yes) {
                (false, _) => removal.named(&queue_ids).await?,
                (true, true) => removal.listed(request(filter)).await?,
                (true, false) => unconfirmed(&admin, request(filter)).await?,
            }
        }
        Action::Release(_) => {
            let answer = admin.release_queue(ReleaseQueueRequest {}).await?;
            let result = json!({ "letters": answer.letters });
            let sentence = format!(
                "released; {} due now",
                output::counted(answer.letters, "message is", "messages are")
            );
            output::done(target.json, &sentence, &result);
            output::aside(
                &"to end a hold from \"queue hold\", give a selection: queue ids, --sender, --domain or --all",
            );
        }
        Action::Retry(selection) => match selection.one_or_all() {
            Some(queue_id) => retry(&admin, queue_id, target).await?,
            None => control::apply(&admin, Control::Retry, selection, target.json).await?,
        },
    }
    Ok(())
}

/// Makes one message due, or all if `queue_id` is empty.
async fn retry(admin: &AdminClient, queue_id: String, target: &Target) -> Result<(), AdminError> {
    let request = RetryQueueRequest {
        queue_id: queue_id.clone(),
    };
    let answer = admin.retry_queue(request).await?;
    let due = output::counted(answer.letters, "message is", "messages are");
    let mut sentence = format!("{due} due now");
    let mut result = json!({ "letters": answer.letters });
    if !queue_id.is_empty() {
        // It may have left the queue already.
        let shown = admin.show_letter(ShowLetterRequest { queue_id }).await;
        let letter = shown.ok().and_then(|answer| answer.letter);
        if letter.is_some_and(|letter| letter.remote_held) {
            sentence = format!("the message stays held; {HELD}");
            result["held"] = json!(true);
        }
    }
    output::done(target.json, &sentence, &result);
    Ok(())
}

fn request(filter: LetterFilter) -> ListQueueRequest {
    ListQueueRequest {
        sender: filter.sender.unwrap_or_default(),
        domain: filter.domain.unwrap_or_default(),
    }
}

async fn list(admin: &AdminClient, filter: Conditions, json: bool) -> Result<(), AdminError> {
    let mut survey = Survey::messages(admin, filter).await?;
    let (mut rows, mut ids) = (Vec::new(), Vec::new());
    while let Some(part) = survey.next().await? {
        let remote = part.letters.iter().filter(|letter| may_wait(letter));
        ids.extend(remote.map(|letter| letter.queue_id.clone()));
        rows.extend(part.letters.into_iter().map(row));
    }
    rows.sort_by(|one, other| one.queue_id.cmp(&other.queue_id));
    let mut waits = Waits::of(admin, &ids).await;
    for row in &mut rows {
        row.waits_for = waits.take(&row.queue_id, &row.sender);
    }
    let mut columns = vec!["queue_id", "sender", "size", "pending", "last_reply"];
    if rows.iter().any(|row| !row.waits_for.is_empty()) {
        columns.insert(4, "waits_for");
    }
    if rows.iter().any(|row| row.held || row.suspended) {
        columns.insert(1, "status");
    }
    match json {
        true => output::rows(true, &columns, &rows),
        false => output::rows(false, &columns, &rows.iter().map(line).collect::<Vec<_>>()),
    }
    if rows.iter().any(|row| row.restored) {
        output::aside(&HELD);
    }
    waits.warn();
    survey.end()
}

/// A letter on one line. A column is as wide as its longest cell: hundreds of recipients would push the replies
/// of all letters out of sight.
fn line(row: &Row) -> Value {
    let named = row.pending.iter().take(NAMED).cloned();
    let more = row.pending.len().saturating_sub(NAMED);
    let more = (more > 0).then(|| format!("and {more} more"));
    let mut waits_for = row.waits_for.first().map(Wait::summary).unwrap_or_default();
    if row.waits_for.len() > 1 {
        waits_for = format!("{waits_for}; and {} more", row.waits_for.len() - 1);
    }
    json!({
        "queue_id": row.queue_id,
        "status": match (row.held, row.suspended) {
            (true, _) => "held",
            (false, true) => "suspended",
            (false, false) => "pending",
        },
        "sender": row.sender,
        "size": row.size,
        "pending": named.chain(more).collect::<Vec<_>>(),
        "waits_for": waits_for,
        "last_reply": row.last_reply,
    })
}

fn show(json: bool, letter: &Row) {
    if json {
        return output::done(true, "", letter);
    }
    output::line(&heading(letter));
    if !letter.trace_id.is_empty() {
        output::line(&format_args!("trace {}", letter.trace_id));
    }
    if !letter.child_of.is_empty() {
        output::line(&format_args!("made from {}", letter.child_of));
    }
    let mut columns = vec![
        "address",
        "status",
        "attempts",
        "last_attempt",
        "next_attempt",
        "last_remote",
        "last_reply",
    ];
    if letter.recipients.iter().any(|one| !one.next_hop.is_empty()) {
        columns.insert(2, "next_hop");
    }
    if letter
        .recipients
        .iter()
        .any(|one| !one.rule_action.is_empty())
    {
        columns.insert(2, "rule_action");
    }
    output::rows(false, &columns, &letter.recipients);
}

fn heading(letter: &Row) -> String {
    format!(
        "{} from <{}>, {} bytes, accepted {}",
        letter.queue_id,
        output::harmless(&letter.sender),
        letter.size,
        output::time(letter.accepted_ms)
    )
}

/// The trace that a letter is in (W3C Trace Context section 3.2.2).
pub(super) fn trace_id(trace: Option<&TraceContext>) -> String {
    let id = trace.and_then(|trace| trace.traceparent.split('-').nth(1));
    id.unwrap_or_default().to_owned()
}

fn row(letter: Letter) -> Row {
    let trace_id = trace_id(letter.trace.as_ref());
    let envelope = letter.envelope.unwrap_or_default();
    let states = letter.recipients.iter();
    let recipients: Vec<Recipient> = states
        .filter_map(|state| recipient(&envelope, state))
        .collect();
    let pending = || {
        let all = recipients.iter();
        all.filter(|recipient| matches!(recipient.status, "pending" | "held" | "suspended"))
    };
    let last = pending().max_by_key(|recipient| recipient.last_attempt_ms);
    Row {
        pending: pending()
            .map(|recipient| recipient.address.clone())
            .collect(),
        last_reply: last.map_or_else(String::new, |last| last.last_reply.clone()),
        trace_id,
        queue_id: letter.queue_id,
        sender: envelope.reverse_path,
        size: letter.size,
        accepted_ms: envelope.accepted_ms,
        held: letter.remote_held || letter.recipients.iter().any(|state| state.held),
        suspended: letter.recipients.iter().any(|state| state.suspended),
        child_of: envelope.child_of,
        waits_for: Vec::new(),
        restored: letter.remote_held,
        recipients,
    }
}

/// A treatment's action, with its rule if it has one.
fn rule_action(treatment: &Treatment) -> String {
    let action = match treatment.kind() {
        TreatmentKind::Unspecified => "unknown",
        TreatmentKind::Edit => "change",
        TreatmentKind::Bounce | TreatmentKind::Drop => "reject",
        TreatmentKind::Quarantine => "quarantine",
        TreatmentKind::Journal => "copy",
    };
    match &treatment.rule {
        Some(rule) => format!("{action} ({})", rule.full_name()),
        None => action.to_owned(),
    }
}

fn recipient(envelope: &Envelope, state: &RecipientState) -> Option<Recipient> {
    let recipient = envelope.recipient(state.recipient)?;
    Some(Recipient {
        address: recipient.address.clone(),
        original: recipient.original.clone(),
        status: match state.status() {
            RecipientStatus::Pending if state.is_quarantined() => "quarantined",
            RecipientStatus::Pending if state.held => "held",
            RecipientStatus::Pending if state.suspended => "suspended",
            RecipientStatus::Unspecified | RecipientStatus::Pending => "pending",
            RecipientStatus::Delivered => "delivered",
            RecipientStatus::Bounced => "bounced",
            RecipientStatus::Removed => "removed",
        },
        attempts: state.attempts,
        next_attempt_ms: match state.held || state.suspended || state.is_quarantined() {
            true => 0,
            false => state.next_attempt_ms,
        },
        last_attempt_ms: state.last_attempt_ms,
        next_attempt: match state.status() {
            RecipientStatus::Unspecified | RecipientStatus::Pending => {
                output::time(state.next_attempt_ms)
            }
            _ => String::new(),
        },
        last_attempt: output::time(state.last_attempt_ms),
        last_reply: state.last_reply.clone(),
        last_remote: state.last_remote.clone(),
        next_hop: state.next_hop.clone(),
        rule_action: envelope
            .treatment_of(recipient)
            .map(rule_action)
            .unwrap_or_default(),
    })
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1 as mail;

    use super::*;

    #[test]
    fn a_letter_shows_its_trace_and_what_was_last_said() {
        let recipient = |address: &str| mail::Recipient {
            address: address.to_owned(),
            ..mail::Recipient::default()
        };
        let state = |recipient, status: RecipientStatus, at, reply: &str| RecipientState {
            recipient,
            status: status.into(),
            last_attempt_ms: at,
            next_attempt_ms: 1_700_000_000_000,
            last_reply: reply.to_owned(),
            ..RecipientState::default()
        };
        let row = row(Letter {
            envelope: Some(Envelope {
                recipients: ["a@b.test", "c@b.test", "d@b.test"].map(recipient).into(),
                // A local part may have all that is not ASCII (RFC 6531), also what clears a screen.
                reverse_path: "\u{9b}2J@c.test".into(),
                ..Envelope::default()
            }),
            trace: Some(TraceContext {
                traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01".into(),
                ..TraceContext::default()
            }),
            recipients: vec![
                state(0, RecipientStatus::Pending, 7, "451 later"),
                state(1, RecipientStatus::Pending, 5, "450 busy"),
                state(2, RecipientStatus::Delivered, 9, "250 ok"),
            ],
            ..Letter::default()
        });
        assert_eq!(row.trace_id, "4bf92f3577b34da6a3ce929d0e0e4736");
        assert_eq!(row.pending, ["a@b.test", "c@b.test"]);
        assert_eq!(row.last_reply, "451 later");
        assert_eq!(row.recipients[0].next_attempt, "2023-11-14T22:13:20Z");
        assert_eq!(row.recipients[2].next_attempt, "");
        assert!(heading(&row).starts_with(" from < 2J@c.test>, 0 bytes"));
        assert_eq!(line(&row)["pending"], json!(["a@b.test", "c@b.test"]));
        let to_many = Row {
            pending: vec!["a@b.test".to_owned(); 500],
            ..row
        };
        assert_eq!(line(&to_many)["pending"][NAMED], "and 497 more");
    }
}
