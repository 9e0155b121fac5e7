//! Points the unary calls in tonic's generated stubs at `src/unary.rs`, which explains why, and the
//! streaming calls at `src/streaming.rs`.

const PROST_CODEC: &str = "tonic_prost::ProstCodec";
const SHARED_CODEC: &str = "crate::unary::SharedCodec";
const SIZED_CODEC: &str = "crate::streaming::SizedCodec";

/// The expression that makes a unary call in a client and in a server, each with its replacement.
const CALLS: [(&str, &str); 2] = [
    (
        "self.inner.unary(req, path, codec)",
        "crate::unary::call(&mut self.inner, req, path, codec)",
    ),
    (
        "grpc.unary(method, req)",
        "crate::unary::serve(&mut grpc, method, req)",
    ),
];

/// Returns the changed source, and the number of calls that were changed: two for each unary method.
pub(crate) fn share(mut source: String) -> (String, usize) {
    let mut changed = 0;
    for (call, replacement) in CALLS {
        let mut result = String::with_capacity(source.len());
        let mut rest = source.as_str();
        // Each call names its codec shortly before.
        while let Some((before, after)) = rest.split_once(call)
            && let Some((start, between)) = before.rsplit_once(PROST_CODEC)
        {
            result.extend([start, SHARED_CODEC, between, replacement]);
            rest = after;
            changed += 1;
        }
        source = result + rest;
    }
    (source.replace(PROST_CODEC, SIZED_CODEC), changed)
}
