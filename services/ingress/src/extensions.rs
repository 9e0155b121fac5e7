//! Which optional SMTP extensions a listener offers.
//!
//! A store of an older release drops the NOTIFY and REQUIRETLS options from an envelope. DSN and
//! REQUIRETLS are therefore offered only when the cluster's feature level shows that none is left.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use postino_client::StoreClient;
use postino_smtp::server::Extensions;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::server::Port;

/// The feature level at which every store keeps the options.
const OPTIONS_LEVEL: u32 = 8;
/// The longest that a greeting waits for the store.
const TIMEOUT: Duration = Duration::from_millis(500);
/// How long a lower level, or no answer, is cached.
const RECHECK: Duration = Duration::from_secs(1);

/// Asks the store for its feature level until that is high enough. A level never falls.
pub(crate) struct Offer {
    store: StoreClient,
    keeps_options: AtomicBool,
    asked: Mutex<Option<Instant>>,
}

impl Offer {
    pub(crate) fn new(store: StoreClient) -> Self {
        Self {
            store,
            keeps_options: AtomicBool::new(false),
            asked: Mutex::default(),
        }
    }

    /// The extensions of a new session.
    pub(crate) async fn on(&self, port: Port) -> Extensions {
        if !self.keeps_options.load(Ordering::Relaxed) {
            self.ask().await;
        }
        let keeps_options = self.keeps_options.load(Ordering::Relaxed);
        Extensions {
            dsn: keeps_options,
            smtputf8: true,
            chunking: port != Port::Lmtp,
            limits: true,
            require_tls: keeps_options,
        }
    }

    async fn ask(&self) {
        let mut asked = self.asked.lock().await;
        if asked.is_some_and(|at| at.elapsed() < RECHECK) {
            return;
        }
        if let Ok(Ok(level)) = timeout(TIMEOUT, self.store.feature_level()).await {
            let keeps_options = level >= OPTIONS_LEVEL;
            self.keeps_options
                .fetch_or(keeps_options, Ordering::Relaxed);
        }
        *asked = Some(Instant::now());
    }
}
