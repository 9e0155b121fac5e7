//! Blob/copy (RFC 8620 section 6.3). A copy is an upload of the user.

use postino_jmap::{Arguments, MethodError, Object, SetError, limits};
use serde_json::json;

use super::{largest, read, upload};
use crate::call::{Call, Outcome};
use crate::failure::refused;

pub(crate) async fn copy(call: &Call, mut arguments: Arguments) -> Outcome {
    let from: String = arguments.required("fromAccountId")?;
    let source = call.source(&from).await?;
    let ids: std::collections::BTreeSet<String> = arguments.required("blobIds")?;
    arguments.finish()?;
    if ids.len() > limits::OBJECTS_IN_SET {
        return Err(MethodError::too_large("more blobs than maxObjectsInSet"));
    }
    if call.shared.is_some() {
        call.grants().await?;
    }
    let (mut copied, mut not_copied, mut left) = (Object::new(), Object::new(), largest(call));
    for id in ids {
        match copy_one(&source, &id, &mut left).await {
            Ok(copy) => copied.insert(id, json!(copy)),
            Err(error) => not_copied.insert(id, json!(error)),
        };
    }
    let [copied, not_copied] = [copied, not_copied].map(|it| (!it.is_empty()).then_some(it));
    Ok(json!({"fromAccountId": from, "copied": copied, "notCopied": not_copied}))
}

/// `left` is the bytes that the call may still copy.
async fn copy_one(source: &Call, id: &str, left: &mut u64) -> Result<String, SetError> {
    let content = read(source, id, *left)
        .await
        .map_err(|error| match error.kind {
            "blobNotFound" => SetError::not_found(),
            _ => error,
        })?;
    *left -= content.len() as u64;
    let blob = getrandom::u64().map_err(|_| SetError::new("serverFail"))?;
    upload::write(source, blob, content)
        .await
        .map_err(refused)?;
    Ok(upload::ID.format(blob))
}
