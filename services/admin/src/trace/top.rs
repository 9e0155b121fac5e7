//! `postino trace --top`: the sources of the most messages.

use clap::ValueEnum;
use postino_client::AdminClient;
use postino_proto::admin::v1::{CountSourcesRequest, SearchHistoryRequest, SourceKind};
use serde_json::json;

use crate::{AdminError, output};

/// What the messages are counted by.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(super) enum Source {
    /// The account that has logged in.
    User,
    /// The envelope sender.
    Sender,
    /// The client's IP address.
    Client,
    /// The domain of the account or the application. Mail from outside is not counted.
    Domain,
    /// The same, with the domains of an organisation added up.
    Customer,
}

pub(super) async fn show(
    admin: &AdminClient,
    search: SearchHistoryRequest,
    source: Source,
    json: bool,
) -> Result<(), AdminError> {
    let (kind, name) = match source {
        Source::User => (SourceKind::User, "user"),
        Source::Sender => (SourceKind::Sender, "sender"),
        Source::Client => (SourceKind::Client, "client"),
        Source::Domain => (SourceKind::Domain, "domain"),
        Source::Customer => (SourceKind::Customer, "customer"),
    };
    let request = CountSourcesRequest {
        search: Some(search),
        kind: kind.into(),
    };
    let counts = admin.count_sources(request).await?;
    let rows = Vec::from_iter(counts.sources.iter().map(
        |it| json!({ (name): it.source, "messages": it.messages, "recipients": it.recipients }),
    ));
    output::rows(json, &[name, "messages", "recipients"], &rows);
    if counts.uncertainty > 0 {
        output::aside(&format_args!(
            "there are too many sources to count exactly: each may have up to {} more",
            output::counted(counts.uncertainty, "message", "messages")
        ));
    }
    for shard in &counts.unavailable_shards {
        output::aside(&format_args!(
            "shard {shard} does not answer: its messages are not counted"
        ));
    }
    Ok(())
}
