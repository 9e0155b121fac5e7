//! Points the unary calls in tonic's generated stubs at `src/unary.rs`, which explains why, and the
//! streaming calls at `src/streaming.rs`.

const PROST_CODEC: &str = "tonic_prost::ProstCodec";
const SHARED_CODEC: &str = "crate::unary::SharedCodec";
const SIZED_CODEC: &str = "crate::streaming::SizedCodec";

/// The expression that makes a unary call in a client, and its replacement.
const CLIENT_CALL: &str = "self.inner.unary(req, path, codec)";
const SHARED_CALL: &str = "crate::unary::call(&mut self.inner, req, path, codec)";

/// A server has one `match`, with an arm for each method.
const MATCH: &str = "            match req.uri().path() {\n";
const ARM_END: &str = "\n                }\n";
const SERVER_CALL: &str = "grpc.unary(method, req)";
/// What follows a server's method table.
const DISPATCH: &str = "                _ => None,
            };
            if let Some(handler) = handler {
                let grpc = tonic::server::Grpc::new(crate::unary::SharedCodec)
                    .apply_compression_config(self.accept_compression_encodings, self.send_compression_encodings)
                    .apply_max_message_size_config(self.max_decoding_message_size, self.max_encoding_message_size);
                return crate::unary::serve(grpc, self.inner.clone(), handler, req);
            }
";

/// Returns the changed source, and the number of calls that were changed: two for each unary method.
pub(crate) fn share(source: &str) -> (String, usize) {
    let (source, in_clients) = share_clients(source);
    let (source, in_servers) = share_servers(&source);
    let source = source.replace(PROST_CODEC, SIZED_CODEC);
    (source, in_clients + in_servers)
}

fn share_clients(mut rest: &str) -> (String, usize) {
    let (mut result, mut changed) = (String::with_capacity(rest.len()), 0);
    // Each call names its codec shortly before.
    while let Some((before, after)) = rest.split_once(CLIENT_CALL)
        && let Some((start, between)) = before.rsplit_once(PROST_CODEC)
    {
        result.extend([start, SHARED_CODEC, between, SHARED_CALL]);
        rest = after;
        changed += 1;
    }
    (result + rest, changed)
}

/// Moves the unary arms of each server's `match` into a method table before it.
fn share_servers(mut rest: &str) -> (String, usize) {
    let (mut result, mut changed) = (String::with_capacity(rest.len()), 0);
    while let Some((before, mut arms)) = rest.split_once(MATCH) {
        let (mut table, mut streaming) = (String::new(), String::new());
        while arms.trim_start().starts_with('"')
            && let Some((arm, after)) = arms.split_once(ARM_END)
        {
            if let Some(row) = table_row(arm) {
                table += &row;
                changed += 1;
            } else {
                streaming.extend([arm, ARM_END]);
            }
            arms = after;
        }
        let head = "            let handler: Option<crate::unary::Handler<T>> =\n";
        result.extend([before, head, MATCH, &table, DISPATCH, MATCH, &streaming]);
        rest = arms;
    }
    (result + rest, changed)
}

/// The row for the arm of a unary method.
fn table_row(arm: &str) -> Option<String> {
    let (arm, _) = arm.split_once(SERVER_CALL)?;
    let (path, _) = arm.split_once(" => ")?;
    let (method, _) = arm[arm.find("<T as ")?..].split_once('(')?;
    let handler = format!("|service, request| crate::unary::answer(service, request, {method})");
    Some(format!("{path} => Some({handler}),\n"))
}
