//! What the settings of Postfix and Dovecot become in Postino: the tables of `postino migrate check`. No I/O.
//!
//! A setting is "not needed" only by its exact name, and only if no value of it changes where mail goes, who may
//! send, or what is encrypted. Any other is judged by its value, together with the settings and defaults that modify
//! it. In doubt, it needs a decision.
//!
//! No finding repeats a value as it was given, since any value may hold a password. A suggestion contains only
//! what was parsed as a number, a network, a host name or a path.

mod advice;
mod dovecot;
mod postfix;
mod read;
mod report;
mod site;
mod table;
#[cfg(test)]
mod tests;
mod values;

use std::collections::HashSet;

pub use advice::{Topic, Verdict};
pub use read::{Program, ReadError};
pub use report::{Finding, Report};
use site::Site;

/// Checks the output of `postconf -n`, `postconf -P` and `doveconf -n`. Each file is a name and a text with LF
/// line ends, and may hold several outputs.
pub fn check(files: &[(&str, &str)]) -> Result<Report, ReadError> {
    let mut settings = Vec::new();
    for (name, text) in files {
        settings.extend(read::settings(name, text)?);
    }
    if settings.is_empty() {
        return Err(ReadError::Empty);
    }
    let site = Site::new(&settings);
    let (mut findings, mut services) = (Vec::new(), HashSet::new());
    for setting in &settings {
        let advice = match setting.program {
            Program::Postfix => postfix::advise(&site, setting, services.insert(&setting.scope)),
            Program::Dovecot => dovecot::advise(&site, setting),
        };
        findings.extend(advice.into_iter().map(|it| Finding::new(setting, it)));
    }
    findings.extend(postfix::advise_defaults(&site));
    Ok(Report::new(findings))
}

/// Inputs that give each entry of the tables this value, so that a test can try all advice.
pub fn examples(value: &str) -> Vec<String> {
    const POSTFIX: &str = "compatibility_level = 3.6\nmyhostname = mail.example.org\n";
    let mut inputs = Vec::new();
    for name in postfix::TABLE.examples() {
        inputs.push(format!("{POSTFIX}{name} = {value}\n"));
    }
    for word in postfix::RESTRICTIONS.examples() {
        inputs.push(format!(
            "{POSTFIX}smtpd_client_restrictions = {word} {value}\n"
        ));
    }
    for name in dovecot::TABLE.examples() {
        inputs.push(match name.strip_suffix("{}") {
            Some(kind) => format!("{kind} {{\ndriver = {value}\ntype = {value}\n}}\n"),
            None => format!("ssl = yes\n{name} = {value}\n"),
        });
    }
    inputs
}
