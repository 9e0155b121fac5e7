//! Credentials and logins, from [`postino_credential`], with the store as their backend.
//!
//! [`Authenticator::new`] takes a [`DirectoryCache`](crate::DirectoryCache), or [`ExternalLogins`].

mod backend;
mod external;
mod last_login;

pub use external::ExternalLogins;
pub use postino_credential::{
    AuthError, Authenticated, Authenticator, CredentialError, DEMO_PASSWORD, GivenPassword,
    HashError, Hashing, ImportedHash, Params, Weakness, check_strength, is_demo_password, make,
    make_app_password, make_one_time_password, sasl,
};
