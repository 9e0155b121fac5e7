//! Messages that carry a password or a key print all but that.

use std::fmt;

use crate::{account, admin, console, store};

impl fmt::Debug for store::v1::Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Record")
            .field("key", &self.key)
            .field("version", &self.version)
            .field("expires_ms", &self.expires_ms)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for store::v1::PutRecordRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PutRecordRequest")
            .field("kind", &self.kind)
            .field("key", &self.key)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for store::v1::DkimKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DkimKey")
            .field("selector", &self.selector)
            .field("state", &self.state())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for admin::v1::ImportDkimKeyRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ImportDkimKeyRequest")
            .field("domain", &self.domain)
            .field("selector", &self.selector)
            .finish_non_exhaustive()
    }
}

/// Messages that print only their name.
macro_rules! opaque {
    ($($package:ident::$message:ident),*) => {$(
        impl fmt::Debug for $package::v1::$message {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($message)).finish_non_exhaustive()
            }
        }
    )*};
}

opaque!(
    account::LogInRequest,
    account::IssuedToken,
    account::CheckTokenRequest,
    account::SessionProof,
    account::ChangePasswordRequest,
    account::TotpSecret,
    account::RecoveryCodes,
    account::AccessToken,
    account::AuthorizationCode,
    account::BeginSignOnResponse,
    admin::SsoProvider,
    admin::CreateAdminTokenResponse,
    console::NewPassword,
    console::ImportAccountsRequest,
    console::ImportedAccount,
    store::Pack,
    store::PushSubscription,
    store::Totp,
    store::TotpEnrolment
);

impl fmt::Debug for account::v1::Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proof")
            .field("address", &self.address)
            .field("client_address", &self.client_address)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for account::v1::SetPasswordRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SetPasswordRequest")
            .field("proof", &self.proof)
            .field("revoke_app_passwords", &self.revoke_app_passwords)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for account::v1::AddAppPasswordResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AddAppPasswordResponse")
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for admin::v1::AddAppPasswordResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AddAppPasswordResponse")
            .finish_non_exhaustive()
    }
}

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
