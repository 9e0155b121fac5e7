//! TCP connections to the server: direct, or through a proxy's CONNECT tunnel.

use std::error::Error;
use std::task::{Context, Poll};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use futures::future::{BoxFuture, FutureExt as _, TryFutureExt as _};
use http::{HeaderValue, Uri};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use tokio::net::TcpStream;
use tower::{Service, ServiceExt as _};

use crate::access::{CONTAINER_CREDENTIALS, variable};
use crate::transport::cause;
use crate::{Access, BucketError};

/// An HTTP proxy.
pub(crate) struct Proxy {
    /// Without the credentials.
    url: Uri,
    authorization: Option<HeaderValue>,
}

impl Proxy {
    /// The error does not repeat `text`, which may contain a password.
    pub(crate) fn parse(text: &str) -> Result<Self, BucketError> {
        let why = "the bucket's proxy must be http://[USER:PASSWORD@]HOST[:PORT]";
        Self::read(text).ok_or_else(|| BucketError::Settings(why.to_owned()))
    }

    fn read(text: &str) -> Option<Self> {
        let authority = text.strip_prefix("http://")?.trim_end_matches('/');
        let (user, server) = authority.rsplit_once('@').unwrap_or(("", authority));
        let url = format!("http://{server}");
        Access::check_endpoint(&url).ok()?;
        let pair: Vec<u8> = percent_decode_str(user).collect();
        let basic = HeaderValue::try_from(format!("Basic {}", BASE64_STANDARD.encode(pair)));
        Some(Self {
            url: url.parse().ok().filter(|_| !server.contains('/'))?,
            authorization: basic.ok().filter(|_| !user.is_empty()),
        })
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Route {
    direct: HttpConnector,
    tunnel: Option<Tunnel<HttpConnector>>,
    /// The agent that issues a container's credentials. It is on this machine, out of the proxy's reach.
    agent: Option<Uri>,
}

impl Route {
    pub(crate) fn new(access: &Access) -> Result<Self, BucketError> {
        let mut direct = HttpConnector::new();
        direct.enforce_http(false);
        direct.set_nodelay(true);
        direct.set_connect_timeout(Some(access.timeout));
        let proxy = access.proxy.as_ref().map(|it| Proxy::parse(it.expose()));
        let tunnel = proxy.transpose()?.map(|proxy| {
            let tunnel = Tunnel::new(proxy.url, direct.clone());
            match proxy.authorization {
                Some(authorization) => tunnel.with_auth(authorization),
                None => tunnel,
            }
        });
        Ok(Self {
            direct,
            tunnel,
            agent: variable(CONTAINER_CREDENTIALS).and_then(|url| url.parse().ok()),
        })
    }
}

impl Service<Uri> for Route {
    type Response = TokioIo<TcpStream>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, server: Uri) -> Self::Future {
        let is_agent = self.agent.as_ref().and_then(Uri::authority) == server.authority();
        let Some(tunnel) = self.tunnel.clone().filter(|_| !is_agent) else {
            return self.direct.clone().oneshot(server).err_into().boxed();
        };
        let connected = tunnel.oneshot(with_port(server));
        let connected = connected.map_err(|error| format!("the proxy failed: {}", cause(&error)));
        connected.err_into().boxed()
    }
}

/// The tunnel assumes port 443 for all schemes.
fn with_port(server: Uri) -> Uri {
    match (server.scheme_str(), server.host(), server.port_u16()) {
        (Some("http"), Some(host), None) => format!("http://{host}:80").parse().unwrap_or(server),
        _ => server,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_proxy_is_refused_without_its_password() {
        for bad in [
            "a:secret@proxy.test:3128",
            "socks5://a:secret@proxy.test",
            "http://a:secret@proxy.test/path",
            "http://a:secret@",
        ] {
            let said = Proxy::parse(bad).err().unwrap().to_string();
            assert!(!said.contains("secret"), "{said}");
        }
    }
}
