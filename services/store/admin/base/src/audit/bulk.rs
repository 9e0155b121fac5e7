//! Which actions are part of a bulk operation, such as an import. Their records have their own limit.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use postino_proto::admin::v1::AuditAct;
use tokio::time::Instant;

/// A caller's burst of regular actions with one method is `store.audit.records` divided by this.
const SHARE: u64 = 1000;
/// The least burst, so that a few commands are never a bulk operation.
const LEAST: u32 = 10;
/// The time in which a caller regains one regular action.
const REGAINED: Duration = Duration::from_secs(60);
/// Callers and methods that are counted.
const KNOWN: usize = 10_000;

/// For each caller and method, when it will have regained all its regular actions.
#[derive(Default)]
pub(super) struct Bursts(Mutex<HashMap<[String; 5], Instant>>);

impl Bursts {
    /// Counts an action. `records` is the limit of the log.
    pub(super) fn is_bulk(&self, act: &AuditAct, records: u64, now: Instant) -> bool {
        // Without the port, so that a script which runs one command for each account is one caller.
        let host = act.from.parse::<SocketAddr>().map(|it| it.ip().to_string());
        let host = host.unwrap_or_else(|_| act.from.clone());
        let key = [
            &act.method,
            &act.certificate,
            &act.administrator,
            &act.program,
            &host,
        ];
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= KNOWN {
            known.retain(|_, regained| *regained > now);
        }
        if known.len() >= KNOWN {
            known.clear();
        }
        let regained = known.entry(key.map(String::clone)).or_insert(now);
        let used = regained.saturating_duration_since(now);
        let burst = u32::try_from(records / SHARE)
            .unwrap_or(u32::MAX)
            .max(LEAST);
        let is_bulk = used + REGAINED > REGAINED * burst;
        if !is_bulk {
            *regained = now + used + REGAINED;
        }
        is_bulk
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_run_of_one_method_by_one_caller_is_bulk() {
        let (bursts, start) = (Bursts::default(), Instant::now());
        let regular = |method: &str, host: &str, now| {
            let act = |port| AuditAct {
                method: method.to_owned(),
                from: format!("{host}:{port}"),
                ..AuditAct::default()
            };
            let acts = (0..1000).map(act);
            acts.filter(|it| !bursts.is_bulk(it, 200_000, now)).count()
        };
        assert_eq!(regular("Admin/AddAccount", "192.0.2.1", start), 200);
        assert_eq!(regular("Admin/AddAccount", "192.0.2.1", start), 0);
        assert_eq!(regular("Admin/SetPassword", "192.0.2.1", start), 200);
        assert_eq!(regular("Admin/AddAccount", "192.0.2.2", start), 200);
        let later = start + 3 * REGAINED;
        assert_eq!(regular("Admin/AddAccount", "192.0.2.1", later), 3);
    }
}
