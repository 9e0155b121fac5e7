//! Leaves out the keywords that exceed a mailbox's limit, so that the store rejects no message for them.

use std::collections::BTreeSet;

use postino_proto::convert;
use postino_proto::keywords::{self, is_well_known};
use postino_proto::store::v1::MailboxState;
use postino_types::FlagSet;

use crate::output::{self, counted};

/// Dropped keywords that the warning names.
const NAMED: usize = 50;

/// The keywords of one mailbox. If no caller takes its warning, as after a failure, it prints it when dropped.
pub(super) struct Keywords {
    mailbox: String,
    limit: usize,
    /// Whether well-known keywords are exempt from the limit.
    has_extra: bool,
    /// In lower case.
    used: BTreeSet<String>,
    /// The first of the keywords that were left out, and one more if there are more.
    left_out: BTreeSet<String>,
    /// Messages that lost a keyword.
    messages: usize,
}

impl Keywords {
    /// `has_extra` is `ListMailboxesResponse::extra_keywords`.
    pub(super) fn new(state: &MailboxState, has_extra: bool) -> Self {
        let names = state.keywords.iter();
        let names = names.filter(|name| !(has_extra && is_well_known(name)));
        Self {
            mailbox: state.name.clone(),
            limit: match has_extra {
                true => keywords::limit(state.special_use),
                false => keywords::LIMIT,
            },
            has_extra,
            used: names.map(|name| name.to_ascii_lowercase()).collect(),
            left_out: BTreeSet::new(),
            messages: 0,
        }
    }

    /// The keywords among `flags` that fit. They are for this many `messages`.
    pub(super) fn fitting(&mut self, flags: &FlagSet, messages: usize) -> Vec<String> {
        let mut names = convert::keywords(flags);
        let count = names.len();
        names.retain(|name| self.admit(name));
        if names.len() < count {
            self.messages += messages;
        }
        names
    }

    /// Counts the keywords that a message of an earlier run still cannot get.
    pub(super) fn recheck(&mut self, flags: &FlagSet) {
        if self.used.len() >= self.limit {
            self.fitting(flags, 1);
        }
    }

    fn admit(&mut self, name: &str) -> bool {
        let folded = name.to_ascii_lowercase();
        if (self.has_extra && is_well_known(name)) || self.used.contains(&folded) {
            return true;
        }
        if self.used.len() < self.limit {
            return self.used.insert(folded);
        }
        if self.left_out.len() <= NAMED {
            self.left_out.insert(name.to_owned());
        }
        false
    }

    /// Names the keywords that were left out, once.
    pub(super) fn take_warning(&mut self) -> Option<String> {
        let messages = std::mem::take(&mut self.messages);
        if messages == 0 {
            return None;
        }
        let mut names: Vec<&str> = self.left_out.iter().map(String::as_str).collect();
        if let Some(last) = names.get_mut(NAMED) {
            *last = "and more";
        }
        Some(format!(
            "the limit is {} keywords per mailbox; left out of {}: {}",
            self.limit,
            counted(messages as u64, "message", "messages"),
            names.join(" ")
        ))
    }
}

impl Drop for Keywords {
    fn drop(&mut self) {
        if let Some(text) = self.take_warning() {
            output::warnings(&[format!("{}: {text}", self.mailbox)]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_mailbox_takes_only_what_its_store_would() {
        let state = MailboxState {
            name: "a".to_owned(),
            keywords: (0..256).map(|number| format!("k{number}")).collect(),
            ..MailboxState::default()
        };
        let flags = convert::flag_set(0, &["$Junk", "K7", "new"].map(str::to_owned)).unwrap();
        let mut keywords = Keywords::new(&state, true);
        assert_eq!(keywords.fitting(&flags, 1), ["$Junk", "K7"]);
        let mut keywords = Keywords::new(&state, false);
        assert_eq!(keywords.fitting(&flags, 2), ["K7"]);
        let text = "the limit is 256 keywords per mailbox; left out of 2 messages: $Junk new";
        assert_eq!(keywords.take_warning().as_deref(), Some(text));
        assert_eq!(keywords.take_warning(), None);
        keywords.recheck(&flags);
        assert!(keywords.take_warning().is_some());
    }
}
