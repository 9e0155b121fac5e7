//! What the checks found, in short, for tracking. It is read from the fields that they add.

use postino_message::fields;
use postino_proto::senders::without_tokens;

use super::{Edit, Outcome, Verdict};

/// The results of the checks of one message; empty where no check has run.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Findings {
    /// As `spf=pass dkim=none`.
    pub(crate) authentication: String,
    /// The verdict, unless the message is refused, and the scores of the filters.
    pub(crate) spam: String,
}

impl Findings {
    pub(super) fn of(outcome: &Outcome) -> Self {
        let mut findings = Self::default();
        findings.spam.push_str(match outcome.verdict {
            Verdict::Pass if !outcome.is_filtered => "no",
            Verdict::Pass | Verdict::Spam => "junk",
            Verdict::Discard => "discard",
            Verdict::Defer(_) | Verdict::Refuse(_) => "",
        });
        let added = outcome.edits.iter().filter_map(|edit| match edit {
            Edit::Prepend(field) => fields(field.as_bytes()).next(),
            _ => None,
        });
        for field in added {
            let value = String::from_utf8_lossy(field.raw);
            if field.is("Authentication-Results") && findings.authentication.is_empty() {
                let results = value.split(';').skip(1);
                let results = results.filter_map(|result| result.split_whitespace().next());
                findings.authentication = results.collect::<Vec<_>>().join(" ");
            } else if field.is("X-Spam-Status") || field.is("X-Spam-Reputation") {
                if !findings.spam.is_empty() {
                    findings.spam.push_str("; ");
                }
                let words: Vec<&str> = value.split_whitespace().collect();
                findings.spam.push_str(&words.join(" "));
            }
        }
        if let Some((_, details)) = without_tokens(&outcome.explanation).split_once("; ")
            && !findings.spam.is_empty()
        {
            findings.spam += &format!("; {details}");
        }
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::NewField;

    #[test]
    fn findings_have_each_result_and_score() {
        let added = [
            (
                "Authentication-Results",
                "mx;\n spf=pass a=b;\n dkim=fail (why)",
            ),
            ("X-Spam-Flag", "YES"),
            ("X-Spam-Status", "Yes, score=7.00\n tests=A"),
        ];
        let field = |(name, value)| Edit::Prepend(NewField::new(name, value).expect("a name"));
        let findings = Findings::of(&Outcome {
            verdict: Verdict::Spam,
            edits: added.map(field).into(),
            ..Outcome::default()
        });
        assert_eq!(findings.authentication, "spf=pass dkim=fail");
        assert_eq!(findings.spam, "junk; Yes, score=7.00 tests=A");
    }
}
