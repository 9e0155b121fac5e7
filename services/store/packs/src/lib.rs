//! Bodies in object storage.

mod config;

pub use config::ObjectStorageConfig;
