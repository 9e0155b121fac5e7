//! Late bounces and complaints. Anyone can send one, so it counts only with the message's reference.

use postino_client::Tracker;
use postino_proto::mail::v1::Envelope;
use postino_proto::store::v1::application_command::Change;
use postino_proto::store::v1::{
    AppendEventsRequest, ApplicationDone, ReportSentRequest, SentMessage, SentRecipient, SentState,
    SentUpdate, TrackingEvent, TrackingKind,
};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Space};
use postino_store_state::model::{Rows, applications};
use postino_types::{EmailAddress, QueueId};
use tonic::Response;

use super::states::{has_had, is_bad_mailbox, spelled};
use super::{Applications, Done};
use crate::{letter, trace};

/// What a report changes.
struct Reported {
    update: SentUpdate,
    event: TrackingEvent,
}

impl Applications {
    pub(super) async fn report(&self, report: ReportSentRequest) -> Done {
        let (id, group) = self.locate(&report.queue_id)?;
        let reported = self.spool.shards.read(&group, move |rows, space| {
            read(rows, space, &id, &report).map_err(broken)
        });
        let Some(Reported { update, event }) = reported.await? else {
            return Ok(Response::new(ApplicationDone {}));
        };
        // The event comes first, since a report that is repeated after the update changes nothing.
        let request = AppendEventsRequest {
            events: vec![event.clone()],
            ..AppendEventsRequest::default()
        };
        self.spool.history.append(group.clone(), request).await?;
        Tracker::log(&event);
        self.commit(&group, Change::Update(update)).await
    }
}

fn read(
    rows: &impl Rows,
    space: Space,
    id: &QueueId,
    report: &ReportSentRequest,
) -> Result<Option<Reported>, DbError> {
    let Some(message) = applications::find_message(rows, space, id)? else {
        return Ok(None);
    };
    let Some(mut update) = judge(&message, report) else {
        return Ok(None);
    };
    let (envelope, context) = match letter::read(rows, space, id)? {
        Some(letter) => (letter.envelope, letter.trace),
        None => trace::story(rows, space, id).map(|it| (it.envelope, it.trace))?,
    };
    let recipient = &message.recipients[update.recipient as usize];
    if !is_remote(recipient, envelope.as_ref()) {
        return Ok(None);
    }
    let (kind, reason) = match report.complaint {
        true => (TrackingKind::Complained, "reported as spam"),
        false => (TrackingKind::Bounced, report.reply.as_str()),
    };
    let about = envelope.map(|it| TrackingEvent::about(&message.queue_id, &it));
    let mut event = TrackingEvent {
        kind: kind.into(),
        trace_id: context.unwrap_or_default().trace_id().to_owned(),
        recipients: vec![recipient.address.clone()],
        reason: reason.to_owned(),
        queue_id: message.queue_id,
        message_id: message.message_id,
        ..about.unwrap_or_default()
    };
    // This bounds the reply, and takes out its control characters.
    Tracker::prepare(&mut event);
    update.reply.clone_from(&event.reason);
    Ok(Some(Reported { update, event }))
}

/// Whether the message goes straight to another server. A report about a hosted address comes from a
/// member or a forwarding target, of which the sender must learn nothing.
fn is_remote(recipient: &SentRecipient, envelope: Option<&Envelope>) -> bool {
    let Some(envelope) = envelope else {
        // The history has expired. Only a remote recipient shows a reply.
        return !recipient.reply.is_empty();
    };
    let named = spelled(recipient);
    let mut targets = envelope.recipients.iter();
    targets.any(|to| to.local.is_none() && to.address == named && !envelope.is_journal(to))
}

/// The update without its reply. `None` if the report is forged, repeated, or about another address.
fn judge(message: &SentMessage, report: &ReportSentRequest) -> Option<SentUpdate> {
    use SentState::{Bounced, BouncedLate, Canceled, Complained, Suppressed};
    // Hashes compare in constant time.
    let is_authentic = blake3::hash(&message.reference) == blake3::hash(&report.reference);
    if !is_authentic || message.reference.is_empty() {
        return None;
    }
    let is_alone = message.recipients.len() == 1;
    // A complaint may omit the address, or redact its local part (RFC 6590). Any other address may be a
    // forwarding target.
    let may_be_redacted = is_alone && report.complaint;
    let named = report.recipient.parse::<EmailAddress>().ok();
    let is_named =
        |recipient: &SentRecipient| match (&named, recipient.address.parse::<EmailAddress>()) {
            (Some(named), Ok(own)) if may_be_redacted => named.domain() == own.domain(),
            (Some(named), Ok(own)) => named.folded() == own.folded(),
            _ => may_be_redacted,
        };
    let index = message.recipients.iter().position(is_named)?;
    let state = if report.complaint {
        Complained
    } else {
        BouncedLate
    };
    if has_had(
        &message.recipients[index],
        &[state, Bounced, Canceled, Suppressed],
    ) {
        return None;
    }
    Some(SentUpdate {
        queue_id: message.queue_id.clone(),
        recipient: u32::try_from(index).ok()?,
        state: state.into(),
        reply: String::new(),
        // Each recipient knows the reference, and could have the others suppressed.
        suppress: is_alone && (report.complaint || is_bad_mailbox(message, &report.reply)),
    })
}

#[cfg(test)]
mod tests {
    use SentState::{Bounced, BouncedLate, Complained, Delivered};
    use bytes::Bytes;
    use postino_store_db::{Db, DbSettings, Family};
    use postino_store_state::model::encode;
    use postino_types::ShardId;

    use super::*;
    use crate::applications::states::tests::recipient;

    const REFERENCE: &[u8] = b"0123456789abcdef";
    const UNKNOWN: &str = "550 5.1.1 No such user";

    fn message(addresses: &[&str], had: &[SentState]) -> SentMessage {
        SentMessage {
            reference: Bytes::from_static(REFERENCE),
            recipients: addresses.iter().map(|it| recipient(it, had)).collect(),
            ..SentMessage::default()
        }
    }

    /// A complaint if `reply` is empty.
    fn report(recipient: &str, reply: &str) -> ReportSentRequest {
        ReportSentRequest {
            queue_id: String::new(),
            reference: Bytes::from_static(REFERENCE),
            recipient: recipient.to_owned(),
            complaint: reply.is_empty(),
            reply: reply.to_owned(),
        }
    }

    #[test]
    fn a_report_concerns_a_written_address_and_suppresses_only_a_sole_recipient() {
        let one = message(&["A@far.test"], &[Delivered]);
        let two = message(&["a@far.test", "b@far.test"], &[Delivered]);
        for (message, named, reply, expected) in [
            (&one, "a@FAR.test", UNKNOWN, Some((0, BouncedLate, true))),
            (&one, "", UNKNOWN, None),
            (
                &one,
                "a@far.test",
                "550 5.7.1 No",
                Some((0, BouncedLate, false)),
            ),
            (&one, "target@other.test", UNKNOWN, None),
            (&one, "redacted@far.test", "", Some((0, Complained, true))),
            (&one, "", "", Some((0, Complained, true))),
            (&one, "target@other.test", "", None),
            (&two, "b@far.test", UNKNOWN, Some((1, BouncedLate, false))),
            (&two, "b@far.test", "", Some((1, Complained, false))),
            (&two, "", "", None),
            (&two, "c@far.test", "", None),
        ] {
            let update = judge(message, &report(named, reply));
            let found = update.map(|it| (it.recipient, it.state(), it.suppress));
            assert_eq!(found, expected, "{named} {reply}");
        }
    }

    #[test]
    fn a_hosted_address_is_not_remote_even_if_it_forwards() {
        use postino_proto::mail::v1::{LocalTarget, Recipient};
        let target = |original: &str, address: &str| Recipient {
            original: original.to_owned(),
            address: address.to_owned(),
            local: address.ends_with("@here.test").then(LocalTarget::default),
            ..Recipient::default()
        };
        let envelope = Envelope {
            recipients: vec![
                target("a@far.test", "a@far.test"),
                target("team@here.test", "team@here.test"),
                target("forwards@here.test", "private@far.test"),
            ],
            ..Envelope::default()
        };
        for (address, expected) in [
            ("a@FAR.test", true),
            ("team@here.test", false),
            ("forwards@here.test", false),
        ] {
            let mut recipient = recipient(address, &[Delivered]);
            assert_eq!(
                is_remote(&recipient, Some(&envelope)),
                expected,
                "{address}"
            );
            assert!(!is_remote(&recipient, None));
            recipient.reply = "250 2.0.0 Queued".to_owned();
            assert!(is_remote(&recipient, None));
        }
    }

    #[test]
    fn a_bounce_and_a_complaint_each_give_a_tracking_event() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = db.space(ShardId::new(1)).unwrap();
        let id = QueueId::mint(space.shard(), 1_000, 1).unwrap();
        let mut row = message(&["a@far.test"], &[Delivered]);
        row.queue_id = id.to_string();
        row.recipients[0].reply = "250 2.0.0 Queued".to_owned();
        let (mut batch, key) = (db.batch(), applications::message(space, &id));
        batch.put(Family::Spool, key, encode(&row));
        db.write(batch).unwrap();
        for (reply, kind) in [
            (UNKNOWN, TrackingKind::Bounced),
            ("", TrackingKind::Complained),
        ] {
            let found = read(&db, space, &id, &report("a@far.test", reply));
            let event = found.unwrap().unwrap().event;
            assert_eq!((event.kind(), &event.queue_id), (kind, &row.queue_id));
            assert_eq!(event.recipients, ["a@far.test"]);
        }
    }

    #[test]
    fn a_forged_or_repeated_report_changes_nothing() {
        let (bounce, complaint) = (report("a@far.test", UNKNOWN), report("a@far.test", ""));
        let after = |had: &[SentState]| message(&["a@far.test"], had);
        for reference in ["0123456789abcdeF", "0123", ""] {
            let forged = ReportSentRequest {
                reference: Bytes::from_static(reference.as_bytes()),
                ..bounce.clone()
            };
            assert_eq!(judge(&after(&[Delivered]), &forged), None, "{reference}");
        }
        assert_eq!(judge(&after(&[Bounced]), &bounce), None);
        assert_eq!(judge(&after(&[Delivered, BouncedLate]), &bounce), None);
        assert_eq!(judge(&after(&[Delivered, Complained]), &complaint), None);
        assert!(judge(&after(&[Delivered, Complained]), &bounce).is_some());
    }
}
