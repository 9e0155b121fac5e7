//! End-to-end tests that put Postino under load. Few of them run at a time.

mod backup;
mod backups;
mod cluster;
mod conversion;
mod crash;
mod directory;
mod encryption;
mod faults;
mod frozen;
mod growth;
mod half_failed;
mod large;
mod mail_path;
mod moves;
mod old_volume;
mod recovery;
mod restore;
mod restore_account;
mod salvage;
mod sendmail;
mod servers;
mod shards;
mod spread;
mod stalls;
mod status;
mod upgrade;
