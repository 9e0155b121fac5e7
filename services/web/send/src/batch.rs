//! The result of each message of a request, and the response that follows from them.

use axum::http::{HeaderMap, StatusCode};
use serde_json::{Value, json};

use crate::error::ApiError;

/// `x-batch-validation`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Validation {
    /// Any error ends the request.
    Strict,
    /// An invalid message does not stop the others.
    Permissive,
}

impl Validation {
    pub(crate) fn of(headers: &HeaderMap) -> Result<Self, ApiError> {
        match headers.get("x-batch-validation").map(|it| it.as_bytes()) {
            None | Some(b"strict") => Ok(Self::Strict),
            Some(b"permissive") => Ok(Self::Permissive),
            Some(_) => Err(ApiError::invalid(
                "`x-batch-validation` must be strict or permissive.",
            )),
        }
    }
}

pub(crate) struct Progress {
    validation: Validation,
    has_key: bool,
    /// Each message's queue id or error; `None` before its submission.
    results: Vec<Option<Result<String, ApiError>>>,
}

impl Progress {
    /// `accepted` has an entry for each message: the id under which an earlier request has sent it.
    pub(crate) fn new(
        validation: Validation,
        has_key: bool,
        accepted: Vec<Option<String>>,
    ) -> Self {
        Self {
            validation,
            has_key,
            results: accepted.into_iter().map(|id| id.map(Ok)).collect(),
        }
    }

    pub(crate) fn is_open(&self, index: usize) -> bool {
        self.results[index].is_none()
    }

    /// The first result of a message stays.
    pub(crate) fn record(&mut self, index: usize, result: Result<String, ApiError>) {
        self.results[index].get_or_insert(result);
    }

    /// Whether no further message may be submitted.
    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped_at().is_some()
    }

    /// The messages that have failed, by their index.
    fn errors(&self) -> impl Iterator<Item = (usize, &ApiError)> {
        let results = self.results.iter().enumerate();
        results.filter_map(|(index, it)| Some((index, it.as_ref()?.as_ref().err()?)))
    }

    /// The message whose error ends the request. An error that invites a retry must not hide one that forbids it.
    fn stopped_at(&self) -> Option<usize> {
        let stops = |it: &ApiError| self.validation == Validation::Strict || !is_invalid(it);
        let errors = self.errors().filter(|(_, error)| stops(error));
        let (index, _) = errors.min_by_key(|(_, error)| error.retry_after.is_some())?;
        Some(index)
    }

    fn accepted(&self) -> Vec<(usize, String)> {
        let results = self.results.iter().enumerate();
        let accepted = results.filter_map(|(index, it)| Some((index, it.as_ref()?.as_ref().ok()?)));
        accepted.map(|(index, id)| (index, id.clone())).collect()
    }

    /// The messages that may have been accepted.
    fn unknown(&self) -> Vec<(usize, String)> {
        let errors = self.errors();
        let unknown = errors.filter_map(|(index, it)| Some((index, it.unknown.first()?.1.clone())));
        unknown.collect()
    }

    /// The response to a single message.
    pub(crate) fn into_single(mut self) -> Result<Value, ApiError> {
        let id = self
            .results
            .pop()
            .flatten()
            .unwrap_or_else(|| Err(unsent()))?;
        Ok(json!({"id": id}))
    }

    /// The response to a batch.
    pub(crate) fn into_batch(mut self) -> Result<Value, ApiError> {
        let (accepted, unknown) = (self.accepted(), self.unknown());
        // Clients repeat a request that has failed. Without a key, that would send the accepted messages again.
        let is_final =
            self.validation == Validation::Permissive && !self.has_key && !accepted.is_empty();
        if let Some(index) = self.stopped_at().filter(|_| !is_final)
            && let Some(Err(mut error)) = self.results[index].take()
        {
            for (item, id) in unknown.iter().filter(|(item, _)| *item != index) {
                let text = format!(" Item {item} may have been accepted as {id}.");
                error.message.push_str(&text);
            }
            error.unknown = unknown;
            return Err(with_accepted(error.of_item(index), accepted, self.has_key));
        }
        let data: Vec<_> = accepted.iter().map(|(_, id)| json!({"id": id})).collect();
        if self.validation == Validation::Strict {
            return Ok(json!({"data": data}));
        }
        let entry = |(index, result): (usize, Option<Result<String, ApiError>>)| {
            let error = result.unwrap_or_else(|| Err(unsent())).err()?;
            let code = error.status.as_u16();
            Some(
                json!({"index": index, "message": error.message, "statusCode": code, "name": error.name}),
            )
        };
        let errors: Vec<_> = self
            .results
            .into_iter()
            .enumerate()
            .filter_map(entry)
            .collect();
        Ok(json!({"data": data, "errors": errors}))
    }
}

/// Whether the error concerns only its message, which is certainly not accepted and would be refused again.
fn is_invalid(error: &ApiError) -> bool {
    matches!(
        error.status,
        StatusCode::FORBIDDEN | StatusCode::PAYLOAD_TOO_LARGE | StatusCode::UNPROCESSABLE_ENTITY
    )
}

fn unsent() -> ApiError {
    ApiError::temporary("Not sent, because another item met a limit or an outage. Send it again.")
}

/// Adds the accepted messages of a batch to its error. Without a key, a retry would send them again.
fn with_accepted(mut error: ApiError, accepted: Vec<(usize, String)>, has_key: bool) -> ApiError {
    if !accepted.is_empty() {
        let named = accepted
            .iter()
            .map(|(index, id)| format!("item {index} as {id}"));
        let named = named.collect::<Vec<_>>().join(", ");
        error.message = format!("{} Accepted: {named}.", error.message);
        if !has_key {
            let text = " Do not repeat this batch: it has no Idempotency-Key.";
            error.message.push_str(text);
            error.retry_after = None;
        }
    }
    error.accepted = Some(accepted);
    error
}

#[cfg(test)]
mod tests {
    use super::Validation::{Permissive, Strict};
    use super::*;

    /// A letter for each message: accepted, invalid, temporary error, unknown outcome, or not submitted.
    fn progress(validation: Validation, has_key: bool, results: &str) -> Progress {
        let mut progress = Progress::new(validation, has_key, vec![None; results.len()]);
        for (index, letter) in results.char_indices() {
            let result = match letter {
                'a' => Ok(format!("ID{index}")),
                'i' => Err(ApiError::invalid("Bad.")),
                't' => Err(ApiError::temporary("Later.")),
                'u' => Err(ApiError {
                    retry_after: None,
                    unknown: vec![(0, format!("ID{index}"))],
                    ..ApiError::temporary("Maybe.")
                }),
                _ => continue,
            };
            progress.record(index, result);
        }
        progress
    }

    fn error(validation: Validation, has_key: bool, results: &str) -> ApiError {
        progress(validation, has_key, results)
            .into_batch()
            .expect_err(results)
    }

    #[test]
    fn a_partly_accepted_batch_is_retried_only_with_a_key() {
        let keyed = error(Strict, true, "ta");
        assert_eq!(keyed.message, "Item 0: Later. Accepted: item 1 as ID1.");
        assert_eq!(keyed.accepted, Some(vec![(1, "ID1".to_owned())]));
        assert!(keyed.retry_after.is_some());
        assert!(error(Strict, false, "ta").retry_after.is_none());
        assert!(error(Strict, false, "t-").retry_after.is_some());
        assert_eq!(error(Strict, true, "ti").message, "Item 1: Bad.");
        assert!(error(Permissive, false, "itu").retry_after.is_none());
    }

    #[test]
    fn another_error_does_not_hide_an_unknown_outcome() {
        let error = error(Strict, false, "iu");
        let expected = "Item 0: Bad. Item 1 may have been accepted as ID1.";
        assert_eq!(error.message, expected);
        assert_eq!(error.unknown, [(1, "ID1".to_owned())]);
    }

    #[test]
    fn a_permissive_batch_lists_its_invalid_items() {
        assert!(progress(Strict, true, "i-").is_stopped());
        assert!(!progress(Permissive, true, "i-").is_stopped());
        let bad =
            json!({"index": 1, "message": "Bad.", "statusCode": 422, "name": "validation_error"});
        let expected = json!({"data": [{"id": "ID0"}, {"id": "ID2"}], "errors": [bad]});
        assert_eq!(
            progress(Permissive, true, "aia").into_batch().ok(),
            Some(expected)
        );
    }

    #[test]
    fn an_outage_fails_a_permissive_batch_only_if_a_retry_sends_nothing_twice() {
        assert!(progress(Permissive, false, "t-").is_stopped());
        assert!(error(Permissive, true, "ait-").retry_after.is_some());
        assert!(error(Permissive, false, "it-").retry_after.is_some());
        let answer = progress(Permissive, false, "ait-")
            .into_batch()
            .expect("an answer");
        assert_eq!(answer["data"], json!([{"id": "ID0"}]));
        let errors = answer["errors"].as_array().expect("errors").iter();
        let errors: Value = errors
            .map(|it| json!([it["index"], it["statusCode"]]))
            .collect();
        assert_eq!(errors, json!([[1, 422], [2, 503], [3, 503]]));
    }
}
