//! The findings in order of importance, and their text.

use std::collections::HashMap;
use std::fmt;

use serde::Serialize;

use crate::advice::{Advice, Topic, Verdict};
use crate::read::{Program, Setting};

/// The columns of a paragraph.
const WIDTH: usize = 100;

/// What becomes of one setting, or of one restriction in a list.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// Whose setting it is.
    pub program: Program,
    /// With its service or sections, as in `submission/inet/smtpd_milters`.
    pub name: String,
    /// The file's name.
    pub file: String,
    /// From 1, or 0 for a default of Postfix that the file does not change.
    pub line: usize,
    /// What it affects.
    pub topic: Topic,
    /// Whether Postino has it.
    pub verdict: Verdict,
    /// False if the settings and commands are all that is to be done.
    pub needs_decision: bool,
    /// True if it is not needed, if Postino behaves the same by itself, or if another finding covers it.
    pub nothing_to_do: bool,
    /// The reason, or the substitute. May be empty.
    pub text: String,
    /// Lines for the start of the configuration file.
    pub settings: Vec<String>,
    /// Words in capitals are placeholders.
    pub commands: Vec<String>,
}

impl Finding {
    pub(crate) fn new(setting: &Setting, advice: Advice) -> Self {
        Self {
            program: setting.program,
            name: advice.subject.unwrap_or_else(|| setting.full_name()),
            file: setting.file.clone(),
            line: setting.line,
            topic: advice.topic,
            verdict: advice.verdict,
            needs_decision: advice.needs_decision,
            nothing_to_do: advice.is_settled,
            text: advice.text,
            settings: advice.settings,
            commands: advice.commands,
        }
    }

    /// `None` if there is nothing to do.
    fn shown_topic(&self) -> Option<Topic> {
        (!self.nothing_to_do).then_some(self.topic)
    }

    /// Its place within its topic: domains must exist before accounts, and those before aliases and the rest.
    fn stage(&self) -> usize {
        let stages = [
            "postino domain add",
            "postino account import",
            "postino alias import",
        ];
        match self.commands.first() {
            Some(command) => match stages.iter().position(|it| command.starts_with(it)) {
                Some(stage) if self.topic == Topic::Routing => stage + 1,
                _ if self.needs_decision => 0,
                _ => stages.len() + 1,
            },
            None => 0,
        }
    }

    /// Findings for which this is equal are printed as one.
    fn advice(&self) -> (&str, &str, &str, &[String], &[String]) {
        (
            self.heading(),
            self.label(),
            &self.text,
            &self.settings,
            &self.commands,
        )
    }

    fn heading(&self) -> &'static str {
        match self.shown_topic() {
            Some(Topic::Relaying) => "Who may relay",
            Some(Topic::Refusals) => "What is refused",
            Some(Topic::Routing) => "Where mail goes",
            Some(Topic::Unknown) => "Unknown settings",
            Some(Topic::Logins) => "Logins",
            Some(Topic::Mailboxes) => "Mailboxes",
            Some(Topic::Tls) => "TLS",
            Some(Topic::Other) => "Limits and other settings",
            None if self.verdict == Verdict::NotNeeded => "Not needed here",
            None => "Nothing more to do for these values",
        }
    }

    fn label(&self) -> &'static str {
        match (self.verdict, self.needs_decision) {
            (Verdict::NotNeeded, _) => "",
            (Verdict::Equivalent, false) if self.nothing_to_do => "",
            (Verdict::Equivalent, false) => "Equivalent:",
            (Verdict::Equivalent, true) => "DECIDE, equivalent:",
            (Verdict::NotSupported, _) => "DECIDE, not supported:",
            (Verdict::Unknown, _) => "DECIDE, unknown:",
        }
    }
}

/// All findings, the most important first.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// How many findings need a decision.
    pub decisions: usize,
    /// By topic, and in the order in which to run their commands. Those with nothing to do come last.
    pub findings: Vec<Finding>,
}

impl Report {
    pub(crate) fn new(mut findings: Vec<Finding>) -> Self {
        suggest_each_key_once(&mut findings);
        findings.sort_by_key(|it| {
            (
                it.nothing_to_do,
                it.verdict == Verdict::NotNeeded,
                it.shown_topic(),
                it.stage(),
                !it.needs_decision,
            )
        });
        Self {
            decisions: findings.iter().filter(|it| it.needs_decision).count(),
            findings,
        }
    }

    /// The findings that have the same advice, together.
    fn groups(&self) -> Vec<Vec<&Finding>> {
        let mut groups: Vec<Vec<&Finding>> = Vec::new();
        let mut places = HashMap::new();
        for it in &self.findings {
            let place = *places.entry(it.advice()).or_insert(groups.len());
            match groups.get_mut(place) {
                Some(group) => group.push(it),
                None => groups.push(vec![it]),
            }
        }
        groups
    }
}

/// TOML takes a key only once. The first complete advice keeps it, and another value asks for a decision.
fn suggest_each_key_once(findings: &mut [Finding]) {
    let is_placeholder = |line: &str| line.ends_with(" = \"FILE\"");
    let equivalents = findings
        .iter_mut()
        .filter(|it| it.verdict == Verdict::Equivalent);
    let mut equivalents = Vec::from_iter(equivalents);
    equivalents.sort_by_key(|it| {
        (
            it.settings.iter().any(|line| is_placeholder(line)),
            it.needs_decision,
        )
    });
    let mut firsts: HashMap<String, (String, Finding)> = HashMap::new();
    for finding in equivalents {
        let given = finding.clone();
        finding.settings.clear();
        for line in &given.settings {
            let key = line.split(" = ").next().unwrap_or_default();
            let first = firsts.entry(key.to_owned());
            let (taken, first) = &*first.or_insert_with(|| (line.clone(), given.clone()));
            if first.advice() == given.advice() {
                finding.settings.push(line.clone());
                continue;
            }
            let name = &first.name;
            let sentence = if taken == line || is_placeholder(line) {
                format!("For `{key}`, see {name}.")
            } else {
                finding.needs_decision = true;
                let next = if line.ends_with(']') {
                    "Join the lists"
                } else {
                    "Choose one"
                };
                format!("This needs `{line}`, but {name} gives another value. {next}.")
            };
            finding.text = format!("{} {sentence}", finding.text)
                .trim_start()
                .to_owned();
        }
    }
}

/// Writes the words as indented lines, without what a terminal would obey.
fn paragraph<'a>(
    to: &mut fmt::Formatter<'_>,
    indent: &str,
    words: impl IntoIterator<Item = &'a str>,
) -> fmt::Result {
    let mut line = String::new();
    for word in words {
        if !line.is_empty() && indent.len() + line.len() + word.len() > WIDTH {
            writeln!(to, "{indent}{}", line.trim_end())?;
            line.clear();
        }
        line.push_str(&word.replace(char::is_control, " "));
        line.push(' ');
    }
    writeln!(to, "{indent}{}", line.trim_end())
}

impl fmt::Display for Report {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut heading = "";
        for group in self.groups() {
            let first = group[0];
            if heading != first.heading() {
                heading = first.heading();
                writeln!(to, "{heading}\n")?;
            }
            if first.nothing_to_do {
                let mut names: Vec<String> =
                    group.iter().map(|it| format!("{},", it.name)).collect();
                names.dedup();
                if let Some(last) = names.last_mut() {
                    last.pop();
                }
                paragraph(to, "  ", names.iter().map(String::as_str))?;
            } else {
                for it in &group {
                    let title = match it.line {
                        0 => format!("{} (Postfix's default)", it.name),
                        line => format!("{} ({}:{line})", it.name, it.file),
                    };
                    paragraph(to, "  ", [title.as_str()])?;
                }
            }
            let text = format!("{} {}", first.label(), first.text);
            paragraph(to, "      ", text.split_whitespace())?;
            for line in first.settings.iter().chain(&first.commands) {
                writeln!(to, "          {line}")?;
            }
            writeln!(to)?;
        }
        match self.decisions {
            0 => write!(to, "No setting needs a decision."),
            1 => write!(to, "1 setting needs a decision."),
            count => write!(to, "{count} settings need a decision."),
        }
    }
}
