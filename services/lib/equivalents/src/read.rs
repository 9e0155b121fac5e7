//! Reads the output of `postconf -n`, `postconf -P` and `doveconf -n`.

use std::collections::HashSet;

use serde::Serialize;

use crate::table::Table;
use crate::{dovecot, postfix, values};

/// The scope of main.cf.
pub(crate) const MAIN: &str = "main.cf";
/// The scope of Dovecot's settings outside sections.
const GLOBAL: &str = "dovecot.conf";
/// Far more than Dovecot has.
const MAX_DEPTH: usize = 16;

/// The server that a setting belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Program {
    /// main.cf and master.cf.
    Postfix,
    /// Versions 2.3 and 2.4.
    Dovecot,
}

impl Program {
    pub(crate) fn table(self) -> &'static Table {
        match self {
            Self::Postfix => &postfix::TABLE,
            Self::Dovecot => &dovecot::TABLE,
        }
    }
}

/// Why nothing was checked. No message quotes a file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// A line cannot be read.
    #[error("{file}, line {line}: {why}")]
    Line {
        /// The file's name.
        file: String,
        /// From 1.
        line: usize,
        /// What is wrong with it.
        why: &'static str,
    },
    /// The file with this name is of another kind.
    #[error("{0}: the file has no setting of Postfix or Dovecot")]
    Foreign(String),
    /// No file has a setting.
    #[error("the input has no settings")]
    Empty,
}

/// A section of Dovecot, such as `service imap`.
#[derive(Debug, Clone)]
pub(crate) struct Section {
    pub(crate) kind: String,
    pub(crate) label: String,
    line: usize,
}

#[derive(Debug, Clone)]
pub(crate) struct Setting {
    pub(crate) program: Program,
    pub(crate) file: String,
    pub(crate) line: usize,
    /// What it shares with its siblings: [`MAIN`], a service of master.cf, or a section of Dovecot.
    pub(crate) scope: String,
    /// Dovecot's sections around it, the outermost first.
    pub(crate) sections: Vec<Section>,
    /// Whether this stands for a whole section. The name is then its kind, and the value its label.
    pub(crate) is_section: bool,
    pub(crate) name: String,
    pub(crate) value: String,
}

impl Setting {
    /// The name with its service or sections.
    pub(crate) fn full_name(&self) -> String {
        let titled = |kind: &str, label: &str| format!("{kind} {label}").trim_end().to_owned();
        let mut parts: Vec<String> = self
            .sections
            .iter()
            .map(|it| titled(&it.kind, &it.label))
            .collect();
        if self.program == Program::Postfix && self.scope != MAIN {
            parts.push(self.scope.clone());
        }
        parts.push(titled(
            &self.name,
            if self.is_section {
                self.value.as_str()
            } else {
                ""
            },
        ));
        parts.join("/")
    }
}

/// The service and the parameter of a name in `postconf -P`.
fn overridden(name: &str) -> Option<(&str, &str)> {
    let (service, parameter) = name.rsplit_once('/')?;
    let (_, kind) = service.rsplit_once('/')?;
    let is_service = ["inet", "unix", "unix-dgram", "fifo", "pass"].contains(&kind);
    (is_service && !name.contains(char::is_whitespace)).then_some((service, parameter))
}

fn is_name(name: &str) -> bool {
    let name = name.strip_prefix('@').unwrap_or(name);
    !name.is_empty()
        && name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "_.-/".contains(it))
}

/// The kind and label of a section that starts on this line.
fn opening(line: &str) -> Option<(&str, &str)> {
    let title = line.strip_suffix('{')?.trim_end();
    let (kind, label) = title.split_once(char::is_whitespace).unwrap_or((title, ""));
    (is_name(kind) && !label.contains('=')).then(|| (kind, unquoted(label.trim())))
}

fn unquoted(value: &str) -> &str {
    let inner = value.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
    inner.unwrap_or(value).trim()
}

/// The program that alone can have printed this line.
fn owner(line: &str) -> Option<Program> {
    if (line.starts_with("# 2.") && line.contains("): ")) || opening(line).is_some() {
        return Some(Program::Dovecot);
    }
    let name = line.split_once('=')?.0.trim();
    let has = |program: Program| program.table().exact(name).is_some();
    match (
        overridden(name).is_some() || has(Program::Postfix),
        has(Program::Dovecot),
    ) {
        (true, false) => Some(Program::Postfix),
        (false, true) => Some(Program::Dovecot),
        _ => None,
    }
}

/// A comment, a warning of the command, or a shell's prompt with the command.
fn is_aside(line: &str) -> bool {
    let first = line.split_whitespace().next().unwrap_or("#");
    let is_command = ["postconf", "doveconf", "dovecot"]
        .iter()
        .any(|it| line.contains(it));
    let is_prompt =
        is_command && !line.contains('=') && (line.contains("$ ") || line.contains("# "));
    let is_warning = first.ends_with("postconf:") || first == "doveconf:";
    first.starts_with('#')
        || is_prompt
        || (is_warning && line.to_ascii_lowercase().contains(": warning: "))
}

struct Reader<'a> {
    file: &'a str,
    program: Program,
    sections: Vec<Section>,
    settings: Vec<Setting>,
}

impl Reader<'_> {
    fn push(&mut self, line: usize, scope: String, name: &str, value: &str) {
        self.settings.push(Setting {
            program: self.program,
            file: self.file.to_owned(),
            line,
            scope,
            sections: self.sections.clone(),
            is_section: false,
            name: name.to_owned(),
            value: value.to_owned(),
        });
    }

    /// The scope of the section that starts on this line.
    fn scope(&self, line: usize) -> String {
        format!("{}:{line}", self.file)
    }

    /// Adds the line to the last value, if it continues that.
    fn continues(&mut self, line: &str, is_indented: bool) -> bool {
        let is_postfix = self.program == Program::Postfix;
        let Some(last) = self.settings.last_mut() else {
            return false;
        };
        let start = match last.program {
            Program::Postfix => (is_postfix && is_indented).then_some(last.value.as_str()),
            Program::Dovecot => last.value.strip_suffix(" \\"),
        };
        let Some(start) = start else {
            return false;
        };
        last.value = format!("{start} {line}").trim_start().to_owned();
        true
    }

    fn open(&mut self, line: usize, kind: &str, label: &str) -> Result<(), &'static str> {
        if self.sections.len() == MAX_DEPTH {
            return Err("the sections are nested too deeply");
        }
        if dovecot::TABLE.exact(&format!("{kind}{{}}")).is_some() {
            self.push(line, self.scope(line), kind, label);
            if let Some(section) = self.settings.last_mut() {
                section.is_section = true;
            }
        }
        let (kind, label) = (kind.to_owned(), label.to_owned());
        self.sections.push(Section { kind, label, line });
        Ok(())
    }

    fn read(&mut self, number: usize, line: &str) -> Result<(), &'static str> {
        const NO_SETTING: &str = "this is not a setting";
        if line.starts_with("!include") {
            return Err("the file includes others, which this command does not read");
        }
        if line == "}" {
            return self.sections.pop().map(drop).ok_or("no section is open");
        }
        if let Some((kind, label)) = opening(line) {
            return self.open(number, kind, label);
        }
        let (name, value) = line.split_once('=').ok_or(NO_SETTING)?;
        let (name, value) = (name.trim(), value.trim());
        match (self.sections.last().cloned(), overridden(name)) {
            // Since 2.4, a list is a section: `protocols { imap = yes }`.
            (Some(section), _) if dovecot::LISTS.contains(&section.kind.as_str()) => {
                let value = if values::is_yes(value) { name } else { "" };
                self.push(number, self.scope(section.line), name, value);
            }
            (Some(section), _) if section.kind != "plugin" => {
                self.push(number, self.scope(section.line), name, unquoted(value));
            }
            (None, Some((service, name))) => self.push(number, service.to_owned(), name, value),
            _ if !is_name(name) => return Err(NO_SETTING),
            _ if self.program == Program::Postfix => {
                self.push(number, MAIN.to_owned(), name, value)
            }
            _ => self.push(number, GLOBAL.to_owned(), name, unquoted(value)),
        }
        Ok(())
    }
}

/// The settings of one file. Of a parameter that Postfix has twice, only the last counts.
pub(crate) fn settings(file: &str, text: &str) -> Result<Vec<Setting>, ReadError> {
    let failed = |line: usize, why: &'static str| ReadError::Line {
        file: file.to_owned(),
        line,
        why,
    };
    // Files that were joined have a byte order mark each.
    let lines = || text.lines().map(|line| line.trim_start_matches('\u{feff}'));
    let indent = |line: &str| line.len() - line.trim_start().len();
    let margin = lines().filter(|line| !is_aside(line)).map(indent).min();
    let first = lines().find_map(|line| owner(line.trim()));
    let mut reader = Reader {
        file,
        program: first.unwrap_or(Program::Postfix),
        sections: Vec::new(),
        settings: Vec::new(),
    };
    for (number, whole) in (1..).zip(lines()) {
        let (line, is_indented) = (whole.trim(), Some(indent(whole)) > margin);
        let is_read = !is_aside(line);
        if is_read && reader.continues(line, is_indented) {
            continue;
        }
        if reader.sections.is_empty() {
            reader.program = owner(line).unwrap_or(reader.program);
        }
        if is_read {
            reader
                .read(number, line)
                .map_err(|why| failed(number, why))?;
        }
    }
    if let Some(section) = reader.sections.last() {
        return Err(failed(section.line, "the section does not end"));
    }
    let mut settings = reader.settings;
    let is_known = |it: &Setting| it.program.table().find(&it.name).is_some();
    if first.is_none() && !settings.is_empty() && !settings.iter().any(is_known) {
        return Err(ReadError::Foreign(file.to_owned()));
    }
    let mut seen = HashSet::new();
    settings.reverse();
    settings.retain(|it| {
        it.program == Program::Dovecot || seen.insert((it.scope.clone(), it.name.clone()))
    });
    settings.reverse();
    Ok(settings)
}
