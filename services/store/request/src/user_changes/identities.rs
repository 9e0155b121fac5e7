//! Changes of an identity's Reply-To, Bcc and signature, as the audit log has them.

use super::UserChange;
use crate::identities::{ADDRESS_FIELDS, Identity};

/// The audited part of one write of an identity.
#[derive(Debug)]
pub struct IdentityChange {
    parts: Vec<String>,
    /// The addresses in the lists that have changed.
    targets: Vec<String>,
}

impl IdentityChange {
    /// Compares two documents; an empty one does not exist. `None` if there is nothing to audit.
    pub fn between(old: &[u8], new: &[u8]) -> Option<Self> {
        let is_update = !old.is_empty() && !new.is_empty();
        let (old, new) = (Identity::parse(old), Identity::parse(new));
        // After a rename, the server copies the old default identity.
        if !is_update && (old.is_default() || new.is_default()) {
            return None;
        }
        let verb = |is_empty: bool| if is_empty { "clear" } else { "set" };
        let (mut parts, mut targets) = (Vec::new(), Vec::new());
        for field in ADDRESS_FIELDS {
            let addresses = new.addresses(field);
            if addresses != old.addresses(field) {
                parts.push(format!("{} {}", verb(addresses.is_empty()), field.name));
                targets.extend(addresses);
            }
        }
        if new.signatures() != old.signatures() {
            let is_empty = new.signatures().iter().all(|it| it.is_empty());
            parts.push(format!("{} the signature", verb(is_empty)));
        }
        (!parts.is_empty()).then_some(Self { parts, targets })
    }
}

impl UserChange {
    /// Records the changes of one commit.
    pub async fn record_identities(self, changes: Vec<IdentityChange>) {
        let (mut parts, mut targets) = (Vec::new(), Vec::new());
        for change in changes {
            parts.extend(change.parts);
            targets.extend(change.targets);
        }
        self.record("SetIdentity", parts.join(", "), targets).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_users_change_of_addresses_or_signatures_is_audited() {
        let default = r#"{"mayDelete":false,"bcc":[{"email":"a@far.test"}]}"#;
        let named = r#"{"mayDelete":false,"name":"A","bcc":[{"email":"a@far.test"}]}"#;
        let signed = r#"{"mayDelete":false,"bcc":null,"htmlSignature":"A"}"#;
        let added = r#"{"mayDelete":true,"replyTo":[{"email":"b@far.test"}]}"#;
        for (old, new, expected) in [
            ("", default, None),
            (default, "", None),
            (default, named, None),
            (default, signed, Some("clear Bcc, set the signature")),
            ("", added, Some("set Reply-To, b@far.test")),
            (added, "", Some("clear Reply-To")),
        ] {
            let change = IdentityChange::between(old.as_bytes(), new.as_bytes());
            let text = change.map(|it| [it.parts, it.targets].concat().join(", "));
            assert_eq!(text.as_deref(), expected, "{old} to {new}");
        }
    }
}
