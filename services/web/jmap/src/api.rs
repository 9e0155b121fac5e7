//! The API route: runs the method calls of a request in order (RFC 8620 section 3).

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use postino_jmap::{
    Arguments, CreatedIds, Invocation, MethodError, Object, References, Request, RequestError,
    capability, limits,
};
use postino_telemetry::{client, mark};
use postino_web_login::{Caller, Json, Problem, is_json};
use serde::Serialize;
use serde_json::{Value, json};
use tracing::{Instrument as _, Span};

use crate::budget::Budget;
use crate::call::{Call, Outcome};
use crate::email::repeat::Repeats;
use crate::index::{ITEM, compute};
use crate::sequence::{self, Sequencing};
use crate::server::Server;
use crate::{methods, session};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Responses {
    pub(crate) method_responses: Vec<Invocation>,
    #[serde(skip_serializing_if = "Option::is_none")]
    created_ids: Option<CreatedIds>,
    session_state: String,
    /// About the bytes of the results in memory.
    #[serde(skip)]
    size: usize,
}

/// The response for a request-level error.
pub(crate) fn problem(error: &RequestError) -> Problem {
    let problem = Problem::bad_request(error.to_string()).with_type(error.problem_type());
    match error {
        RequestError::Limit(name) => problem.with("limit", *name),
        _ => problem,
    }
}

pub(crate) async fn serve(
    State(server): State<Server>,
    caller: Caller,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Problem> {
    if !is_json(&headers) {
        let cause = "the Content-Type must be application/json".to_owned();
        return Err(problem(&RequestError::NotJson(cause)));
    }
    let sequence = sequence::of_request(&headers, caller.account().account)?;
    let permit = server.requests.permit(caller.account().account);
    let permit = permit.ok_or_else(|| problem(&RequestError::Limit("maxConcurrentRequests")))?;
    let body = caller.memory().read_body(body, limits::REQUEST_SIZE).await;
    let body = body.map_err(|refusal| match refusal.status() {
        StatusCode::PAYLOAD_TOO_LARGE => problem(&RequestError::Limit("maxSizeRequest")),
        _ => refusal,
    })?;
    let parsed = compute(body.len() / ITEM, move || {
        let sequencing = sequence.map(|it| Sequencing::new(it, &body));
        (Request::parse(&body), sequencing.unwrap_or_default())
    });
    let (request, sequencing) = parsed.await.map_err(Problem::unavailable)?;
    let request = request.map_err(|error| problem(&error))?;
    let memory = caller.memory().clone();
    let mut call = Call::new(server.clone(), caller);
    call.sequencing = sequencing;
    call.traceparent = client::traceparent(&headers).to_owned();
    // In a task, so that a client that disconnects does not stop a method between two of its writes.
    let running = postino_task::spawn(postino_telemetry::in_current_role(async move {
        // The results count until they are serialised, even if the client has left.
        let _memory = memory;
        let responses = run(call, request).await;
        drop(permit);
        // Serialising costs less per byte than parsing a message.
        let work = responses.size / 4;
        let _turn = server.cpu.turn(work).await;
        compute(work / ITEM, move || Json(responses).into_response()).await
    }));
    let response = running.await.map_err(Problem::unavailable)?;
    response.map_err(Problem::unavailable)
}

pub(crate) async fn run(mut call: Call, request: Request) -> Responses {
    let wants_ids = request.created_ids.is_some();
    call.using = request.using;
    call.created = request.created_ids.unwrap_or_default();
    call.repeats = Repeats::of(&request.method_calls);
    let (mut responses, mut references) = (Vec::new(), References::default());
    let (mut budget, mut size) = (Budget::new(&call), 0);
    for Invocation(name, mut arguments, call_id) in request.method_calls {
        // Checked before a call, so that the result of a write is never withheld.
        let ready = budget.check();
        let ready = ready.and_then(|()| references.resolve(&mut arguments, &responses));
        let outcome = match ready {
            Ok(()) => invoke_in_span(&mut call, &name, Arguments(arguments)).await,
            Err(error) => Err(error),
        };
        let outcome = outcome.map_err(|error| crate::failure::of_method(&name, error));
        let bytes = match &outcome {
            Ok(Value::Object(result)) => budget.count(result),
            _ => 0,
        };
        size += bytes / 2;
        let outcome = keep_memory(&call, &name, bytes).await.and(outcome);
        call.caller.memory().trim().await;
        responses.push(response(name, outcome, &call_id));
        for (name, outcome) in call.implicit.drain(..) {
            responses.push(response(name.to_owned(), outcome, &call_id));
        }
    }
    let owners = session::owners(&call.server, &call.caller).await;
    Responses {
        method_responses: responses,
        session_state: session::state(&call.server, &call.caller, &owners),
        created_ids: wants_ids.then_some(call.created),
        size: usize::try_from(size).unwrap_or(usize::MAX),
    }
}

/// Keeps the memory of a method's result. The result of a write is never withheld.
async fn keep_memory(call: &Call, method: &str, bytes: u64) -> Result<(), MethodError> {
    let held = match bytes > 0 && methods::only_reads(method) {
        true => call.reserve(bytes).await?,
        false => call.caller.memory().count(bytes),
    };
    held.keep();
    Ok(())
}

async fn invoke_in_span(call: &mut Call, name: &str, arguments: Arguments) -> Outcome {
    let account = call.caller.account().account;
    let span = match methods::find(name) {
        Some(_) => client::request_span("jmap", name, account, &call.traceparent),
        None => Span::none(),
    };
    let outcome = invoke(call, name, arguments).instrument(span.clone()).await;
    if let Err(error) = &outcome {
        span.record("error.type", error.kind);
        if matches!(
            error.kind,
            "serverFail" | "serverPartialFail" | "serverUnavailable"
        ) {
            mark::failed(&span, "the method failed");
        }
    }
    outcome
}

async fn invoke(call: &mut Call, name: &str, mut arguments: Arguments) -> Outcome {
    call.shared = None;
    if name == "Core/echo" && call.uses(capability::CORE) {
        return Ok(Value::Object(arguments.0));
    }
    let (needs, method) = methods::find(name).ok_or_else(|| MethodError::new("unknownMethod"))?;
    if !call.uses(needs) {
        let text = format!("{name} needs the capability {needs} in `using`");
        return Err(MethodError::described("unknownMethod", text));
    }
    // RFC 8620 section 7.2: subscriptions belong to no account. Some clients name one in every call.
    if name.starts_with("PushSubscription/") {
        arguments.optional::<String>("accountId")?;
        return in_sequence(call, name, method, arguments).await;
    }
    call.enter(&arguments.required::<String>("accountId")?)
        .await?;
    if call.shared.is_some() && !methods::is_shared(name) {
        call.check_reachable().await?;
        return Err(MethodError::new("accountNotSupportedByMethod"));
    }
    let result = in_sequence(call, name, method, arguments).await?;
    Ok(call.with_account(result))
}

async fn in_sequence(
    call: &mut Call,
    name: &str,
    method: methods::Method,
    arguments: Arguments,
) -> Outcome {
    sequence::begin(call, name).await?;
    let outcome = method(call, arguments).await;
    sequence::finish(call, outcome).await
}

fn response(name: String, outcome: Outcome, call_id: &str) -> Invocation {
    let (name, result) = match outcome {
        Ok(result) => (name, result),
        Err(error) => ("error".to_owned(), json!(error)),
    };
    let result = match result {
        Value::Object(result) => result,
        _ => Object::new(),
    };
    Invocation(name, result, call_id.to_owned())
}
