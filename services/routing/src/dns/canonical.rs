//! Prepares responses for hickory's signature check.

use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _};
use hickory_resolver::net::{DnsHandle, NetError};
use hickory_resolver::proto::op::{DnsRequest, DnsResponse};
use hickory_resolver::proto::rr::{RData, Record, RecordType};

/// A handle whose answers are in canonical form.
#[derive(Clone)]
pub(super) struct Canonical<H>(pub(super) H);

impl<H: DnsHandle> DnsHandle for Canonical<H> {
    type Response = BoxStream<'static, Result<DnsResponse, NetError>>;
    type Runtime = H::Runtime;

    fn send(&self, request: DnsRequest) -> Self::Response {
        let responses = self.0.send(request).map_ok(|mut response| {
            response.answers.iter_mut().for_each(lower);
            // Nothing reads them, and each would cost a validation.
            response.additionals.clear();
            response
        });
        responses.boxed()
    }
}

/// Signatures cover names in lower case, sorted in that form (RFC 4034 section 6). hickory sorts the
/// records as they came, and does not know that DNAME holds a name.
fn lower(record: &mut Record) {
    match &mut record.data {
        RData::MX(mx) => mx.exchange = mx.exchange.to_lowercase(),
        // Length octets are below 64, so they are no letters.
        RData::Unknown {
            code: RecordType::DNAME,
            rdata,
        } => rdata.anything.make_ascii_lowercase(),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use hickory_resolver::proto::rr::Name;
    use hickory_resolver::proto::rr::rdata::{MX, NULL};

    use super::*;

    #[test]
    fn the_case_of_names_changes_neither_order_nor_signed_bytes() {
        let record = |data| {
            let mut record = Record::from_rdata(Name::root(), 60, data);
            lower(&mut record);
            record
        };
        let mx = |host| record(RData::MX(MX::new(1, Name::from_ascii(host).unwrap())));
        assert!(mx("a.test.") < mx("B.test."));
        let dname = |target: &[u8]| {
            let (code, rdata) = (RecordType::DNAME, NULL::with(target.to_vec()));
            record(RData::Unknown { code, rdata }).data
        };
        assert_eq!(dname(b"\x03New\x04TEST\0"), dname(b"\x03new\x04test\0"));
    }
}
