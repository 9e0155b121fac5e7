//! Bounds the memory of responses, and reserves a request's memory in the process's budget.

use postino_jmap::{MethodError, Object};
use postino_web_login::memory::{Held, Tenure};
use serde_json::Value;

use crate::call::Call;

impl Call {
    /// Waits until the request may use `bytes` more; `serverUnavailable` if that takes too long.
    pub(crate) async fn reserve(&self, bytes: u64) -> Result<Held, MethodError> {
        self.take_memory(bytes, Tenure::Short).await
    }

    /// The same for the buffers of a large stream, which must not delay small requests.
    pub(crate) async fn reserve_stream(&self, bytes: u64) -> Result<Held, MethodError> {
        self.take_memory(bytes, Tenure::Long).await
    }

    async fn take_memory(&self, bytes: u64, tenure: Tenure) -> Result<Held, MethodError> {
        let taken = self.caller.memory().take(bytes, tenure).await;
        taken.map_err(|busy| MethodError::described("serverUnavailable", busy.detail()))
    }
}

/// The bytes that responses may still take; `None` once they have taken more.
pub(crate) struct Budget(Option<u64>);

impl Budget {
    /// The text of the largest message fits.
    pub(crate) fn new(call: &Call) -> Self {
        Self(Some(call.server.message_size.saturating_add(64 << 20)))
    }

    /// Counts an object. Returns the bytes that it takes together with its serialised form.
    pub(crate) fn count(&mut self, object: &Object) -> u64 {
        let bytes = members(object);
        self.0 = self.0.and_then(|left| left.checked_sub(bytes));
        2 * bytes
    }

    /// `requestTooLarge` once the counted objects exceed the budget.
    pub(crate) fn check(&self) -> Result<(), MethodError> {
        let refusal = "the response is too large; ask for fewer emails, or set maxBodyValueBytes";
        match self.0 {
            Some(_) => Ok(()),
            None => Err(MethodError::too_large(refusal)),
        }
    }

    /// Counts an object as [`count`](Self::count) does, and checks.
    pub(crate) fn spend(&mut self, object: &Object) -> Result<u64, MethodError> {
        let bytes = self.count(object);
        self.check().map(|()| bytes)
    }
}

fn members(object: &Object) -> u64 {
    let member = |(name, value): (&String, &Value)| name.len() as u64 + weight(value);
    object.iter().map(member).sum()
}

/// The approximate bytes of a value in memory.
fn weight(value: &Value) -> u64 {
    64 + match value {
        Value::String(text) => text.len() as u64,
        Value::Array(items) => items.iter().map(weight).sum(),
        Value::Object(object) => members(object),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_count_and_a_spent_budget_stays_spent() {
        let object = Object::from_iter([("n".repeat(400), Value::Null)]);
        let mut budget = Budget(Some(1000));
        assert!(budget.spend(&object).is_ok());
        assert!(budget.spend(&object).is_ok());
        assert!(budget.spend(&object).is_err());
        assert!(budget.spend(&Object::new()).is_err());
    }
}
