//! Where a command finds the running system: by a flag, by a variable, or in the default directory.

use std::ffi::OsString;
use std::path::PathBuf;

use crate::AdminError;
use crate::target::{DEFAULT_DATA, Target};

const DATA: &str = "POSTINO_DATA";
const ENDPOINT: &str = "POSTINO_ENDPOINT";

fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// The variables that are set, of those that name a system.
pub fn variables_in_use() -> impl Iterator<Item = &'static str> {
    [DATA, ENDPOINT]
        .into_iter()
        .filter(|name| variable(name).is_some())
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Endpoint(String),
    Data(PathBuf),
}

impl Default for Place {
    fn default() -> Self {
        Self::Data(DEFAULT_DATA.into())
    }
}

impl Place {
    pub(crate) fn of_flags(target: &Target) -> Option<Self> {
        let endpoint = target.endpoint.clone().map(Self::Endpoint);
        endpoint.or_else(|| target.data.clone().map(Self::Data))
    }

    /// clap does not read these variables: it would report a conflict between one and the other's flag.
    pub(crate) fn of_variables() -> Result<Option<Self>, AdminError> {
        match (
            variable(DATA),
            variable(ENDPOINT).map(OsString::into_string),
        ) {
            (Some(_), Some(_)) => Err(AdminError::Input(format!(
                "{DATA} and {ENDPOINT} are both set; unset one, or use --data or --endpoint"
            ))),
            (None, Some(Ok(endpoint))) => Ok(Some(Self::Endpoint(endpoint))),
            (None, Some(Err(_))) => Err(AdminError::Input(format!("{ENDPOINT} is not UTF-8"))),
            (data, None) => Ok(data.map(|data| Self::Data(data.into()))),
        }
    }
}
