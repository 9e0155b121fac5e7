//! The arguments of `postino migrate imap`.

use std::path::PathBuf;

use clap::Args;
use postino_command::input::EncodingArg;

use super::oauth::OAuthArgs;
use super::server::Encryption;

/// The arguments of `postino migrate imap`.
#[derive(Debug, Args)]
pub(super) struct ImapArgs {
    /// Host name of the source server, as its certificate has it.
    pub(super) host: String,
    /// Copy only these accounts [default: those in --accounts, or else all accounts].
    #[arg(value_name = "ADDRESS")]
    pub(super) addresses: Vec<String>,
    /// Port of the source server [default: 993 with implicit TLS, or else 143].
    #[arg(long)]
    pub(super) port: Option<u16>,
    /// How to encrypt the connection. The certificate is always verified.
    #[arg(long, value_enum, value_name = "MODE", default_value = "implicit")]
    pub(super) tls: Encryption,
    /// PEM file with the CAs to trust for the source, instead of the system's.
    #[arg(long, value_name = "FILE")]
    pub(super) ca_file: Option<PathBuf>,
    /// CSV file with one line per account: address, password on the source, and optionally the user name
    /// there. With --master-user or OAuth the password may be empty. A header row can name
    /// the columns in another order.
    #[arg(long, value_name = "FILE", required_unless_present_any = ["master_user", "oauth_token_file", "oauth_token_url"])]
    pub(super) accounts: Option<PathBuf>,
    #[command(flatten)]
    pub(super) encoding: EncodingArg,
    /// A user of the source that may log in as any account (SASL PLAIN authorization identity).
    #[arg(long, value_name = "NAME", requires = "master_password_file")]
    pub(super) master_user: Option<String>,
    /// File whose first line is the master user's password.
    #[arg(long, value_name = "FILE", requires = "master_user")]
    pub(super) master_password_file: Option<PathBuf>,
    /// Log in as USER, this separator and the master user instead (Dovecot's auth_master_user_separator,
    /// usually '*').
    #[arg(long, value_name = "TEXT", requires = "master_user")]
    pub(super) master_separator: Option<String>,
    #[command(flatten)]
    pub(super) oauth: OAuthArgs,
    /// Directory that records what was copied. Use the same one for every run.
    #[arg(long, value_name = "DIR", default_value = "postino-migration")]
    pub(super) state: PathBuf,
    /// Number of accounts to copy at once, each over one connection.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=64))]
    pub(super) parallel: u16,
    /// Timeout for connecting and for each response of the source, such as 90s or 2m. A bare number is
    /// seconds.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = crate::time::timeout)]
    pub(super) timeout: u64,
    /// How long an account waits for a source that throttles it. After that, it is left for the next run.
    /// A bare number is seconds.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = crate::time::seconds)]
    pub(super) max_pause: u64,
    /// Delete the copies of messages that are no longer on the source. Mail that arrived at Postino is
    /// never deleted.
    #[arg(long)]
    pub(super) expunge: bool,
    /// Also copy virtual folders, such as Gmail's All Mail, Starred and Important.
    #[arg(long)]
    pub(super) virtual_folders: bool,
    /// Port of the source's ManageSieve server, from which Sieve scripts are copied.
    #[arg(long, value_name = "PORT", default_value_t = 4190)]
    pub(super) sieve_port: u16,
    /// Copy no Sieve scripts. A source without ManageSieve needs this.
    #[arg(long, conflicts_with = "sieve_port")]
    pub(super) no_sieve: bool,
    /// Copy no ACLs, and leave the shares as they are.
    #[arg(long)]
    pub(super) no_shares: bool,
    /// Afterwards, train the spam filter from the accounts' Junk folders and read mail.
    #[arg(long)]
    pub(super) train_spam: bool,
    /// Log in, compare and report, but change nothing.
    #[arg(long)]
    pub(super) dry_run: bool,
}
