//! The console's services: each call gets a session, and passes the gate.

use std::convert::identity;

use postino_client::AdminToken;
use postino_store_admin_base::audit::Caller;
use postino_store_admin_base::console::local;
use postino_store_admin_base::gate::Entry;
use tonic::{Request, Response, Status};

use super::AdminConsole;

/// Converts from or to `Empty`.
fn emptied<From, To: Default>(_: From) -> To {
    To::default()
}

/// An `own` call is the session's method of the same name. A `passed` one is an admin call's handler.
macro_rules! services {
    ($(
        $package:ident::$module:ident::$service:ident {
            own { $($own:ident($own_request:ty) -> $own_response:ty = $own_entry:ident($own_call:expr);)* }
            passed {$(
                $method:ident($request:ty) -> $response:ty = $entry:ident($call:expr),
                $ask:ident $to_package:ident::$to_module:ident::$to_service:ident
                by $handler:ident.$to_method:ident($to_request:ty) -> $answer:ident;
            )*}
        }
    )*) => {$(
        #[tonic::async_trait]
        impl postino_proto::$package::v1::$module::$service for AdminConsole {
            $(
                async fn $own(
                    &self,
                    request: Request<$own_request>,
                ) -> Result<Response<$own_response>, Status> {
                    let session = self.session(AdminToken::of(&request)?, Caller::of(&request)).await?;
                    let request = request.into_inner();
                    let act = session.enter(Entry::$own_entry($own_call, &request)).await?;
                    act.end(session.$own(request).await).map(Response::new)
                }
            )*
            $(
                async fn $method(
                    &self,
                    request: Request<$request>,
                ) -> Result<Response<$response>, Status> {
                    use postino_proto::$to_package::v1::$to_module::$to_service as Handler;
                    let session = self.session(AdminToken::of(&request)?, Caller::of(&request)).await?;
                    let request: $to_request = $ask(request.into_inner());
                    let act = session.enter(Entry::$entry($call, &request)).await?;
                    let answer = Handler::$to_method(self.context.$handler(), local(request)).await;
                    Ok(Response::new($answer(act.end(answer)?.into_inner())))
                }
            )*
        }
    )*};
}

postino_proto::token_calls!(services);
