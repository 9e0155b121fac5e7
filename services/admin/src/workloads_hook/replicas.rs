//! Lets Helm share `spec.replicas` with autoscalers and `kubectl scale`. The chart's `_replicas.tpl` has the reasons.

use std::str::FromStr;

use serde_json::{Value, json};

use super::api::{Api, Failure};

const RECORD: &str = "postino/replicas-before-rollback";

/// A workload whose count an autoscaler sets, and the count that Helm may write all the same.
#[derive(Clone, Debug)]
pub(super) struct Autoscaled {
    workload: String,
    written: u64,
}

impl FromStr for Autoscaled {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (workload, written) = text.split_once('=').ok_or("expected WORKLOAD=COUNT")?;
        Ok(Self {
            workload: workload.to_owned(),
            written: written.parse().map_err(|_| "the count is not a number")?,
        })
    }
}

/// Leaves the count as it is, but without an owner.
pub(super) async fn disown(api: &Api, workload: &str) -> Result<(), Failure> {
    let object = api.get(api.workload(workload)).await?;
    match object.as_ref().and_then(disowning) {
        Some(patch) => api.patch(api.workload(workload), &patch).await,
        None => Ok(()),
    }
}

/// The patch that removes the count from every manager's fields, if any manager has it.
fn disowning(object: &Value) -> Option<Value> {
    let managers = object["metadata"]["managedFields"].as_array()?;
    let owners = (0..managers.len())
        .map(|index| format!("/metadata/managedFields/{index}/fieldsV1/f:spec/f:replicas"))
        .filter(|path| object.pointer(path).is_some());
    let removals = Vec::from_iter(owners.map(|path| json!({"op": "remove", "path": path})));
    (!removals.is_empty()).then_some(removals.into())
}

/// Records the count in an annotation.
pub(super) async fn record(api: &Api, workload: &str) -> Result<(), Failure> {
    match api.get(api.workload(workload)).await? {
        Some(object) => annotate(api, workload, object["spec"]["replicas"].to_string()).await,
        None => Ok(()),
    }
}

/// Restores the recorded count if Helm has replaced it, and removes the record.
pub(super) async fn restore(api: &Api, autoscaled: &Autoscaled) -> Result<(), Failure> {
    let Autoscaled { workload, written } = autoscaled;
    let object = api.get(api.workload(workload)).await?.unwrap_or_default();
    if let Some(count) = replaced(&object, *written) {
        let scale = api.workload(&format!("{workload}/scale"));
        let patch = json!({"spec": {"replicas": count}});
        api.patch(scale, &patch).await?;
    }
    annotate(api, workload, Value::Null).await
}

/// The recorded count, if Helm's has replaced it. Any other count is the autoscaler's, and stays.
fn replaced(object: &Value, written: u64) -> Option<u64> {
    let recorded = object["metadata"]["annotations"][RECORD].as_str()?;
    let recorded = recorded.parse().ok()?;
    (object["spec"]["replicas"] == written && recorded != written).then_some(recorded)
}

async fn annotate(api: &Api, workload: &str, record: impl Into<Value>) -> Result<(), Failure> {
    let patch = json!({"metadata": {"annotations": {RECORD: record.into()}}});
    api.patch(api.workload(workload), &patch).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_owners_of_the_count_lose_a_field() {
        let owner = json!({"fieldsV1": {"f:spec": {"f:replicas": {}, "f:selector": {}}}});
        let status = json!({"fieldsV1": {"f:status": {"f:replicas": {}}}});
        let object = |managers| json!({"metadata": {"managedFields": managers}});
        assert_eq!(disowning(&object(json!([status]))), None);
        let expected = json!([
            {"op": "remove", "path": "/metadata/managedFields/0/fieldsV1/f:spec/f:replicas"},
            {"op": "remove", "path": "/metadata/managedFields/2/fieldsV1/f:spec/f:replicas"},
        ]);
        let patch = disowning(&object(json!([owner, status, owner])));
        assert_eq!(patch, Some(expected));
    }

    #[test]
    fn only_a_count_that_helm_wrote_is_replaced() {
        for (recorded, count, expected) in [
            (Some("6"), 1, Some(6)),
            (Some("0"), 1, Some(0)),
            (Some("6"), 4, None),
            (Some("1"), 1, None),
            (None, 1, None),
        ] {
            let annotations = json!({RECORD: recorded});
            let object =
                json!({"metadata": {"annotations": annotations}, "spec": {"replicas": count}});
            assert_eq!(replaced(&object, 1), expected, "{recorded:?}, {count}");
        }
    }
}
