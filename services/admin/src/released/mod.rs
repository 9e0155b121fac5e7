//! The released types, functions and paths that the commands no longer use.

/// `postino account` with all subcommands.
pub mod account_command {
    pub use crate::account::command::AccountCommand;
}

/// `postino account app-password`.
pub mod app_password {
    pub use crate::account::app_password::AppPasswordAction;
}

/// `postino cluster` with `verify --quick`.
pub mod bucket_verify {
    pub use crate::cluster::objects::ClusterLine;
}

/// `postino cluster` with `shards`.
pub mod cluster_shards {
    pub use crate::cluster::shards::{ClusterCommand, run};
}

/// `postino domain dkim`.
pub mod dkim {
    pub use crate::domain::dkim::{DkimAction, NewKey, provide};
}

/// `postino domain alias`.
pub mod domain_alias {
    pub use crate::domain::alias::DomainAliasAction;
}

/// `postino account forward`.
pub mod forward {
    pub use crate::account::forward::ForwardAction;
}
