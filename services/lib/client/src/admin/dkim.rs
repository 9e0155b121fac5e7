//! The calls for DKIM keys.

use postino_proto::admin::v1::dkim_client::DkimClient;
use postino_proto::admin::v1::{
    GenerateDkimKeyRequest, ImportDkimKeyRequest, ListDkimKeysRequest, PublicDkimKey,
    RetireDkimKeyRequest,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

macro_rules! dkim_calls {
    ($($(#[$doc:meta])* $name:ident = $method:ident($request:ty), $repeat:ident;)*) => {
        $(
            $(#[$doc])*
            pub async fn $name(&self, request: $request) -> Result<Vec<PublicDkimKey>, CallError> {
                self.call(Repeat::$repeat, async |channel| {
                    let mut stub = DkimClient::new(channel);
                    Ok(stub.$method(request.clone()).await?.into_inner().keys)
                })
                .await
            }
        )*
    };
}

impl AdminClient {
    dkim_calls! {
        /// Creates a domain's first key of an algorithm, and returns it.
        generate_dkim_key = generate_key(GenerateDkimKeyRequest), Unsubmitted;
        /// Adds an existing key, and returns it.
        import_dkim_key = import_key(ImportDkimKeyRequest), Unsubmitted;
        /// Creates a pending key unless there is one, and returns it.
        rotate_dkim_key = rotate_key(GenerateDkimKeyRequest), Always;
        /// Deletes a key, and returns it.
        retire_dkim_key = retire_key(RetireDkimKeyRequest), Unsubmitted;
        /// All keys of a domain.
        list_dkim_keys = list_keys(ListDkimKeysRequest), Always;
    }
}
