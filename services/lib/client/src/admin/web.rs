//! The call that tells what the web listeners serve.

use postino_proto::admin::v1::web_client::WebClient;
use postino_proto::admin::v1::{GetWebSiteRequest, WebSite};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// What the web listeners serve; `None` if there are none, also from a release without them.
    pub async fn web_site(&self) -> Result<Option<WebSite>, CallError> {
        let found = self.call(Repeat::Always, async |channel| {
            let mut stub = WebClient::new(channel);
            Ok(stub.get_site(GetWebSiteRequest {}).await?.into_inner().site)
        });
        match found.await {
            Err(error) if error.is_unknown_method() => Ok(None),
            found => found,
        }
    }
}
