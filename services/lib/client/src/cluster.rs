//! Which cluster calls are meant for.

use std::sync::{Arc, OnceLock};

use postino_proto::sharing::{ACTOR, BY_STORE};
use postino_proto::{Fault, FaultKind};
use postino_telemetry::propagate::Inject;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::{Request, Status};

/// Where a call to a store names the cluster that it is meant for, in hexadecimal: in its metadata. A
/// store of another cluster refuses it.
pub const CLUSTER: &str = postino_proto::callee::CLUSTER;

/// The cluster that a client belongs to: the first one that it is told of, for as long as it lives.
/// Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct OwnCluster(Arc<OnceLock<MetadataValue<Ascii>>>);

impl OwnCluster {
    /// Its id in hexadecimal, once that is known.
    pub(crate) fn id(&self) -> Option<&str> {
        self.0.get()?.to_str().ok()
    }

    /// Takes the id of a cluster in; fails if it is another one than before.
    pub(crate) fn learn(&self, told: &str) -> Result<(), Fault> {
        let wrong = |text: String| Fault::new(FaultKind::WrongCluster, text);
        let id = told.parse::<MetadataValue<Ascii>>();
        let id = id.map_err(|_| wrong(format!("{told:?} is not a cluster id")))?;
        let own = self.0.get_or_init(|| id);
        match own == told {
            true => Ok(()),
            false => Err(wrong(format!(
                "the node belongs to cluster {told}, and this client to {}",
                own.to_str().unwrap_or_default()
            ))),
        }
    }
}

/// What each call carries: the span it is made in, and the cluster that it is meant for, if that is
/// known. A delegate's call also carries their account id, and a store's own call says so.
#[derive(Debug, Clone)]
pub struct Marks(
    pub(crate) OwnCluster,
    pub(crate) Option<u64>,
    pub(crate) bool,
);

impl Interceptor for Marks {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(id) = self.0.0.get() {
            request.metadata_mut().insert(CLUSTER, id.clone());
        }
        if let Some(actor) = self.1 {
            request.metadata_mut().insert(ACTOR, actor.into());
        }
        if self.2 {
            request.metadata_mut().insert(BY_STORE, 1_u64.into());
        }
        Inject.call(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_name_the_first_cluster_that_a_client_was_told_of() {
        let own = OwnCluster::default();
        let mut marks = Marks(own.clone(), None, false);
        let mut named = || {
            let marked = marks.call(Request::new(())).expect("marked");
            let id = marked.metadata().get(CLUSTER);
            id.map(|id| id.to_str().expect("text").to_owned())
        };
        assert_eq!(named(), None);
        own.learn("0a").expect("the first");
        own.learn("0a").expect("the same");
        let other = own.learn("0b").expect_err("another");
        assert_eq!(other.kind, FaultKind::WrongCluster);
        assert_eq!(named().as_deref(), Some("0a"));
    }
}
