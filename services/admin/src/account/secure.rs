//! `postino account secure`.

use postino_proto::admin::v1::{SecureAccountRequest, SecuringStep};
use serde_json::{Value, json};

use crate::target::Target;
use crate::{AdminError, output};

fn step(step: &SecuringStep) -> Value {
    let kind = step.kind().as_str_name().trim_start_matches("KIND_");
    json!({
        "kind": kind.to_ascii_lowercase(),
        "action": step.action,
        "restore": Some(&step.restore).filter(|it| !it.is_empty()),
    })
}

pub(crate) async fn run(target: &Target, address: String, dry_run: bool) -> Result<(), AdminError> {
    let request = SecureAccountRequest {
        address: address.clone(),
        dry_run,
    };
    let report = target.admin()?.secure_account(request).await?;
    let mut lines = vec![match (dry_run, report.failures.is_empty()) {
        (true, _) => format!("dry run: securing {address} takes these steps"),
        (false, true) => format!("secured {address} with these steps"),
        (false, false) => format!("{address} is only partly secured; these steps were begun"),
    }];
    lines.extend(report.steps.iter().map(|it| format!("  {}", it.action)));
    let commands = report.steps.iter().filter(|it| !it.restore.is_empty());
    let commands: Vec<String> = commands.map(|it| format!("  {}", it.restore)).collect();
    if !commands.is_empty() {
        lines.push("to restore the legitimate parts, run their commands in this order".to_owned());
        lines.extend(commands);
    }
    lines.extend(report.advice.iter().map(|it| format!("note: {it}")));
    let lines: Vec<String> = lines.iter().map(|it| output::harmless(it)).collect();
    let result = json!({
        "address": address,
        "dry_run": dry_run,
        "steps": report.steps.iter().map(step).collect::<Vec<_>>(),
        "advice": report.advice,
        "failures": report.failures,
    });
    output::done(target.json, &lines.join("\n"), &result);
    if report.failures.is_empty() {
        return Ok(());
    }
    output::warnings(&report.failures);
    output::aside(&"postino: some steps have failed; run the command again");
    Err(AdminError::Shown)
}
