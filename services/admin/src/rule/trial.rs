//! `postino rule test`: what the rules would do to a message.

use std::path::PathBuf;

use clap::Args;
use postino_client::AdminClient;
use postino_message::{Limits, Scanner};
use postino_proto::admin::v1::{TestRulesRequest, TestedRecipient};
use postino_rules::Message;
use serde_json::{Value, json};

use crate::{AdminError, output};

const COLUMNS: [&str; 5] = ["recipient", "target", "outcome", "details", "rules"];

/// The arguments of `postino rule test`.
#[derive(Debug, Args)]
pub struct TestArgs {
    /// The message, as an .eml file; - is standard input.
    file: PathBuf,
    /// The envelope sender; '<>' is the null sender. A hosted account counts as logged in.
    #[arg(long, value_name = "ADDRESS")]
    from: String,
    /// An envelope recipient. Can be repeated.
    #[arg(long, value_name = "ADDRESS", required = true, value_delimiter = ',')]
    to: Vec<String>,
    /// The message comes from another server, although its sender is hosted here.
    #[arg(long)]
    outside: bool,
    /// The message is classed as spam.
    #[arg(long)]
    spam: bool,
}

fn bare(address: &str) -> String {
    address.trim().trim_matches(['<', '>']).to_owned()
}

fn row(tested: &TestedRecipient, json: bool) -> Value {
    let list = |items: &[String]| match json {
        true => json!(items),
        false => json!(items.join(", ")),
    };
    json!({
        "recipient": tested.recipient,
        "target": tested.target,
        "outcome": tested.outcome,
        "details": list(&tested.details),
        "rules": list(&tested.rules),
    })
}

pub(super) async fn run(
    admin: &AdminClient,
    arguments: TestArgs,
    json: bool,
) -> Result<(), AdminError> {
    let mut scanner = Scanner::new(Limits::default()).reading_winmail();
    let content = crate::sieve::read_message(&arguments.file)?;
    scanner.feed(&content);
    let winmail = scanner.take_winmail();
    let (structure, headers) = scanner.finish_with_headers();
    let message = Message::new(&structure)
        .with_part_headers(&headers)
        .with_winmail(&winmail)
        .with_content(&content);
    let request = TestRulesRequest {
        sender: bare(&arguments.from),
        recipients: arguments.to.iter().map(|it| bare(it)).collect(),
        from_outside: arguments.outside,
        spam: arguments.spam,
        attachments: message.attachments(),
        size: structure.size,
        header: structure.header.clone(),
    };
    let tested = admin.test_rules(request).await?;
    let rows = Vec::from_iter(tested.recipients.iter().map(|it| row(it, json)));
    let sender = match tested.account.as_str() {
        "" => "an outside sender",
        account => account,
    };
    let rules = match tested.rules.is_empty() {
        true => "no rule matches".to_owned(),
        false => format!("matching rules: {}", tested.rules.join(", ")),
    };
    let result = json!({
        "account": Some(&tested.account).filter(|it| !it.is_empty()),
        "rules": tested.rules,
        "refusal": Some(&tested.refusal).filter(|it| !it.is_empty()),
        "recipients": rows,
        "truncated": tested.truncated,
    });
    output::done(json, &format!("from {sender}; {rules}"), &result);
    if !json {
        output::rows(false, &COLUMNS, &rows);
    }
    if tested.truncated {
        output::warnings(&["the groups have more members than are listed".to_owned()]);
    }
    Ok(())
}
