//! The settings. They have a file of their own, which every user of the host can read.

use std::path::{Path, PathBuf};

use postino_config::Layers;
use serde::{Deserialize, Serialize};

use crate::error::Error;

const FILE: &str = "/etc/postino/sendmail.toml";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Tls {
    None,
    Starttls,
    Implicit,
}

/// deploy/sendmail.toml describes each field. An empty text or path means "not set".
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Settings {
    pub(crate) servers: Vec<String>,
    pub(crate) domain: String,
    pub(crate) tls: Tls,
    pub(crate) ca_file: PathBuf,
    pub(crate) user: String,
    pub(crate) password_file: PathBuf,
    pub(crate) aliases: PathBuf,
    pub(crate) spool: PathBuf,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            servers: vec!["127.0.0.1:2526".to_owned()],
            domain: String::new(),
            tls: Tls::None,
            ca_file: PathBuf::new(),
            user: String::new(),
            password_file: PathBuf::new(),
            aliases: "/etc/aliases".into(),
            spool: "/var/spool/postino".into(),
        }
    }
}

impl Settings {
    /// Reads a file. The default file may be missing.
    pub(crate) fn load(file: Option<&Path>) -> Result<Self, Error> {
        let default = Path::new(FILE);
        let is_missing = matches!(default.try_exists(), Ok(false));
        let Some(file) = file.or((!is_missing).then_some(default)) else {
            return Ok(Self::default());
        };
        let settings = Layers::new().file(file).and_then(Layers::build);
        let settings: Self = settings.map_err(|error| Error::Settings(error.to_string()))?;
        match settings.mistake() {
            Some(mistake) => Err(Error::Settings(format!("{}: {mistake}", file.display()))),
            None => Ok(settings),
        }
    }

    fn mistake(&self) -> Option<&'static str> {
        let has_port = |server: &String| {
            let port = server.rsplit_once(':').map(|(_, port)| port.parse::<u16>());
            matches!(port, Some(Ok(_)))
        };
        if self.servers.is_empty() || !self.servers.iter().all(has_port) {
            Some("servers must list one or more of \"HOST:PORT\"")
        } else if self.user.is_empty() != self.password_file.as_os_str().is_empty() {
            Some("user and password_file must be set together")
        } else if !self.user.is_empty() && self.tls == Tls::None {
            Some("a login needs tls = \"starttls\" or \"implicit\"")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(text: &str) -> Result<Settings, Error> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, text)?;
        Settings::load(Some(file.path()))
    }

    #[test]
    fn the_shipped_file_shows_the_defaults() -> Result<(), Error> {
        let sample = include_str!("../../../deploy/sendmail.toml");
        let uncommented = sample.replace("\n#", "\n").replace("\n ", "\n# ");
        assert!(uncommented.contains("\nservers = "));
        assert_eq!(load(&uncommented)?, Settings::default());
        Ok(())
    }

    #[test]
    fn a_mistake_is_named() {
        for (text, cause) in [
            ("servers = [\"mail\"]", "HOST:PORT"),
            ("server = \"mail:25\"", "server"),
            ("user = \"a@example.org\"", "password_file"),
            ("user = \"a@example.org\"\npassword_file = \"p\"", "tls"),
        ] {
            let error = load(text).expect_err(text);
            assert_eq!(error.exit_code(), 78);
            assert!(error.to_string().contains(cause), "{error}");
        }
    }
}
