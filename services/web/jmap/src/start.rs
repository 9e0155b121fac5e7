//! `/jmap/start`: the Session object, the mailboxes and the newest conversations of the inbox.
//!
//! JMAP needs three requests in sequence for these. Web mail's page preloads this route instead, while
//! its script loads. The script uses a response only if it would have made the same calls.

use axum::extract::State;
use postino_jmap::{Invocation, Request, RequestError, capability, id, limits};
use postino_web_login::{Caller, Json, Origin, Problem};
use serde::Serialize;
use serde_json::{Value, json};

use crate::call::Call;
use crate::server::Server;
use crate::{api, session};

const ROWS: usize = 50;
/// The most emails of one conversation. Those of all rows fit in one Email/get.
const SAMPLE_SIZE: usize = 20;
const _: () = assert!(ROWS * SAMPLE_SIZE <= limits::OBJECTS_IN_GET);

#[derive(Serialize)]
pub(crate) struct Start {
    session: Value,
    exchanges: Vec<Exchange>,
}

/// An API request and its response.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Exchange {
    method_calls: Vec<Invocation>,
    method_responses: Vec<Invocation>,
}

pub(crate) async fn serve(
    State(server): State<Server>,
    origin: Origin,
    caller: Caller,
) -> Result<Json<Start>, Problem> {
    let permit = server.requests.permit(caller.account().account);
    let _permit =
        permit.ok_or_else(|| api::problem(&RequestError::Limit("maxConcurrentRequests")))?;
    let session = session::describe(&server, &origin, &caller).await;
    let mailboxes = exchange(&server, &caller, vec![("Mailbox/get", json!({}))]).await;
    let calls = inbox(&mailboxes.method_responses).map(conversations);
    let mut exchanges = vec![mailboxes];
    if let Some(calls) = calls {
        exchanges.push(exchange(&server, &caller, calls).await);
    }
    Ok(Json(Start { session, exchanges }))
}

/// Runs calls whose ids are their positions.
async fn exchange(server: &Server, caller: &Caller, calls: Vec<(&str, Value)>) -> Exchange {
    let mut method_calls = Vec::new();
    for (position, (name, mut arguments)) in calls.into_iter().enumerate() {
        arguments["accountId"] = id::ACCOUNT.format(caller.account().account).into();
        let arguments = arguments.as_object().cloned().unwrap_or_default();
        method_calls.push(Invocation(name.to_owned(), arguments, position.to_string()));
    }
    let request = Request {
        using: capability::ALL
            .iter()
            .chain(capability::SHARING)
            .map(|it| (*it).to_owned())
            .collect(),
        method_calls: method_calls.clone(),
        created_ids: None,
    };
    let responses = api::run(Call::new(server.clone(), caller.clone()), request).await;
    Exchange {
        method_calls,
        method_responses: responses.method_responses,
    }
}

/// The id of the inbox; `None` if Mailbox/get has failed.
fn inbox(responses: &[Invocation]) -> Option<&str> {
    let mailboxes = responses.first()?.1.get("list")?.as_array()?;
    mailboxes.iter().find(|it| it["role"] == "inbox")?["id"].as_str()
}

/// The first calls of `ui/src/mail/listing.ts`. A browser test fails if they differ.
fn conversations(mailbox: &str) -> Vec<(&'static str, Value)> {
    let result =
        |of: &str, name: &str, path: &str| json!({"resultOf": of, "name": name, "path": path});
    let query = json!({
        "filter": {"inMailbox": mailbox},
        "sort": [{"property": "receivedAt", "isAscending": false}],
        "collapseThreads": true,
        "calculateTotal": true,
        "position": 0,
        "limit": ROWS,
    });
    let newest = json!({"#ids": result("0", "Email/query", "/ids"), "properties": ["threadId"]});
    let threads = json!({
        "#ids": result("1", "Email/get", "/list/*/threadId"),
        "sampleSize": SAMPLE_SIZE,
        "#sampleIncludes": result("0", "Email/query", "/ids"),
    });
    let summaries = json!({
        "#ids": result("2", "Thread/get", "/list/*/emailIds"),
        "properties": [
            "id", "mailboxIds", "keywords", "threadId", "receivedAt", "from", "to", "subject",
            "preview", "hasAttachment", "messageId",
        ],
    });
    vec![
        ("Email/query", query),
        ("Email/get", newest),
        ("Thread/get", threads),
        ("Email/get", summaries),
    ]
}
