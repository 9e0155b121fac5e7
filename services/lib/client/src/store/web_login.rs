//! Sessions, API tokens and TOTP. Any node takes the calls of `WebLogin`.

use postino_proto::account::v1::web_login_client::WebLoginClient;
use postino_proto::account::v1::{
    AddAppPasswordResponse, AppPasswordRequest, ChangePasswordRequest, CheckTokenRequest,
    CreateTokenRequest, IssuedToken, LogInRequest, LoginList, LoginsChanged, RecoveryCodes,
    RevokeTokensRequest, SessionProof, TokenHolder, TotpSecret,
};
use postino_proto::store::v1::login_state_client::LoginStateClient;
use postino_proto::store::v1::{
    GetCredentialRequest, GetCredentialResponse, GetLoginAccountRequest, GetLoginAccountResponse,
};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;

fn control<Q>() -> Place<Q> {
    Place::Shard(|_| Ok(ShardId::CONTROL))
}

unary! { WebLoginClient, quick:
    /// Tells whose token it is.
    check_token(CheckTokenRequest) -> TokenHolder, Place::Anywhere;
    /// An account's sessions, API tokens and app passwords.
    list_logins(SessionProof) -> LoginList, control();
}

unary! { WebLoginClient, patient:
    /// Starts a session.
    log_in(LogInRequest) -> IssuedToken, Place::Anywhere;
    /// Ends sessions or an API token.
    revoke_tokens(RevokeTokensRequest) -> LoginsChanged, control();
    /// Makes an API token.
    create_token(CreateTokenRequest) -> IssuedToken, control();
    /// Makes an app password from a session.
    create_app_password(AppPasswordRequest) -> AddAppPasswordResponse, control();
    /// Revokes an app password from a session.
    delete_app_password(AppPasswordRequest) -> LoginsChanged, control();
    /// Changes the main password from a session.
    change_password(ChangePasswordRequest) -> LoginsChanged, control();
    /// Makes a TOTP secret, which is not in force yet.
    begin_totp(SessionProof) -> TotpSecret, control();
    /// Turns TOTP on.
    confirm_totp(SessionProof) -> RecoveryCodes, control();
    /// Makes new recovery codes.
    replace_recovery_codes(SessionProof) -> RecoveryCodes, control();
    /// Turns TOTP off.
    disable_totp(SessionProof) -> LoginsChanged, control();
}

unary! { LoginStateClient, quick:
    /// A credential with its sessions and second factor. Only for store nodes.
    get_stored_credential(GetCredentialRequest) -> GetCredentialResponse,
        Place::Account(|r| &mut r.account);
    /// An account's directory entry and grant. Only for store nodes.
    get_login_account(GetLoginAccountRequest) -> GetLoginAccountResponse, control();
}
