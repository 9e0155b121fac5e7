//! Access tokens for sources that take XOAUTH2 instead of passwords.

use std::path::PathBuf;

use clap::Args;
use postino_net::ClientTls;
use postino_oauth::{Client, TokenSource, TokenUrl};

/// In the name of a token file, this stands for the user name on the source.
pub(super) const USER: &str = "{user}";

#[derive(Debug, Args)]
pub(super) struct OAuthArgs {
    /// Log in with XOAUTH2 and the access token in this file, which is read for each login. "{user}" in the
    /// name stands for the user name on the source.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["master_user", "oauth_token_url"])]
    oauth_token_file: Option<PathBuf>,
    /// Log in with XOAUTH2 and tokens from this endpoint (client credentials grant).
    #[arg(long, value_name = "URL", conflicts_with = "master_user", requires_all = ["oauth_client_id", "oauth_client_secret_file"])]
    oauth_token_url: Option<TokenUrl>,
    /// The OAuth client id.
    #[arg(long, value_name = "ID", requires = "oauth_token_url")]
    oauth_client_id: Option<String>,
    /// File with the OAuth client secret.
    #[arg(long, value_name = "FILE", requires = "oauth_token_url")]
    oauth_client_secret_file: Option<PathBuf>,
    /// The scope to request; Microsoft 365 needs one.
    #[arg(long, value_name = "SCOPE", requires = "oauth_token_url")]
    oauth_scope: Option<String>,
}

/// Where the tokens of a run come from.
pub(super) enum Tokens {
    Shared(TokenSource),
    /// A file name with [`USER`].
    PerUser(String),
}

impl OAuthArgs {
    /// `None` without OAuth. `tls` verifies the token endpoint.
    pub(super) fn tokens(&self, tls: &ClientTls) -> Option<Tokens> {
        if let Some(file) = &self.oauth_token_file {
            return Some(match file.to_str().filter(|name| name.contains(USER)) {
                Some(pattern) => Tokens::PerUser(pattern.to_owned()),
                None => Tokens::Shared(TokenSource::file(file.clone())),
            });
        }
        let mut client = Client::new(
            self.oauth_token_url.clone()?,
            self.oauth_client_id.clone()?,
            self.oauth_client_secret_file.clone()?,
        );
        client.scope.clone_from(&self.oauth_scope);
        Some(Tokens::Shared(TokenSource::client(client, tls.clone())))
    }
}

impl Tokens {
    pub(super) fn of(&self, user: &str) -> Result<TokenSource, &'static str> {
        match self {
            Self::Shared(source) => Ok(source.clone()),
            Self::PerUser(_) if user.contains('/') => {
                Err("a user name with a slash cannot name a token file")
            }
            Self::PerUser(pattern) => Ok(TokenSource::file(pattern.replace(USER, user).into())),
        }
    }
}
