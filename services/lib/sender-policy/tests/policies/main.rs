//! SPF and DMARC against zones in memory.

mod dmarc;
mod pyspf;
mod spf;

use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};

use postino_sender_policy::spf::{Identity, check};
use postino_sender_policy::{Answer, Dns, DnsFailure, Lookup, RecordData, RecordType};

/// Lines of `name|type|value`. Every query for a name with the type `FAIL` fails.
struct Zone {
    lines: Vec<String>,
    queries: AtomicUsize,
}

impl Zone {
    fn new<T: ToString>(lines: impl IntoIterator<Item = T>) -> Self {
        Self {
            lines: lines.into_iter().map(|line| line.to_string()).collect(),
            queries: AtomicUsize::new(0),
        }
    }

    fn answer(&self, name: &str, kind: RecordType) -> Result<Answer, DnsFailure> {
        let mut answer = Answer::NoName;
        let mut records = Vec::new();
        for line in &self.lines {
            let [owner, found, value] = line.splitn(3, '|').collect::<Vec<_>>()[..] else {
                panic!("not a record: {line}");
            };
            if !owner.eq_ignore_ascii_case(name) {
                continue;
            }
            match (found, kind) {
                ("FAIL", _) => return Err(DnsFailure),
                ("TXT", RecordType::Txt) => records.push(RecordData::Text(value.into())),
                ("A", RecordType::A) | ("AAAA", RecordType::Aaaa) => {
                    records.push(RecordData::Address(value.parse().expect("an address")));
                }
                ("MX", RecordType::Mx) | ("PTR", RecordType::Ptr) => {
                    records.push(RecordData::Host(value.into()));
                }
                _ => {}
            }
            answer = Answer::Records(records.clone());
        }
        Ok(answer)
    }

    /// The SPF result in lower case. An empty sender is the null sender.
    fn spf(&self, ip: &str, helo: &str, sender: &str) -> String {
        let (local, domain) = sender.rsplit_once('@').unwrap_or(("", helo));
        let identity = Identity {
            ip: ip.parse().expect("an address"),
            helo,
            local,
            domain,
        };
        format!("{:?}", ready(check(self, identity))).to_lowercase()
    }
}

impl Dns for Zone {
    fn lookup<'a>(&'a self, name: &'a str, kind: RecordType) -> Lookup<'a> {
        let fits = |label: &str| (1..64).contains(&label.len());
        assert!(name.len() < 254 && name.split('.').all(fits), "{name}");
        self.queries.fetch_add(1, Ordering::Relaxed);
        Box::pin(std::future::ready(self.answer(name, kind)))
    }
}

fn ready<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => panic!("a zone answers at once"),
    }
}
