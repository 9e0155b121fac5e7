//! Rights as privileges (RFC 3744 section 3, RFC 6638 section 6).

use postino_dav::xml::{CALDAV, DAV, Element};
use postino_proto::sharing::Rights;

use super::elements;
use crate::resource::Resource;

const SEND: [&str; 4] = [
    "schedule-send",
    "schedule-send-invite",
    "schedule-send-reply",
    "schedule-send-freebusy",
];

pub(super) fn of(resource: &Resource) -> impl Iterator<Item = Element> {
    let mut all = elements(DAV, &["read", "read-current-user-privilege-set"]);
    match resource {
        Resource::Home(_, _, listing) => {
            let needs = [
                ("bind", Rights::CREATE),
                ("unbind", Rights::DELETE_MAILBOX),
                ("write", Rights::ALL),
            ];
            all.extend(granted(Rights::from_bits(listing.account_rights), &needs));
        }
        Resource::Outbox(..) => all.extend(elements(CALDAV, &SEND)),
        Resource::Folder(folder) | Resource::Object(folder, _) => {
            let needs = [
                ("bind", Rights::INSERT),
                ("unbind", Rights::DELETE_MESSAGES),
                ("write-content", Rights::WRITE),
                ("write-properties", Rights::ADMINISTER),
                // Thunderbird and Apple's clients take a collection without it as read-only.
                (
                    "write",
                    Rights::INSERT | Rights::WRITE | Rights::DELETE_MESSAGES,
                ),
            ];
            all.extend(granted(folder.rights(), &needs));
            all.extend((!folder.has_cards()).then(|| Element::new((CALDAV, "read-free-busy"))));
        }
        Resource::Root | Resource::Principals | Resource::Principal(_) => {}
    }
    all.into_iter()
        .map(|it| Element::new((DAV, "privilege")).with(it))
}

fn granted(rights: Rights, needs: &[(&'static str, Rights)]) -> impl Iterator<Item = Element> {
    let met = needs
        .iter()
        .filter(move |(_, needed)| rights.contains(*needed));
    met.map(|(local, _)| Element::new((DAV, local)))
}
