//! Requests to the Kubernetes API server, with a ServiceAccount's token.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use postino_outside::http_client::{self, Client, Pinned, RequestBuilder, Url};
use postino_outside::tls;
use postino_tls::files;
use rustls::RootCertStore;
use serde_json::Value;

use crate::AdminError;

const TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes of a response. A list of 1,000 pods has about 15 MB.
const LARGEST: usize = 64 << 20;

/// A request that failed, with its path and the reason.
pub(super) struct Failure(pub(super) String);

/// The objects of one namespace.
pub(super) struct Api {
    client: Client,
    server: Url,
    namespace: String,
    token: String,
}

impl Api {
    pub(super) fn new(account: &Path, host: &str, port: u16) -> Result<Self, AdminError> {
        let invalid = |error: &dyn std::fmt::Display| AdminError::Input(error.to_string());
        let read = |name: &str| files::read(&account.join(name)).map_err(|error| invalid(&error));
        let text = |name| read(name).map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned());
        let cas = files::certificates(&account.join("ca.crt"), &read("ca.crt")?);
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(cas.map_err(|error| invalid(&error))?);
        let mut client = http_client::builder(tls::config(roots)).timeout(TIMEOUT);
        // Not every cluster has the Service's address in its certificate, but each has this name.
        let mut name = host;
        if let Ok(address) = host.parse::<IpAddr>() {
            name = "kubernetes.default.svc";
            client = client.dns_resolver(Pinned(vec![address]));
        }
        Ok(Self {
            client: client.build().map_err(|error| invalid(&error))?,
            server: Url::parse(&format!("https://{name}:{port}"))
                .map_err(|error| invalid(&error))?,
            namespace: text("namespace")?,
            token: text("token")?,
        })
    }

    /// The URL of a path such as `deployments/NAME/scale`.
    pub(super) fn workload(&self, path: &str) -> Url {
        self.url("apis/apps/v1", path)
    }

    /// The URL of a pod. The empty name gives that of the list.
    pub(super) fn pod(&self, name: &str) -> Url {
        self.url("api/v1", format!("pods/{name}").trim_end_matches('/'))
    }

    fn url(&self, group: &str, path: &str) -> Url {
        let mut url = self.server.clone();
        url.set_path(&format!("{group}/namespaces/{}/{path}", self.namespace));
        url
    }

    /// The object, or `None` if there is none.
    pub(super) async fn get(&self, url: Url) -> Result<Option<Value>, Failure> {
        self.send(self.client.get(url.clone()), &url).await
    }

    /// Applies a JSON patch if `patch` is an array, and otherwise a merge patch. Ignores a missing object.
    pub(super) async fn patch(&self, url: Url, patch: &Value) -> Result<(), Failure> {
        let kind = match patch.is_array() {
            true => "application/json-patch+json",
            false => "application/merge-patch+json",
        };
        let request = self.client.patch(url.clone()).header("content-type", kind);
        let request = request.body(patch.to_string());
        self.send(request, &url).await.map(drop)
    }

    async fn send(&self, request: RequestBuilder, url: &Url) -> Result<Option<Value>, Failure> {
        let failure = |reason: &dyn std::fmt::Display| {
            let path = url.path();
            Failure(format!("the API server's {path} failed: {reason}"))
        };
        let response = http_client::fetch(request.bearer_auth(&self.token), LARGEST).await;
        let response = response.map_err(|error| failure(&error))?;
        match response.status().as_u16() {
            200 => serde_json::from_slice(response.body()).map_err(|error| failure(&error)),
            404 => Ok(None),
            _ => Err(failure(&String::from_utf8_lossy(response.body()))),
        }
    }
}
