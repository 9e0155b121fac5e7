//! What to do about one setting.

use std::fmt::Display;

use serde::Serialize;

/// What a setting affects, the most important first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    /// Who may relay, and as whom.
    Relaying,
    /// What is refused.
    Refusals,
    /// Where mail goes.
    Routing,
    /// Not known, so it may be any of the above.
    Unknown,
    /// Accounts and passwords.
    Logins,
    /// Folders, quotas and Sieve.
    Mailboxes,
    /// Certificates and TLS policies.
    Tls,
    /// Limits, timeouts and the rest.
    Other,
}

/// Whether Postino has a setting's effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// No value of it changes where mail goes, who may send, or what is encrypted.
    NotNeeded,
    /// Postino has that effect: by itself, or with a setting or a command.
    Equivalent,
    /// Postino lacks it. The text names the substitute.
    NotSupported,
    /// The tables lack it.
    Unknown,
}

#[derive(Debug, Clone)]
pub(crate) struct Advice {
    pub(crate) verdict: Verdict,
    pub(crate) topic: Topic,
    pub(crate) needs_decision: bool,
    /// Whether there is nothing to do.
    pub(crate) is_settled: bool,
    /// Replaces the setting's name, if this is about a part of it or about its service.
    pub(crate) subject: Option<String>,
    pub(crate) text: String,
    /// Lines of TOML that are valid by themselves.
    pub(crate) settings: Vec<String>,
    pub(crate) commands: Vec<String>,
}

impl Advice {
    fn new(verdict: Verdict, text: &str) -> Self {
        Self {
            verdict,
            topic: Topic::Other,
            needs_decision: matches!(verdict, Verdict::NotSupported | Verdict::Unknown),
            is_settled: verdict == Verdict::NotNeeded,
            subject: None,
            text: text.to_owned(),
            settings: Vec::new(),
            commands: Vec::new(),
        }
    }

    /// Only for a table's row, since it must hold for every value.
    pub(crate) fn needless(text: &str) -> Self {
        Self::new(Verdict::NotNeeded, text)
    }

    /// Postino behaves the same with this value, or other advice covers it.
    pub(crate) fn settled(text: &str) -> Self {
        Self {
            is_settled: true,
            ..Self::same(text)
        }
    }

    pub(crate) fn off() -> Self {
        Self::settled("Empty, or turned off.")
    }

    pub(crate) fn same(text: &str) -> Self {
        Self::new(Verdict::Equivalent, text)
    }

    /// An equivalent that the operator must complete or judge.
    pub(crate) fn by_hand(text: &str) -> Self {
        Self::same(text).undecided()
    }

    pub(crate) fn lacking(text: &str) -> Self {
        Self::new(Verdict::NotSupported, text)
    }

    pub(crate) fn unknown() -> Self {
        let text =
            "This command does not know the setting. Find out what it does on the old server.";
        Self::new(Verdict::Unknown, text).about(Topic::Unknown)
    }

    pub(crate) fn undecided(mut self) -> Self {
        self.needs_decision = true;
        self.is_settled = false;
        self
    }

    /// Adds a sentence that asks for a decision.
    pub(crate) fn but(mut self, sentence: &str) -> Self {
        self.text = format!("{} {sentence}", self.text).trim_start().to_owned();
        self.undecided()
    }

    pub(crate) fn but_if(self, condition: bool, sentence: &str) -> Self {
        if condition { self.but(sentence) } else { self }
    }

    pub(crate) fn about(mut self, topic: Topic) -> Self {
        self.topic = topic;
        self
    }

    /// Adds a setting whose value is TOML already.
    pub(crate) fn set(mut self, key: &str, value: impl Display) -> Self {
        self.settings.push(format!("{key} = {value}"));
        self
    }

    /// Adds a setting whose value is a string without quotes or backslashes.
    pub(crate) fn set_text(self, key: &str, value: impl Display) -> Self {
        self.set(key, format!("\"{value}\""))
    }

    pub(crate) fn set_list<T: Display>(self, key: &str, items: &[T]) -> Self {
        let items: Vec<String> = items.iter().map(|it| format!("\"{it}\"")).collect();
        self.set(key, format!("[{}]", items.join(", ")))
    }

    /// Adds a command, given without `postino`.
    pub(crate) fn run(mut self, arguments: &str) -> Self {
        self.commands.push(format!("postino {arguments}"));
        self
    }

    /// For a setting that holds only for one service or network, whereas ours would hold for all.
    pub(crate) fn narrowed(mut self) -> Self {
        if self.is_settled {
            self.text.clear();
        }
        if self.verdict != Verdict::Unknown {
            self.verdict = Verdict::NotSupported;
        }
        self.but("It holds for one service or network only. Postino's settings hold for all.")
    }
}
