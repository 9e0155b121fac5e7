//! End-to-end tests: real processes of the built binary, real servers and clients around them.
//!
//! [`Postino`] is everything in one process (`postino dev`), [`Cluster`] is one process a role as
//! `deploy/cluster.sh` starts them. Both listen on ports that the system chose, and leave no
//! process behind. [`smtp`] and [`imap`] are small clients that show every octet; [`load`] drives
//! any server and can prove afterwards what became of each letter.

pub mod bucket;
pub mod certificate;
mod cheap;
pub mod cluster;
pub mod copies;
pub mod dav;
pub mod dns;
pub mod faults;
pub mod figures;
pub mod imap;
pub mod jail;
pub mod jmap;
pub mod letter;
pub mod load;
pub mod mta;
pub mod namespaces;
pub mod needs;
pub mod neighbours;
pub mod next_hop;
pub mod otlp;
pub mod pause;
pub mod pebble;
pub mod pki;
pub mod policy_host;
pub mod port;
pub mod postfix;
pub mod process;
pub mod program;
mod queue;
mod rebuild;
pub mod release;
pub mod replicas;
pub mod rspamd;
pub mod search;
pub mod seed;
pub mod sharing_model;
pub mod single;
pub mod smtp;
pub mod socks;
pub mod standby;
pub mod status;
pub mod store;
pub mod totp;
pub mod wait;
pub mod zones;

pub use cluster::Cluster;
pub use single::Postino;

/// The domain of the demo accounts.
pub const DOMAIN: &str = "example.org";
/// The first demo account.
pub const ALICE: &str = "alice@example.org";
/// The second demo account.
pub const BOB: &str = "bob@example.org";
/// The password of both.
pub const PASSWORD: &str = "postino-dev";
