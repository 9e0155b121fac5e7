//! Recipient types, as PowerShell and the Exchange admin center name them.

use crate::status::is_among;
use crate::table::normalised;

pub(crate) const HEADINGS: &str = "recipienttypedetails mailboxtype recipienttype resourcetype postfachtyp \
    empfangertyp typedeboiteauxlettres typededestinataire tipodebuzon tipodedestinatario \
    tipodicassettapostale tipodidestinatario";

/// What a row of an export describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    User,
    Shared,
    /// A room or equipment.
    Room,
    /// A mailbox that Exchange keeps for itself.
    System,
    /// A mail contact or mail user, whose mailbox is elsewhere.
    Contact,
    /// A group or public folder. The export does not say who gets its mail.
    Group,
}

/// Normalised, and without `Remote` before and `Mailbox` after the name.
const NAMES: [(Kind, &str); 6] = [
    (
        Kind::User,
        "user linked legacy office365 benutzer utilisateur usuario utente",
    ),
    (
        Kind::Shared,
        "shared freigegeben partage partagee compartido condiviso condivisa",
    ),
    (
        Kind::Room,
        "room linkedroom equipment raum gerat gerate salle equipement sala equipamiento attrezzatura",
    ),
    (
        Kind::System,
        "discovery arbitration auditlog auxauditlog monitoring supervisoryreviewpolicy scheduling \
         system systemattendant mailboxplan microsoftexchange publicfoldermailbox",
    ),
    (
        Kind::Contact,
        "mailcontact mailforestcontact mailuser guestmailuser",
    ),
    (
        Kind::Group,
        "mailuniversaldistributiongroup mailuniversalsecuritygroup mailnonuniversalgroup \
         dynamicdistributiongroup roomlist group team publicfolder",
    ),
];

impl Kind {
    pub(crate) fn named(value: &str) -> Option<Self> {
        let word = normalised(value);
        let short = word.trim_start_matches("remote");
        let short = short.trim_end_matches("mailbox");
        let is_it = |names: &str| is_among(names, &word) || is_among(names, short);
        NAMES.iter().find(|it| is_it(it.1)).map(|it| it.0)
    }

    /// The type of a row that names none.
    pub(super) fn of_address(address: &str) -> Self {
        let address = address.to_ascii_lowercase();
        match address.split_once('{') {
            Some(("discoverysearchmailbox" | "systemmailbox", _)) => Self::System,
            _ => Self::User,
        }
    }

    /// Why a row of this type gives no account.
    pub(crate) fn omission(self) -> &'static str {
        match self {
            Self::System => "a system mailbox of Exchange is left out",
            Self::Contact => "a contact or mail user gets no account",
            _ => {
                "a group or public folder is not imported, because the file does not say who gets its mail"
            }
        }
    }
}
