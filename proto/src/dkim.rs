//! State changes of a domain's DKIM keys, which the store and the queue both make.

use bytes::Bytes;

use crate::store::v1::{DkimKeyState, DkimKeys};

/// With a domain's name appended: the key of the DKIM record that marks a rotation under way.
pub const DKIM_PENDING: &str = "pending/";

impl DkimKeys {
    /// Makes a pending key the active one of its algorithm, and erases the private key that it
    /// replaces. Does nothing unless the selector names a pending key.
    pub fn activate(&mut self, selector: &str, now_ms: u64) {
        let pending = DkimKeyState::Pending;
        let mut keys = self.keys.iter();
        let Some(new) = keys.position(|key| key.selector == selector && key.state() == pending)
        else {
            return;
        };
        let algorithm = self.keys[new].algorithm.clone();
        for old in &mut self.keys {
            if old.algorithm == algorithm && old.state() == DkimKeyState::Active {
                old.set_state(DkimKeyState::Replaced);
                old.private_key = Bytes::new();
                old.since_ms = now_ms;
            }
        }
        self.keys[new].set_state(DkimKeyState::Active);
        self.keys[new].since_ms = now_ms;
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::DkimKeyState::{Active, Pending, Replaced};
    use super::*;
    use crate::store::v1::DkimKey;

    fn key(selector: &str, algorithm: &str, state: DkimKeyState) -> DkimKey {
        DkimKey {
            selector: selector.into(),
            algorithm: algorithm.into(),
            state: state.into(),
            private_key: Bytes::from_static(b"secret"),
            record: "p".into(),
            since_ms: 1,
        }
    }

    #[test]
    fn activation_replaces_only_the_key_of_the_same_algorithm() {
        let mut all = DkimKeys {
            keys: vec![
                key("a", "rsa", Active),
                key("b", "ed25519", Active),
                key("c", "rsa", Pending),
            ],
        };
        all.activate("c", 7);
        // A replaced key cannot come back.
        all.activate("a", 8);
        let found = all.keys.iter();
        let found = found.map(|key| (key.state(), key.since_ms, key.private_key.len()));
        let expected = [(Replaced, 7, 0), (Active, 1, 6), (Active, 7, 6)];
        assert_eq!(found.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn stored_keys_are_golden_and_never_printed() {
        let all = DkimKeys {
            keys: vec![key("a", "rsa", Active)],
        };
        let golden = b"\x0a\x17\x0a\x01a\x12\x03rsa\x18\x02\x22\x06secret\x2a\x01p\x30\x01";
        assert_eq!(all.encode_to_vec(), golden);
        assert_eq!(DkimKeys::decode(&golden[..]).expect("golden"), all);
        assert!(!format!("{all:?}").contains("secret"));
    }
}
