//! `postino directory add`.

use std::io::{self, IsTerminal, Read};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use postino_client::AdminClient;
use postino_command::input;
use postino_config::Duration;
use postino_proto::admin::v1::{AddDirectoryRequest, LdapSchema, LdapSettings};

use super::status;
use crate::{AdminError, output};

/// The bytes of a file that are read: more than the server accepts.
const FILE_BYTES: u64 = 128 << 10;
const MAPPING: &str = "Mapping (the defaults depend on the schema; see \"directory show\")";

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Schema {
    ActiveDirectory,
    Openldap,
}

/// The arguments of `postino directory add`.
#[derive(Debug, Args)]
pub struct AddArgs {
    /// The mail domain.
    domain: String,
    /// ldaps://HOST, or ldap://HOST for StartTLS, with an optional port. Repeat it for failover.
    #[arg(long, required = true)]
    url: Vec<String>,
    /// The service account, which needs only read access. Default: anonymous.
    #[arg(long, value_name = "DN")]
    bind_dn: Option<String>,
    /// A file with the service account's password. Default: a prompt, or standard input.
    #[arg(long, value_name = "FILE", requires = "bind_dn")]
    password_file: Option<PathBuf>,
    /// Where users and groups are. Default: the server's naming context.
    #[arg(long, value_name = "DN")]
    base_dn: Option<String>,
    /// The CAs of the LDAP servers, as PEM. Default: the system's CAs.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Use ldap:// without StartTLS. Passwords then cross the network unencrypted.
    #[arg(long)]
    plaintext: bool,
    /// The time between syncs; 0s: only on request.
    #[arg(long, value_name = "DURATION", default_value = "5m")]
    interval: Duration,
    /// Stop a sync if more than 5 users have vanished, and more than this share of them.
    #[arg(long, value_name = "PERCENT", default_value_t = 10)]
    max_disabled: u32,
    /// The most failed binds of an account in a row; 0: no limit. Keep it below the directory's
    /// lockout threshold. Default: 8, or unchanged with --replace.
    #[arg(long, value_name = "COUNT")]
    max_failed_binds: Option<u32>,
    /// The time after which the directory forgets failed binds; 0s: never. Default: 30m, or
    /// unchanged with --replace.
    #[arg(long, value_name = "DURATION")]
    lockout_window: Option<Duration>,
    /// Replace all settings of the domain's directory.
    #[arg(long)]
    replace: bool,
    /// The kind of server. Default: detected.
    #[arg(long, help_heading = MAPPING)]
    schema: Option<Schema>,
    /// The entries that get an account.
    #[arg(long, value_name = "FILTER", help_heading = MAPPING)]
    user_filter: Option<String>,
    /// The entries that are groups.
    #[arg(long, value_name = "FILTER", help_heading = MAPPING)]
    group_filter: Option<String>,
    /// The users who are disabled.
    #[arg(long, value_name = "FILTER", help_heading = MAPPING)]
    disabled_filter: Option<String>,
    /// The attribute that identifies an entry, and never changes.
    #[arg(long, value_name = "NAME", help_heading = MAPPING)]
    id_attribute: Option<String>,
    /// The attribute with the address.
    #[arg(long, value_name = "NAME", help_heading = MAPPING)]
    mail_attribute: Option<String>,
    /// The attribute with the aliases.
    #[arg(long, value_name = "NAME", help_heading = MAPPING)]
    alias_attribute: Option<String>,
    /// The attribute with the display name.
    #[arg(long, value_name = "NAME", help_heading = MAPPING)]
    name_attribute: Option<String>,
}

fn read(path: &Path) -> Result<String, AdminError> {
    let why = match input::exact_text(path, FILE_BYTES) {
        Ok(text) if !text.is_empty() => return Ok(text),
        Ok(_) => "the file is empty".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(AdminError::Input(format!("{}: {why}", path.display())))
}

fn seconds(time: Duration, flag: &str) -> Result<u32, AdminError> {
    let seconds = u32::try_from(time.as_millis().div_ceil(1000));
    seconds.map_err(|_| AdminError::Input(format!("{flag} is too long")))
}

impl AddArgs {
    fn password(&self) -> Result<String, AdminError> {
        let text = match (&self.password_file, &self.bind_dn) {
            (_, None) => Ok(String::new()),
            (Some(file), _) => Ok(read(file)?),
            (None, Some(dn)) if io::stdin().is_terminal() => {
                rpassword::prompt_password(format!("Password of {dn}: "))
            }
            (None, _) => input::password(io::stdin().lock().take(FILE_BYTES)),
        };
        let unread = |error| AdminError::Input(format!("cannot read the password: {error}"));
        Ok(text.map_err(unread)?.lines().take(1).collect())
    }

    fn settings(self) -> Result<LdapSettings, AdminError> {
        let schema = match self.schema {
            None => LdapSchema::Unspecified,
            Some(Schema::ActiveDirectory) => LdapSchema::ActiveDirectory,
            Some(Schema::Openldap) => LdapSchema::Openldap,
        };
        let window = self
            .lockout_window
            .map(|it| seconds(it, "--lockout-window"));
        let certificates = self.ca_file.as_deref().map(read).transpose()?;
        Ok(LdapSettings {
            domain: self.domain,
            urls: self.url,
            base_dn: self.base_dn.unwrap_or_default(),
            bind_dn: self.bind_dn.unwrap_or_default(),
            schema: schema.into(),
            ca_certificates: certificates.unwrap_or_default(),
            plaintext: self.plaintext,
            user_filter: self.user_filter.unwrap_or_default(),
            group_filter: self.group_filter.unwrap_or_default(),
            disabled_filter: self.disabled_filter.unwrap_or_default(),
            id_attribute: self.id_attribute.unwrap_or_default(),
            mail_attribute: self.mail_attribute.unwrap_or_default(),
            alias_attribute: self.alias_attribute.unwrap_or_default(),
            name_attribute: self.name_attribute.unwrap_or_default(),
            interval_seconds: Some(seconds(self.interval, "--interval")?),
            max_disabled_percent: Some(self.max_disabled),
            max_failed_binds: self.max_failed_binds,
            lockout_window_seconds: window.transpose()?,
        })
    }
}

pub(super) async fn run(admin: &AdminClient, args: AddArgs, json: bool) -> Result<(), AdminError> {
    let request = AddDirectoryRequest {
        bind_password: args.password()?,
        replace: args.replace,
        settings: Some(args.settings()?),
    };
    let added = admin.add_directory(request).await.map_err(|error| {
        let (missing, existing) = (
            "postino domain add adds it",
            "--replace changes its settings",
        );
        AdminError::from(error).or_see(missing, existing)
    })?;
    let fields = status::fields(&added);
    let [domain, base, schema] =
        ["domain", "base_dn", "schema"].map(|it| output::cell(&fields[it]));
    let sentence = format!(
        "{domain} is connected to {base} ({schema})\n\
         next: postino directory sync {domain} --dry-run, then without --dry-run"
    );
    output::done(json, &sentence, &fields);
    Ok(())
}
