//! Generates `Debug` for messages with a SECRET field.

use protox::prost_reflect::{DescriptorPool, FieldDescriptor, MessageDescriptor};

use crate::names;
use crate::policy::field_policy;

fn is_secret(field: &FieldDescriptor) -> bool {
    field_policy(field).is_some_and(|policy| policy == "SECRET")
}

/// The messages that have a secret.
pub(crate) fn messages(pool: &DescriptorPool) -> Vec<MessageDescriptor> {
    let has_secret = |message: &MessageDescriptor| message.fields().any(|it| is_secret(&it));
    pool.all_messages().filter(has_secret).collect()
}

/// Their `Debug`, which prints the other fields.
pub(crate) fn debug(messages: &[MessageDescriptor]) -> String {
    let implementation = |message: &MessageDescriptor| {
        let shown = message.fields().filter(|field| !is_secret(field));
        let shown = shown.map(|it| format!(".field({0:?}, &self.r#{0})", it.name()));
        format!(
            "impl std::fmt::Debug for crate::{} {{\n\
             fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {{\n\
             f.debug_struct({:?}){}.finish_non_exhaustive()\n}}\n}}\n",
            names::message(message),
            message.name(),
            String::from_iter(shown),
        )
    };
    messages.iter().map(implementation).collect()
}
