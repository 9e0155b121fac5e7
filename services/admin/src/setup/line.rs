//! A line of a zone file: a record with data of its own, or a CNAME.

use std::fmt;

use postino_routing::zone::Record;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Line {
    Record(Record),
    Alias { owner: String, target: String },
}

impl Line {
    pub(super) fn owner(&self) -> &str {
        match self {
            Self::Record(Record { owner, .. }) | Self::Alias { owner, .. } => owner,
        }
    }

    /// The record's type.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Record(record) => record.data.kind().as_str(),
            Self::Alias { .. } => "CNAME",
        }
    }

    /// The record's data, as in a zone file.
    pub(super) fn data(&self) -> String {
        match self {
            Self::Record(record) => record.data.to_string(),
            Self::Alias { target, .. } => format!("{target}."),
        }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Record(record) => record.fmt(f),
            Self::Alias { owner, target } => {
                write!(f, "{:<40} 3600 IN CNAME {target}.", format!("{owner}."))
            }
        }
    }
}
