//! Plans redirects (RFC 5228 section 4.2).

use std::collections::BTreeMap;

use bytes::Bytes;
use postino_message::{AddressItem, addresses, claims_domain_of, fields};
use postino_proto::mail::v1::{Envelope, Notify, Passage, Recipient};
use postino_proto::passage::{self, By, Dsn, Earlier, Facts, Link, Next, Stop, Verdict, fate};
use postino_proto::store::v1::{PlannedMessage, RecordCheck};
use postino_sieve::{Account as _, Key};
use postino_types::EmailAddress;

use super::{OVER_LIMIT, Planner, bare, planned};

/// Accounts of this cluster that may redirect one message in a row.
const MAX_HOPS: usize = 8;
/// How long an account remembers that it has redirected a message.
const REMEMBERED_MS: u64 = 24 * 3_600_000;

/// Whom the `From` fields of a redirect name.
#[derive(PartialEq, Eq)]
enum Author {
    Unchanged,
    Account,
    Other,
}

impl Planner<'_, '_> {
    fn author(&self, edit: u32) -> Author {
        let Some(form) = self.edits.form(edit) else {
            return Author::Unchanged;
        };
        match authors(&form.header).as_slice() {
            same if same == authors(self.original) => Author::Unchanged,
            [one] if one.eq_ignore_ascii_case(self.address.as_bytes()) => Author::Account,
            _ => Author::Other,
        }
    }

    pub(super) fn forbids_redirect(
        &self,
        to: &EmailAddress,
        edit: u32,
        planned: usize,
    ) -> Option<&'static str> {
        // The account's lists have decided `is_spam`.
        let facts = Facts {
            verdict: match self.job.is_spam {
                true => Verdict::Spam,
                false => Verdict::Clean,
            },
            ..self.delivery.envelope.facts()
        };
        // The store cannot resolve the target, so it may be outside.
        let mut link = Link::new(By::Redirect, Next::Outside);
        link.earlier = self.earlier(to);
        if self.delivery.is_spoofed {
            link.author = passage::Author::Aligned;
        }
        match fate(facts, link).stop() {
            Some(Stop::Loop) => Some("mail loop"),
            Some(Stop::Spam | Stop::Blocked) => Some("the message is spam"),
            Some(Stop::Spoofed) => Some("the message fails DMARC"),
            None if self.author(edit) == Author::Other => {
                Some("the edited From is not the account's address")
            }
            None => self.is_over_limit(planned).then_some(OVER_LIMIT),
        }
    }

    /// The kind of sender, if no bounce would report the failure of a redirect.
    pub(super) fn unreported_sender(&self) -> Option<&'static str> {
        match self.delivery.envelope.facts().sender.dsn() {
            // The redirect keeps the null sender (RFC 5228 section 4.2).
            Dsn::NoSender => Some("null"),
            Dsn::Withheld => Some("forged"),
            Dsn::AsRequested | Dsn::HeadersOnly => None,
        }
    }

    /// Whether the account or the target has passed the message on before.
    fn earlier(&self, to: &EmailAddress) -> Earlier {
        let target = to.to_string();
        if target.eq_ignore_ascii_case(self.address)
            || self.delivery.envelope.redirected_by().len() >= MAX_HOPS
            || self
                .key(to)
                .is_some_and(|key| self.facts.is_duplicate(&key))
        {
            return Earlier::Marked;
        }
        let mut passage = self.passage();
        if !passage.handed_over {
            passage.claims = passage::claims(fields(self.original));
        }
        passage.earlier(self.address).max(passage.earlier(&target))
    }

    /// The addresses that have passed this copy on to the account.
    fn via(&self) -> &[String] {
        let delivered = self.delivery.envelope.recipient(self.job.recipient);
        delivered.map_or(&[], |it| it.via.as_slice())
    }

    /// The passage of this copy.
    fn passage(&self) -> Passage {
        let envelope = &self.delivery.envelope;
        let delivered = envelope.recipient(self.job.recipient);
        let passage = delivered.and_then(|it| envelope.passage_of(it));
        let mut passage = passage.unwrap_or_default();
        passage.mark(self.via());
        passage.mark(envelope.redirected_by());
        passage
    }

    /// The key of the record that the account has redirected a copy of the accepted message to `to`. Its only
    /// recipient needs none, since every other copy names it.
    fn key(&self, to: &EmailAddress) -> Option<Key> {
        let (envelope, id) = (&self.delivery.envelope, self.delivery.id.to_string());
        let first = envelope.first_id(&id);
        // Several journal reports can derive from one message.
        if envelope.is_journal_copy() || (first == id && envelope.recipients.len() == 1) {
            return None;
        }
        let mut key = Key::default();
        let mut hasher = blake3::Hasher::new_derive_key("postino redirect 1");
        hasher.update(format!("{first} {to}").as_bytes());
        hasher.finalize_xof().fill(&mut key);
        Some(key)
    }

    /// Makes apply store that record, or refuse the plan if another copy has come first.
    pub(super) fn redirect_record(&self, to: &EmailAddress) -> Option<RecordCheck> {
        self.key(to).map(|key| RecordCheck {
            key: Bytes::copy_from_slice(&key),
            seen: false,
            ttl_ms: REMEMBERED_MS,
        })
    }

    /// One message for all targets that get the same edit.
    pub(super) fn redirects(
        &self,
        targets: &[(u32, EmailAddress)],
        only_copy: bool,
    ) -> Vec<PlannedMessage> {
        let mut groups: BTreeMap<u32, Vec<&EmailAddress>> = BTreeMap::new();
        for (edit, to) in targets {
            groups.entry(*edit).or_default().push(to);
        }
        let groups = groups.into_iter();
        groups
            .map(|(edit, to)| self.redirect(&to, edit, only_copy))
            .collect()
    }

    fn redirect(&self, targets: &[&EmailAddress], edit: u32, only_copy: bool) -> PlannedMessage {
        let is_own = self.author(edit) == Author::Account;
        let old = &self.delivery.envelope;
        let delivered = old.recipient(self.job.recipient);
        let asked = delivered.and_then(|to| to.notify);
        let notify = asked.map(|notify| Notify {
            success: false,
            ..notify
        });
        let mut script = self.origin();
        let own = [self.address.to_owned()];
        script.redirected_by = [&own[..], old.redirected_by()].concat();
        let is_confirmed = is_own || old.assessment.iter().any(|it| it.authenticated);
        script.keep_sender = !is_confirmed && claims_domain_of(fields(self.original), self.address);
        script.only_copy = only_copy;
        // The queue must see an SRS address, even if the script saw the tagged address behind it.
        let via_srs = delivered.filter(|to| to.is_via_srs());
        let original = via_srs.map_or(self.message.recipient, |to| to.original.as_str());
        // As with forwarding, a bounce names the address that the sender used, and not the target.
        let recipient = |to: &EmailAddress| Recipient {
            notify,
            original: original.to_owned(),
            via: passage::joined(self.via(), &own),
            ..bare(to)
        };
        let mut passage = self.passage();
        passage.mark(&own);
        let mut envelope = Envelope {
            recipients: targets.iter().copied().map(recipient).collect(),
            // Spam is not redirected, so the account's allow list has overruled any such verdict.
            spam: false,
            passage: Some(Passage {
                junk: false,
                ..passage
            }),
            release_ms: 0,
            accepted_ms: self.delivery.now_ms,
            // Its delay starts now.
            delay: None,
            delivery_fields: Vec::new(),
            forward_path: String::new(),
            // It may be set for another recipient. Neither spam nor a forgery is redirected.
            local_members_only: false,
            script: Some(script),
            child_of: String::new(),
            // The queue records the customer of the account when it resolves the targets.
            customer: String::new(),
            first_queue_id: old.first_id(&self.delivery.id.to_string()),
            ..old.clone()
        };
        if let Some(flow) = &mut envelope.flow {
            flow.treatments.clear();
        }
        if let Some(form) = self.edits.form(edit) {
            // The queue must not sign an edited message in the name of the user who submitted it.
            envelope.origin = is_own.then(|| self.as_account());
            envelope.message_id.clone_from(&form.email.message_id);
        }
        PlannedMessage {
            edit,
            ..planned(self.mint(&format!("redirect {edit}"), targets), &envelope)
        }
    }
}

fn authors(header: &[u8]) -> Vec<Vec<u8>> {
    let from = fields(header).filter(|field| field.is("From"));
    from.flat_map(|field| addresses(&field.unfolded()))
        .filter_map(|item| match item {
            AddressItem::Mailbox(it) => Some([it.local, it.domain.unwrap_or_default()].join(&b'@')),
            _ => None,
        })
        .collect()
}
