//! Mail that is passed on: an envelope's facts for [`pass_on`], and the header fields that end loops.
//!
//! The field is `X-Postino-Loop: CLUSTER DIGEST...`, with a digest for each address that has passed the copy on.

use postino_message::Fields;
pub use postino_resolver::passing::*;
use postino_types::{EmailAddress, EnhancedStatus, Reply};

use crate::mail::v1::{Envelope, Passage, Recipient, SenderVerdict};

const FIELD: &str = "X-Postino-Loop";
const DELIVERED_TO: &str = "Delivered-To";
/// The newest marks, and the newest claims, that are read from a header.
const MAX_READ: usize = 256;
/// Bytes of one recipient's `via`. A page of group members repeats it 500 times.
const MAX_VIA_BYTES: usize = 768;

/// The reply of an alias or a group that has passed the message on before.
pub fn loop_reply() -> Reply {
    let text = "mail loop: this address has already passed the message on";
    Reply::new(554, EnhancedStatus::permanent(4, 6), text)
}

/// What stands for an address in any spelling, or for a cluster id. Digests are stored and sent, so they must
/// not change.
fn digest(text: &str) -> u64 {
    let folded = text.parse::<EmailAddress>().map(|it| it.folded());
    let mut digest = [0; 8];
    let mut hasher = blake3::Hasher::new();
    hasher.update(folded.as_deref().unwrap_or(text).as_bytes());
    hasher.finalize_xof().fill(&mut digest);
    u64::from_be_bytes(digest)
}

/// The marks that this cluster has written into a header.
pub fn marks(header: Fields<'_>, cluster: &str) -> Vec<u64> {
    let mut marks = Vec::new();
    for field in header.filter(|it| it.is(FIELD)).take(MAX_READ) {
        let value = String::from_utf8_lossy(field.raw);
        let words = value.split_ascii_whitespace();
        let mut digests = words.map_while(|word| u64::from_str_radix(word, 16).ok());
        if digests.next() == Some(digest(cluster)) {
            marks.extend(digests.take(MAX_READ - marks.len()));
        }
    }
    marks
}

/// The digests of the addresses in a header's `Delivered-To` fields.
pub fn claims(header: Fields<'_>) -> Vec<u64> {
    let fields = header.filter(|it| it.is(DELIVERED_TO)).take(MAX_READ);
    let values = fields.map(|field| String::from_utf8_lossy(field.raw));
    values
        .map(|it| digest(it.trim().trim_matches(['<', '>'])))
        .collect()
}

/// One `Delivered-To` field (RFC 9228).
pub(crate) fn delivered_to(address: &str) -> String {
    format!(
        "{DELIVERED_TO}: {}\r\n",
        address.replace(char::is_control, "")
    )
}

/// One way and then another. A long way loses its middle: a returning message still stops at either end.
pub fn joined(first: &[String], second: &[String]) -> Vec<String> {
    let mut via = [first, second].concat();
    while via.len() > 2 && via.iter().map(String::len).sum::<usize>() > MAX_VIA_BYTES {
        via.remove(via.len() / 2);
    }
    via
}

impl Passage {
    /// Whether an address has passed the message on before.
    #[doc(hidden)]
    pub fn earlier(&self, address: &str) -> Earlier {
        if self.marks.is_empty() && self.claims.is_empty() {
            return Earlier::Never;
        }
        match digest(address) {
            digest if self.marks.contains(&digest) => Earlier::Marked,
            digest if self.claims.contains(&digest) => Earlier::Claimed,
            _ => Earlier::Never,
        }
    }

    /// Records that these addresses have passed the message on.
    #[doc(hidden)]
    pub fn mark(&mut self, addresses: &[String]) {
        self.marks.extend(addresses.iter().map(|it| digest(it)));
        self.marks.sort_unstable();
        self.marks.dedup();
    }

    /// The facts of a message with this envelope sender.
    #[doc(hidden)]
    pub fn mail(&self, reverse_path: &str) -> Mail {
        Mail {
            verdict: match self.junk {
                true => Verdict::Junk,
                false => Verdict::Clean,
            },
            sender: match self.sender() {
                _ if reverse_path.is_empty() => Sender::Null,
                SenderVerdict::Unspecified => Sender::Plausible,
                SenderVerdict::Doubtful => Sender::Doubtful,
                SenderVerdict::Forged => Sender::Forged,
            },
            claims_our_domain: false,
        }
    }
}

impl Recipient {
    /// The last step to a target that routing has let through. Forwarding, aliases and groups are alike by then.
    #[doc(hidden)]
    pub fn link(&self) -> Link {
        Link {
            by: match self.is_relayed() {
                true => By::Relay,
                false if self.is_via_srs() => By::SrsReturn,
                false => By::Alias,
            },
            earlier: Earlier::Never,
            to: match self.is_hosted() {
                true => Next::Hosted,
                false => Next::Outside,
            },
        }
    }
}

impl Envelope {
    /// The facts of this message.
    #[doc(hidden)]
    pub fn mail(&self) -> Mail {
        let none = Passage::default();
        let mut mail = self
            .passage
            .as_ref()
            .unwrap_or(&none)
            .mail(&self.reverse_path);
        mail.claims_our_domain = self.script.iter().any(|it| it.keep_sender);
        if self.local_members_only {
            mail.verdict = Verdict::Spam;
        }
        mail
    }

    /// The header fields that name who has passed on the copy for a remote recipient, the latest first.
    #[doc(hidden)]
    pub fn passage_fields(&self, to: &Recipient, cluster: &str) -> String {
        let redirected_by = self.redirected_by();
        // A process of 0.4.0 drops `via`.
        let dropped = redirected_by.iter().filter(|it| !to.via.contains(it));
        let addresses: Vec<&String> = to.via.iter().rev().chain(dropped).collect();
        if addresses.is_empty() {
            return String::new();
        }
        // An old server may have the same aliases, and would take them for a loop of its own.
        let names_all = self.passage.iter().any(|it| it.strict) && !to.is_hosted();
        let (mut names, mut marks) = (String::new(), format!("{FIELD}: {:x}\r\n", digest(cluster)));
        for address in addresses {
            marks += &format!(" {:x}\r\n", digest(address));
            // Any other address would need SMTPUTF8.
            if address.is_ascii() && (names_all || redirected_by.contains(address)) {
                names += &delivered_to(address);
            }
        }
        names + &marks
    }
}

#[cfg(test)]
mod tests {
    use postino_message::fields;

    use super::*;

    fn header(strict: bool) -> String {
        let envelope = Envelope {
            passage: Some(Passage {
                strict,
                ..Passage::default()
            }),
            ..Envelope::default()
        };
        let to = Recipient {
            via: ["Desk@a.test", "jörg@a.test", "bob@a.test"]
                .map(String::from)
                .into(),
            ..Recipient::default()
        };
        envelope.passage_fields(&to, "c1")
    }

    fn read(header: &str, cluster: &str) -> [Earlier; 3] {
        let passage = Passage {
            marks: marks(fields(header.as_bytes()), cluster),
            claims: claims(fields(header.as_bytes())),
            ..Passage::default()
        };
        ["desk@A.test", "jörg@a.test", "ann@a.test"].map(|it| passage.earlier(it))
    }

    #[test]
    fn only_the_cluster_that_wrote_a_mark_believes_it() {
        use Earlier::{Claimed, Marked, Never};
        assert_eq!(read(&header(true), "c1"), [Marked, Marked, Never]);
        assert_eq!(read(&header(false), "c1"), [Marked, Marked, Never]);
        assert_eq!(read(&header(true), "c2"), [Claimed, Never, Never]);
        assert_eq!(read(&header(false), "c2"), [Never; 3]);
        let names = "Delivered-To: bob@a.test\r\nDelivered-To: Desk@a.test\r\nX-Postino-Loop: ";
        assert!(header(true).starts_with(names));
    }

    #[test]
    fn a_digest_is_the_start_of_blake3() {
        assert_eq!(digest(""), 0xaf13_49b9_f5f9_a1a6);
    }

    #[test]
    fn headers_and_ways_are_bounded() {
        let long = header(true).repeat(1_000);
        assert_eq!(marks(fields(long.as_bytes()), "c1").len(), MAX_READ);
        assert_eq!(claims(fields(long.as_bytes())).len(), MAX_READ);
        let way: Vec<String> = (0..200).map(|it| format!("{it}@a.test")).collect();
        let via = joined(&way[..1], &way[1..]);
        assert!(via.concat().len() <= MAX_VIA_BYTES);
        assert_eq!((via.first(), via.last()), (way.first(), way.last()));
    }
}
