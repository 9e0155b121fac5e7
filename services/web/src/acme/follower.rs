//! Keeps a process's listeners on the cluster's current certificate.

use std::path::{Path, PathBuf};
use std::time::Duration;

use postino_client::StoreClient;
use postino_net::{Readiness, TlsAcceptor};
use postino_proto::ACME_CERTIFICATE;
use postino_tls::files;

use super::AcmeError;
use super::records::{self, Certificate};

/// The least time between two reads of the store.
pub(super) const POLL: Duration = Duration::from_millis(200);
const PART: &str = "the ACME certificate";

/// Installs each new certificate, and keeps a copy for the next start.
pub struct Follower {
    store: StoreClient,
    tls: TlsAcceptor,
    readiness: Readiness,
    copy: PathBuf,
    installed: String,
}

impl Follower {
    /// Installs the copy in `data/tls/`, so that a restart never shows the self-signed certificate. The
    /// process is not ready until the store has said whether there is a newer one.
    pub fn new(store: StoreClient, tls: TlsAcceptor, data: &Path, readiness: Readiness) -> Self {
        let copy = data.join("tls/acme.pem");
        let mut installed = std::fs::read_to_string(&copy).unwrap_or_default();
        if !installed.is_empty()
            && let Err(error) = tls.replace(&copy, installed.as_bytes())
        {
            tracing::warn!(%error, "the copy of the ACME certificate is unusable");
            installed.clear();
        }
        readiness.wait_for(PART);
        Self {
            store,
            tls,
            readiness,
            copy,
            installed,
        }
    }

    /// Reads the store every `interval`. Never returns.
    #[postino_boxed::boxed]
    pub async fn run(mut self, interval: Duration) {
        let mut delay = POLL;
        loop {
            match self.follow().await {
                Err(AcmeError::Store(error)) => {
                    tracing::debug!(%error, "the ACME certificate was not read");
                }
                outcome => {
                    if let Err(error) = outcome {
                        tracing::warn!(%error, "the ACME certificate was not installed or copied");
                    }
                    self.readiness.ready(PART);
                    delay = interval.max(POLL);
                }
            }
            tokio::time::sleep(delay).await;
        }
    }

    async fn follow(&mut self) -> Result<(), AcmeError> {
        let (found, _) = records::read::<Certificate>(&self.store, ACME_CERTIFICATE).await?;
        let Some(found) = found.filter(|found| found.pem != self.installed) else {
            return Ok(());
        };
        self.tls.replace(&self.copy, found.pem.as_bytes())?;
        self.installed = found.pem;
        tracing::info!(names = ?found.names, "ACME certificate installed");
        Ok(files::write_private(&self.copy, &self.installed)?)
    }
}
