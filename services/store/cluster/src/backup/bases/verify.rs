//! Reads an archive back, and the objects that its base backups need in the cluster's bucket.

use std::collections::HashSet;

use postino_client::Channels;
use postino_store_backup::log::{Archive, Base, Verified, Window};

use super::super::objects::read_new_objects;
use super::super::{BackupError, ObjectCheck, Source, Tell, blocking};

/// Reads all of an archive. Also returns the times that it offers, which leave out only recorded damage.
#[postino_boxed::boxed]
pub async fn verify_archive(
    archive: Archive,
    tell: &'static Tell,
) -> Result<(Verified, Window), BackupError> {
    blocking(move || match archive.newest_claim()? {
        Some(_) => Ok((archive.verify(tell)?, archive.window()?)),
        None => Err(BackupError::Refused(format!(
            "{} is not a log archive: name the stores' archive.url",
            archive.location()
        ))),
    })
    .await
}

/// Reads each object of these bases once, through the stores at `endpoints` or else directly.
#[postino_boxed::boxed]
pub async fn check_base_objects(
    archive: &Archive,
    bases: &[Base],
    channels: &Channels,
    endpoints: &[String],
    tell: &'static Tell,
) -> Result<ObjectCheck, BackupError> {
    let (mut all, mut seen) = (ObjectCheck::default(), HashSet::new());
    for base in bases {
        if base.summary.bucket_bytes == 0 {
            continue;
        }
        let checked = match Source::open(&base.location, archive.keys().cloned()).await {
            Ok(source) => read_new_objects(&source, &mut seen, channels, endpoints, tell).await,
            Err(error) => Err(error),
        };
        if !matches!(&checked, Ok(check) if check.bad.is_empty()) {
            let (archive, history) = (archive.clone(), base.history.clone());
            let remaining = blocking(move || archive.bases(&history)).await?;
            if remaining.iter().all(|it| it.name != base.name) {
                // It was pruned meanwhile. A later base may need the same objects.
                seen.clear();
                continue;
            }
        }
        let check = checked?;
        all.bad.extend(check.bad);
        all.unchecked = all.unchecked.or(check.unchecked);
    }
    Ok(all)
}
