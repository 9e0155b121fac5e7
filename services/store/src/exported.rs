//! The public types of services that lower crates implement.
//!
//! They are wrappers, not re-exports: cargo-semver-checks does not follow a re-export into another
//! crate, and the lower crates' methods stay out of the public API.

use postino_proto::account::v1::account_server::Account;
use postino_proto::account::v1::rehash_server::Rehash;
use postino_proto::account::v1::web_login_server::WebLogin;
use postino_proto::account::v1::*;
use postino_store_cluster::Cluster;
use postino_store_identity::{account, rehash};
use postino_store_request::same_cluster;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Response, Status};

/// The services by which users manage their own passwords, sessions, tokens and TOTP.
#[derive(Clone)]
pub struct OwnAccounts(pub(crate) account::OwnAccounts);

/// The service that replaces imported password hashes.
#[derive(Clone)]
pub struct Rehasher(pub(crate) rehash::Rehasher);

/// Rejects calls that name another cluster.
#[derive(Clone)]
pub struct SameCluster(same_cluster::SameCluster);

impl SameCluster {
    /// Puts the check in front of `server`.
    pub(crate) fn guard<S>(cluster: &Cluster, server: S) -> InterceptedService<S, Self> {
        InterceptedService::new(server, Self(same_cluster::SameCluster::new(cluster)))
    }
}

impl Interceptor for SameCluster {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        self.0.call(request)
    }
}

/// Implements a service for a wrapper by calling the wrapped value.
macro_rules! delegate {
    ($service:ident for $wrapper:ident { $($method:ident($request:ty) -> $response:ty;)* }) => {
        #[tonic::async_trait]
        impl $service for $wrapper {
            $(
                async fn $method(
                    &self,
                    request: Request<$request>,
                ) -> Result<Response<$response>, Status> {
                    $service::$method(&self.0, request).await
                }
            )*
        }
    };
}

delegate! {
    Account for OwnAccounts {
        set_password(SetPasswordRequest) -> SetPasswordResponse;
        add_app_password(AddAppPasswordRequest) -> AddAppPasswordResponse;
        list_app_passwords(ListAppPasswordsRequest) -> ListAppPasswordsResponse;
        revoke_app_password(RevokeAppPasswordRequest) -> RevokeAppPasswordResponse;
    }
}

delegate! {
    WebLogin for OwnAccounts {
        log_in(LogInRequest) -> IssuedToken;
        check_token(CheckTokenRequest) -> TokenHolder;
        list_logins(SessionProof) -> LoginList;
        revoke_tokens(RevokeTokensRequest) -> LoginsChanged;
        create_token(CreateTokenRequest) -> IssuedToken;
        create_app_password(AppPasswordRequest) -> AddAppPasswordResponse;
        delete_app_password(AppPasswordRequest) -> LoginsChanged;
        change_password(ChangePasswordRequest) -> LoginsChanged;
        begin_totp(SessionProof) -> TotpSecret;
        confirm_totp(SessionProof) -> RecoveryCodes;
        replace_recovery_codes(SessionProof) -> RecoveryCodes;
        disable_totp(SessionProof) -> LoginsChanged;
    }
}

delegate! {
    Rehash for Rehasher {
        rehash_password(RehashPasswordRequest) -> RehashPasswordResponse;
    }
}
