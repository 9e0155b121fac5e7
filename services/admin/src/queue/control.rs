//! `postino queue hold`, `release`, `reroute`, `retry` with a selection, `suspend` and `resume`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use postino_client::{AdminClient, CallError, NAMED_LETTERS};
use postino_proto::admin::v1::{
    ControlMessagesRequest, ControlMessagesResponse, ListOrganisationsRequest, QueueFilter,
    SuspensionRequest,
};
use postino_types::{Customer, shell};
use serde::Serialize;
use serde_json::json;

use super::survey::Conditions;
use crate::{AdminError, output};

const SUSPENSIONS: &str = "postino queue stats lists the suspensions";

/// Selects queued messages.
#[derive(Debug, Args)]
pub struct Selection {
    /// The messages with these ids.
    #[arg(
        value_name = "QUEUE_ID",
        value_parser = NonEmptyStringValueParser::new(),
        conflicts_with_all = ["sender", "domain", "older_than", "reply", "all"]
    )]
    queue_ids: Vec<String>,
    #[command(flatten)]
    conditions: Conditions,
    /// Every message in the queue.
    #[arg(long, conflicts_with_all = ["sender", "domain", "older_than", "reply"])]
    all: bool,
}

impl Selection {
    /// The id for `RetryQueue`, which takes one message or, with an empty id, all. `None` for other selections.
    pub(super) fn one_or_all(&self) -> Option<String> {
        match self.queue_ids.as_slice() {
            [queue_id] => Some(queue_id.clone()),
            _ => (self.all || self.is_empty()).then(String::new),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue_ids.is_empty() && !self.all && self.conditions.filter() == QueueFilter::default()
    }

    /// A request without the queue ids.
    fn request(&self) -> ControlMessagesRequest {
        match self.all {
            true => ControlMessagesRequest::for_all(),
            false => ControlMessagesRequest::for_filter(self.conditions.filter()),
        }
    }
}

/// The mail that a suspension applies to. With both flags, it must match both.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub struct Scope {
    /// The envelope sender or authenticated user, or a domain or an organisation; '<>' for bounces.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    sender: Option<String>,
    /// The recipient domain.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    domain: Option<String>,
}

impl Scope {
    fn request(&self, after_queue_id: String) -> SuspensionRequest {
        SuspensionRequest {
            sender: self.sender.clone().unwrap_or_default(),
            domain: self.domain.clone().unwrap_or_default(),
            after_queue_id,
        }
    }
}

/// What is done with the selected messages.
pub(super) enum Control {
    Hold,
    Release,
    Retry,
    /// To this next hop, or back to the normal route.
    Reroute(Option<String>),
}

impl Control {
    async fn call(
        &self,
        admin: &AdminClient,
        mut request: ControlMessagesRequest,
    ) -> Result<ControlMessagesResponse, CallError> {
        match self {
            Self::Hold => admin.hold_messages(request).await,
            Self::Release => admin.release_messages(request).await,
            Self::Retry => admin.retry_messages(request).await,
            Self::Reroute(next_hop) => {
                request.next_hop = next_hop.clone().unwrap_or_default();
                admin.reroute_messages(request).await
            }
        }
    }

    fn verb(&self) -> &'static str {
        match self {
            Self::Hold => "held",
            Self::Release => "released",
            Self::Retry => "retrying",
            Self::Reroute(_) => "rerouted",
        }
    }
}

#[derive(Default, Serialize)]
struct Changed {
    messages: usize,
    recipients: u64,
    /// The key that `queue retry` has for `messages` in its other forms.
    #[serde(skip_serializing_if = "Option::is_none")]
    letters: Option<usize>,
}

impl Changed {
    /// Repeats a call for each page, and counts what it changed.
    async fn add_pages(
        &mut self,
        call: impl AsyncFn(String) -> Result<ControlMessagesResponse, CallError>,
    ) -> Result<(), CallError> {
        let mut after = String::new();
        loop {
            let page = call(after).await.inspect_err(|_| {
                if self.messages > 0 {
                    let done = self.messages;
                    output::aside(&format_args!(
                        "{done} messages were changed before the error; the command can be repeated"
                    ));
                }
            })?;
            self.messages += page.queue_ids.len();
            self.recipients += page.recipients;
            if page.next_after.is_empty() {
                return Ok(());
            }
            after = page.next_after;
        }
    }

    fn print(&self, verb: &str, json: bool) {
        let sentence = format!(
            "{verb} {} ({})",
            output::counted(self.messages as u64, "message", "messages"),
            output::counted(self.recipients, "recipient", "recipients")
        );
        output::done(json, &sentence, self);
    }
}

pub(super) async fn apply(
    admin: &AdminClient,
    control: Control,
    selection: Selection,
    json: bool,
) -> Result<(), AdminError> {
    if selection.is_empty() {
        let why = "give queue ids, --sender, --domain, --older-than, --reply or --all";
        return Err(AdminError::Input(why.to_owned()));
    }
    let mut batches: Vec<&[String]> = selection.queue_ids.chunks(NAMED_LETTERS).collect();
    if batches.is_empty() {
        batches.push(&[]);
    }
    let mut changed = Changed::default();
    for queue_ids in batches {
        let call = async |after_queue_id| {
            let request = ControlMessagesRequest {
                queue_ids: queue_ids.to_vec(),
                after_queue_id,
                ..selection.request()
            };
            control.call(admin, request).await
        };
        changed.add_pages(call).await?;
    }
    if matches!(control, Control::Retry) {
        changed.letters = Some(changed.messages);
    }
    changed.print(control.verb(), json);
    Ok(())
}

pub(super) async fn suspend(
    admin: &AdminClient,
    scope: Scope,
    json: bool,
) -> Result<(), AdminError> {
    admin.suspend_delivery(scope.request(String::new())).await?;
    let result = json!({ "sender": scope.sender, "domain": scope.domain });
    let flags = [("sender", &scope.sender), ("domain", &scope.domain)];
    let flags = flags.iter().filter_map(|(name, value)| {
        let quoted = shell::in_quotes(value.as_deref()?);
        Some(format!(" --{name} {quoted}"))
    });
    let flags: String = flags.collect();
    let sentence = format!(
        "suspended; matching mail for other servers waits for: postino queue resume{flags}"
    );
    output::done(json, &sentence, &result);
    if let Some(sender) = &scope.sender {
        warn_of_unknown_organisation(admin, sender).await;
    }
    Ok(())
}

/// A mistyped name, or an address without its domain, would suspend nothing.
async fn warn_of_unknown_organisation(admin: &AdminClient, sender: &str) {
    let Customer::Organisation(name) = Customer::from_spelling(sender) else {
        return;
    };
    if let Ok(listed) = admin.list_organisations(ListOrganisationsRequest {}).await
        && !listed
            .organisations
            .iter()
            .any(|it| it.name.eq_ignore_ascii_case(name))
    {
        output::aside(&format_args!(
            "no organisation is named {name}; see postino organisation list"
        ));
    }
}

pub(super) async fn resume(
    admin: &AdminClient,
    scope: Scope,
    json: bool,
) -> Result<(), AdminError> {
    let mut changed = Changed::default();
    let call = async |after| admin.resume_delivery(scope.request(after)).await;
    let done = changed.add_pages(call).await;
    done.map_err(|error| AdminError::from(error).or_see(SUSPENSIONS, SUSPENSIONS))?;
    changed.print("resumed", json);
    Ok(())
}
