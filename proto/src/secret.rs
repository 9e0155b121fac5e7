//! Messages with a SECRET field print all but that.

include!(concat!(env!("OUT_DIR"), "/secrets.rs"));

#[cfg(test)]
mod tests {
    use crate::account::v1::{Proof, SetPasswordRequest};

    #[test]
    fn neither_the_old_password_nor_the_new_one_is_printed() {
        let request = SetPasswordRequest {
            proof: Some(Proof {
                address: "alice@example.org".into(),
                password: "hunter2".into(),
                ..Proof::default()
            }),
            new_password: "hunter3".into(),
            revoke_app_passwords: true,
        };
        let printed = format!("{request:?}");
        assert!(
            printed.contains("alice") && !printed.contains("hunter"),
            "{printed}"
        );
    }
}
