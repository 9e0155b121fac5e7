//! NOTIFY's events for metadata (RFC 5465 sections 5.6 and 5.7).

use std::collections::{BTreeMap, BTreeSet};

use postino_imap::request::{EventKind, Notify};
use postino_imap::response;
use postino_proto::store::v1::ListMailboxesResponse;

use super::mailboxes::Report;
use crate::account::MailAccount;
use crate::imap::session::Session;
use crate::store_error::StoreError;

/// A hash of each entry's value, by mailbox and name. Mailbox 0 is the server.
pub(super) type Digests = BTreeMap<(u64, String), u64>;

fn asks_for(request: &Notify, event: EventKind) -> bool {
    let mut groups = request.groups.iter();
    groups.any(|(_, events)| events.contains(&event))
}

/// Calls the store only if the client wants these events.
pub(super) async fn read(account: &MailAccount, request: &Notify) -> Result<Digests, StoreError> {
    if !is_wanted(request) {
        return Ok(Digests::new());
    }
    let entries = account.metadata_digests().await?.into_iter();
    Ok(entries
        .map(|entry| ((entry.mailbox, entry.name), entry.digest))
        .collect())
}

fn is_wanted(request: &Notify) -> bool {
    asks_for(request, EventKind::MailboxMetadataChange)
        || asks_for(request, EventKind::ServerMetadataChange)
}

/// Names each entry that was set, changed or removed, unless its mailbox is gone.
pub(super) fn put_changes(
    session: &mut Session,
    request: &Notify,
    listed: &ListMailboxesResponse,
    old: &Digests,
    new: &Digests,
) {
    let report = Report::new(session, request, &[listed]);
    let keys = old.keys().chain(new.keys());
    let changed: BTreeSet<_> = keys.filter(|key| old.get(*key) != new.get(*key)).collect();
    for (mailbox, entry) in changed {
        let event = EventKind::MailboxMetadataChange;
        let name = match listed.mailboxes.iter().find(|it| it.mailbox == *mailbox) {
            Some(state) if report.wants(event, &state.name, state.subscribed) => {
                state.name.as_str()
            }
            None if *mailbox == 0 && asks_for(request, EventKind::ServerMetadataChange) => "",
            _ => continue,
        };
        let name = session.wire_name(name);
        response::put_metadata_change(session.link.out(), &name, entry);
    }
}
