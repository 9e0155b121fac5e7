//! `/api/session`, `/api/sso` and `/api/account`. Times are Unix milliseconds.

mod passwords;
mod session;
mod sign_on;
mod tokens;
mod totp;

use axum::Router;
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::routing::{delete, get, post};
use postino_client::CallError;
use postino_proto::Reason;
use postino_proto::account::v1::SessionProof;
use tonic::Code;

use crate::logins::{throttled, unauthenticated, wrong_password};
use crate::{Caller, Logins, Method, Problem};

/// The routes for logging in and for a user's own account.
pub fn router(logins: Logins) -> Router {
    let session = get(session::show).post(session::log_in);
    let app_passwords = get(passwords::list).post(passwords::add);
    let sessions = get(tokens::list_sessions).delete(tokens::end_other_sessions);
    Router::new()
        .route("/api/session", session.delete(session::log_out))
        .route("/api/sso", get(sign_on::offer).post(sign_on::begin))
        .route(sign_on::CALLBACK, get(sign_on::finish))
        .route("/api/account/password", post(passwords::change))
        .route("/api/account/app-passwords", app_passwords)
        .route(
            "/api/account/app-passwords/{name}",
            delete(passwords::revoke),
        )
        .route(
            "/api/account/tokens",
            get(tokens::list).post(tokens::create),
        )
        .route("/api/account/tokens/{id}", delete(tokens::revoke))
        .route("/api/account/sessions", sessions)
        .route("/api/account/sessions/{id}", delete(tokens::revoke))
        .route("/api/account/totp", post(totp::begin))
        .route("/api/account/totp/confirm", post(totp::confirm))
        .route(
            "/api/account/totp/recovery-codes",
            post(totp::replace_codes),
        )
        .route("/api/account/totp/disable", post(totp::disable))
        .with_state(logins)
}

/// A caller with a session. Passwords and API tokens cannot change an account.
struct Owner(Caller);

impl FromRequestParts<Logins> for Owner {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, logins: &Logins) -> Result<Self, Problem> {
        let caller = Caller::of(parts, logins.clone()).await?;
        match caller.method() {
            Method::Session => Ok(Self(caller)),
            _ => Err(Problem::forbidden("This needs a session.")),
        }
    }
}

impl Owner {
    fn proof(&self) -> SessionProof {
        let token = self.0.token().map(|token| token.expose().to_owned());
        SessionProof {
            token: token.unwrap_or_default(),
            client_address: self.0.client().to_string(),
            ..SessionProof::default()
        }
    }

    fn proof_with(&self, password: String) -> SessionProof {
        SessionProof {
            password,
            ..self.proof()
        }
    }
}

/// The problem of a failed call. `wrong` is the status for a wrong password or code.
fn refusal(error: CallError, wrong: StatusCode) -> Problem {
    match (error.code(), error.reason()) {
        (_, Some(Reason::InvalidToken)) => unauthenticated(),
        (_, Some(Reason::CodeRequired)) => {
            let detail = "Enter a code from your authenticator app, or a recovery code.";
            Problem::new(wrong, detail).named("code-required")
        }
        (_, Some(Reason::InvalidCode)) => {
            Problem::new(wrong, "The code is wrong or was already used.").named("invalid-code")
        }
        (_, Some(Reason::SignOnRequired)) => {
            Problem::new(wrong, "Repeat the single sign-on first.").named("sign-on-required")
        }
        (_, Some(Reason::NewPasswordRequired)) => {
            let detail = "This is a one-time password. Choose a new password.";
            Problem::new(wrong, detail).named("new-password-required")
        }
        (Some(Code::Unauthenticated), _) => wrong_password(wrong),
        (Some(Code::ResourceExhausted), _) => throttled(),
        _ => error.into(),
    }
}

/// The same within a session, where 401 means that the session has ended.
fn refused(error: CallError) -> Problem {
    refusal(error, StatusCode::FORBIDDEN)
}
