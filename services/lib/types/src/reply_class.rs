//! What a refusal by another server means: one table for the queue's feedback and for events.

use ReplyClass::{
    BadMailbox, FullMailbox, Greylisting, Other, Policy, Rate, SessionFull, TooManyConnections,
};

use crate::EnhancedStatus;

/// The meaning of an SMTP reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ReplyClass {
    /// The server takes no more messages on this connection.
    SessionFull,
    /// The server takes no more connections from this client.
    TooManyConnections,
    /// Mail comes too fast. A reply that says that it limits one sender or one recipient is not in this class.
    Rate,
    /// The server accepts the message on a later attempt (RFC 6647).
    Greylisting,
    /// The mailbox does not exist or is disabled. Never a temporary reply, 5.7.x or a full mailbox.
    BadMailbox,
    /// The mailbox is over its quota.
    FullMailbox,
    /// The server refuses the client, the sender or the content.
    Policy,
    /// Any other reply, including a positive one.
    Other,
}

/// A row of the table. It matches a reply that has one of the statuses or one of the phrases.
struct Rule {
    class: ReplyClass,
    /// Enhanced statuses. One that ends in a dot is a prefix.
    statuses: &'static [&'static str],
    /// Separated by `|`. A phrase matches at the start of a word, or whole words if it ends in a space.
    phrases: &'static str,
}

const fn rule(class: ReplyClass, statuses: &'static [&'static str], phrases: &'static str) -> Rule {
    Rule {
        class,
        statuses,
        phrases,
    }
}

const FULL: &str = "mailbox full|mailbox is full|over quota|overquota|out of storage|\
                    mailbox quota|mailbox size limit|disk quota";
const POLICY: &str = "spam|blocked|blocklist|blacklist|block list|policy|reputation|access denied";

/// Rate limits that are known to count the client's mail: those of Gmail, Microsoft, Yahoo and Postfix.
const CLIENT_RATE: Rule = rule(
    Rate,
    &["4.7.28", "4.7.500", "4.7.650", "4.7.651"],
    "unusual rate|unexpected volume|relay limit|tss0|ts01 |ts02 |error too much mail from|\
     error too many recipients from",
);

/// For 4xx replies. The first match decides.
const TEMPORARY: &[Rule] = &[
    rule(Greylisting, &[], "greylist|graylist|grey list|gray list"),
    // The statuses from 4.7.500 are Microsoft's.
    rule(
        SessionFull,
        &["4.7.653"],
        "messages per connection|message per connection|messages per session|\
         messages in this|messages on this|messages for this session|messages in one",
    ),
    rule(
        TooManyConnections,
        &["4.7.652"],
        "too many connections|too many concurrent|too many simultaneous|too many sessions|\
         too many smtp sessions|number of connections|concurrent connections|connection limit",
    ),
    // Gmail says "rate limited" of mail that fails authentication. A lower rate does not help.
    rule(
        Policy,
        &[
            "4.7.23", "4.7.24", "4.7.26", "4.7.27", "4.7.29", "4.7.30", "4.7.31", "4.7.32",
        ],
        "",
    ),
    CLIENT_RATE,
    rule(FullMailbox, &["4.2.2"], FULL),
    // A limit on one recipient. RFC 3463 section 3.3: X.2.x is about the mailbox.
    rule(
        Other,
        &["4.2."],
        "receiving mail|mailbox|this recipient|this user|per recipient|for recipient",
    ),
    // A limit on one sender.
    rule(Policy, &[], "sender "),
    rule(
        Rate,
        &[],
        "rate limit|ratelimit|rate exceeded|sending rate|submission rate|throttl|slow down|\
         too much mail|too many messages|too many mails|too many emails|too many recipients from",
    ),
    rule(Policy, &["4.7."], POLICY),
];

/// For 5xx replies. `BadMailbox` comes last, because a false match stops mail to a good address.
const PERMANENT: &[Rule] = &[
    rule(FullMailbox, &["5.2.2"], FULL),
    rule(Policy, &["5.7."], POLICY),
    // RFC 3463 section 3.2: X.1.7 and X.1.8 are about the sender's address. Gmail uses 5.2.1 for a
    // recipient who gets too much mail.
    rule(
        Other,
        &["5.1.7", "5.1.8"],
        "sender |from address|mail from|return path|receiving mail|quota",
    ),
    // 5.1.10 is a null MX (RFC 7505), and Microsoft's unknown recipient.
    rule(
        BadMailbox,
        &["5.1.1", "5.1.6", "5.1.10"],
        "user unknown|unknown user|no such user|user not found|unknown recipient|\
         no such recipient|recipient not found|no such mailbox|mailbox not found|\
         mailbox does not exist|user does not exist|user doesn t have|mailbox is disabled|\
         mailbox disabled|reach is disabled|reach is inactive",
    ),
];

impl ReplyClass {
    /// Classifies a reply on one line, such as `421 4.7.28 unusual rate of mail`.
    pub fn of(reply: &str) -> Self {
        let rules = match reply.as_bytes().first() {
            Some(b'4') => TEMPORARY,
            Some(b'5') => PERMANENT,
            _ => return Other,
        };
        let (status, words) = (status(reply), words(reply));
        let mut rules = rules.iter();
        let found = rules.find(|rule| rule.matches(status, &words));
        found.map_or(Other, |rule| rule.class)
    }

    /// Whether a reply of the class `Rate` is known not to concern one recipient.
    pub fn is_client_rate(reply: &str) -> bool {
        CLIENT_RATE.matches(status(reply), &words(reply))
    }

    /// Whether a reply, or an enhanced status alone, says that the message has expired: X.4.7 of
    /// RFC 3463 section 3.5. Its text may quote an earlier reply of any class.
    pub fn is_expiry(reply: &str) -> bool {
        let mut start = reply.split_whitespace().take(2);
        start.any(|word| matches!(word, "4.4.7" | "5.4.7"))
    }

    /// The name in events and in the manual.
    pub fn name(self) -> &'static str {
        match self {
            SessionFull => "session_full",
            TooManyConnections => "too_many_connections",
            Rate => "rate",
            Greylisting => "greylisting",
            BadMailbox => "bad_mailbox",
            FullMailbox => "full_mailbox",
            Policy => "policy",
            Other => "other",
        }
    }
}

impl Rule {
    fn matches(&self, status: &str, words: &str) -> bool {
        let is_status = |it: &&str| status == *it || (it.ends_with('.') && status.starts_with(*it));
        let has_phrase = |phrase: &str| {
            let mut found = words.match_indices(phrase);
            found.any(|(at, _)| words[..at].ends_with(' '))
        };
        self.statuses.iter().any(is_status) || self.phrases.split_terminator('|').any(has_phrase)
    }
}

/// The enhanced status; empty if there is none.
fn status(reply: &str) -> &str {
    let second = reply.split_whitespace().nth(1);
    let status = second.filter(|word| word.parse::<EnhancedStatus>().is_ok());
    status.unwrap_or_default()
}

/// The words in lower case, each between spaces. Addresses, host names and URLs are left out.
fn words(reply: &str) -> String {
    let is_separator = |c: char| !c.is_ascii_alphanumeric();
    let mut words = String::from(" ");
    for token in reply.split_whitespace() {
        if token.trim_matches(is_separator).contains(['@', '.']) {
            continue;
        }
        for word in token.split(is_separator).filter(|word| !word.is_empty()) {
            words.push_str(word);
            words.push(' ');
        }
    }
    words.make_ascii_lowercase();
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLES: &str = "\
session_full 451 4.7.653 The mail server [192.0.2.1] has exceeded a limit
session_full 451 The mail server has exceeded maximum number of messages per connection
session_full 421 Max message per connection reached, closing transmission channel
session_full 421 too many messages in this connection
too_many_connections 421 4.7.0 mx.example Error: too many connections from 192.0.2.1
too_many_connections 451 4.7.652 The mail server has exceeded the maximum number of connections.
too_many_connections 421 Too many concurrent SMTP connections; please try again later.
rate 421 4.7.28 An unusual rate of mail. Review our Bulk Email Senders Guidelines.
rate 451 4.7.650 The mail server [192.0.2.1] has been temporarily rate limited
rate 451 4.7.500 Server busy. Please try again later
rate 421 4.7.0 [TSS04] Messages from 192.0.2.1 temporarily deferred
rate 450 4.7.1 Error: too much mail from 192.0.2.1
rate 450 4.7.1 Message rate limit exceeded, try again later
greylisting 450 4.2.0 <a@example.net>: Recipient address rejected: Greylisted
greylisting 451 4.7.1 Greylisting in action, please come back later
full_mailbox 452 4.2.2 The recipient's inbox has no space
full_mailbox 552 5.2.2 The account that you tried to reach is inactive and out of storage
full_mailbox 550 5.1.1 Mailbox is full
bad_mailbox 550 5.1.1 The email account that you tried to reach does not exist.
bad_mailbox 550 5.2.1 The email account that you tried to reach is disabled.
bad_mailbox 550 5.1.10 RESOLVER.ADR.RecipientNotFound
bad_mailbox 554 delivery error: dd This user doesn't have a yahoo.com account
bad_mailbox 550 <spam@example.net>... No such user
policy 550 5.7.1 No such user
policy 550 5.1.1 Your address is blocked
policy 550 5.4.1 Recipient address rejected: Access denied.
policy 550 5.7.28 An unusual rate of mail
policy 421 4.7.0 Sender rate limited
policy 421 4.7.26 This mail has been rate limited because it is unauthenticated
policy 451 4.7.1 Try again later
other 450 4.2.1 The user you are trying to contact is receiving mail at a rate that prevents more
other 550 5.2.1 The user you are trying to contact is receiving mail at a rate that prevents more
other 450 User is receiving mail too quickly
other 450 4.2.1 Rate limit exceeded
other 450 4.1.1 User unknown
other 550 5.1.0 <a@example.org>: Sender address rejected: User unknown
other 550 5.1.11 No
other 550 Requested action not taken: mailbox unavailable
other 451 4.4.1 greylist.example[192.0.2.1:25]: cannot connect
other 451 Corporate limit für größere Nachrichten
other 452 4.5.3 Too many recipients
other 250 2.0.0 Not greylisted
other 4
other ";

    #[test]
    fn replies_have_their_classes() {
        for line in EXAMPLES.lines() {
            let (class, reply) = line.split_once(' ').expect("a class and a reply");
            assert_eq!(ReplyClass::of(reply).name(), class, "{reply}");
        }
    }
}
