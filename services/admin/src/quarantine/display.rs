//! A quarantined message in the list, and in `postino quarantine show`.

use std::path::PathBuf;

use postino_client::AdminClient;
use postino_proto::admin::v1::{QuarantinePreview, QuarantinedMessage, QuarantinedRequest};
use postino_proto::store::v1::QuarantineState;
use postino_types::QueueId;
use serde_json::{Value, json};

use crate::{AdminError, output, private_file};

/// Recipients that a line of the list names.
const NAMED: usize = 3;

pub(super) fn row(message: &QuarantinedMessage) -> Value {
    let recipients = message.recipients.iter().map(|one| {
        let state = one.state.clone().unwrap_or_default();
        json!({
            "address": one.address,
            "cause": state.cause(),
            "rule": state.rule,
            "rule_domain": state.rule_domain,
            "domain": state.domain,
            "reason": state.reason,
            "expires": (state.expires_ms != 0).then(|| output::time(state.expires_ms)),
        })
    });
    json!({
        "queue_id": message.queue_id,
        "accepted": output::time(message.accepted_ms),
        "sender": message.sender,
        "from": message.from,
        "subject": message.subject,
        "bytes": message.size,
        "recipients": Vec::from_iter(recipients),
    })
}

/// A message on one line of the table.
pub(super) fn line(message: &QuarantinedMessage) -> Value {
    let all = &message.recipients;
    let named = all.iter().take(NAMED).map(|one| one.address.clone());
    let more = (all.len() > NAMED).then(|| format!("and {} more", all.len() - NAMED));
    let states = all.iter().flat_map(|one| &one.state);
    let mut causes = Vec::from_iter(states.map(QuarantineState::cause));
    causes.sort();
    causes.dedup();
    json!({
        "queue_id": message.queue_id,
        "accepted": output::time(message.accepted_ms),
        "sender": if message.sender.is_empty() { "<>" } else { message.sender.as_str() },
        "recipients": Vec::from_iter(named.chain(more)),
        "cause": causes,
        "subject": message.subject,
    })
}

pub(super) async fn show(
    admin: &AdminClient,
    id: QueueId,
    save: Option<PathBuf>,
    json: bool,
) -> Result<(), AdminError> {
    let request = QuarantinedRequest {
        queue_id: id.to_string(),
    };
    let preview = admin.preview_quarantined(request.clone()).await?;
    let message = preview.message.clone().unwrap_or_default();
    if let Some(path) = &save {
        let chunks = admin.read_quarantined(request).await?;
        private_file::save(path, chunks, message.size).await?;
    }
    let attachments = preview.attachments.iter();
    let attachments = Vec::from_iter(
        attachments
            .map(|it| json!({ "attachment": it.name, "type": it.content_type, "bytes": it.size })),
    );
    let mut result = row(&message);
    if json {
        result["header"] = json!(preview.header);
        result["text"] = json!(preview.text);
        result["attachments"] = json!(attachments);
        result["truncated"] = json!(preview.truncated);
        output::done(true, "", &result);
        return Ok(());
    }
    output::line(&format_args!(
        "{id} from <{}>, {} bytes, accepted {}",
        message.sender,
        message.size,
        output::time(message.accepted_ms)
    ));
    let recipients = result["recipients"].as_array().cloned().unwrap_or_default();
    output::rows(
        false,
        &["address", "rule", "expires", "reason"],
        &recipients,
    );
    if !attachments.is_empty() {
        output::line(&"");
        output::rows(false, &["attachment", "type", "bytes"], &attachments);
    }
    print_content(&preview);
    Ok(())
}

/// The sender's text comes last and behind a bar, so that it cannot pass for the command's own.
fn print_content(preview: &QuarantinePreview) {
    output::line(&"");
    for line in preview
        .header
        .lines()
        .chain([""])
        .chain(preview.text.lines())
    {
        output::line(&format!("| {}", output::harmless(line)).trim_end());
    }
    if preview.truncated {
        output::aside(&"the preview is cut short; --save writes the whole message");
    }
}
