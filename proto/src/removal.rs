//! A `postino discovery remove`, as the audit log records it.

use postino_types::shell;

use crate::admin::v1::AuditEvent;
use crate::admin::v1::audit_event::Event;

/// The id of the removal that this event begins, and the command that repeats it. `None` for a dry run.
pub fn begun_by(event: &AuditEvent) -> Option<(u64, String)> {
    let Some(Event::Asked(act)) = &event.event else {
        return None;
    };
    if act.method != "Discovery/BeginRemoval" {
        return None;
    }
    let (mut id, mut flags) = (None, Vec::new());
    for argument in &act.arguments {
        match argument.name.as_str() {
            "removal" => id = argument.value.parse::<u64>().ok(),
            "held" => flags.push("--held".to_owned()),
            "all_accounts" => flags.push("--all-accounts".to_owned()),
            name => flags.push(format!("--{name}={}", argument.value)),
        }
    }
    Some((id?, shell::command("discovery remove", &[], &flags)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::v1::{AuditAct, AuditArgument};

    fn event(arguments: &[(&str, &str)]) -> AuditEvent {
        let argument = |(name, value): &(&str, &str)| AuditArgument {
            name: (*name).to_owned(),
            value: (*value).to_owned(),
        };
        let act = AuditAct {
            method: "Discovery/BeginRemoval".to_owned(),
            arguments: arguments.iter().map(argument).collect(),
            ..AuditAct::default()
        };
        AuditEvent {
            act: 1,
            event: Some(Event::Asked(act)),
        }
    }

    #[test]
    fn a_removal_becomes_its_command_and_a_dry_run_does_not() {
        let (all, subject) = (("all_accounts", "true"), ("subject", "pay $5"));
        let command = "postino discovery remove --all-accounts '--subject=pay $5'";
        assert_eq!(
            begun_by(&event(&[all, subject, ("removal", "7")])),
            Some((7, command.to_owned()))
        );
        assert_eq!(begun_by(&event(&[all, subject, ("dry_run", "true")])), None);
    }
}
