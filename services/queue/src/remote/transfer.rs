//! One message over one session, in as many transactions as the server's RCPTMAX needs (RFC 9422).

use std::borrow::Cow;

use postino_types::{EnhancedStatus, Reply};

use super::course::{Failure, Verdict};
use super::options::{PASSED_ON, lacks_tls};
use super::pushback::Pushback;
use super::security::Security;
use super::session::Session;
use super::transaction::Transacted;
use super::{Parcel, Remote};
use crate::lease::Tenure;
use crate::outcome::{Attempted, Outcome};

impl Remote {
    /// Sends a message over a session that is ready.
    pub(super) async fn transfer(
        &self,
        session: Session,
        parcel: &Parcel,
        tenure: &Tenure,
    ) -> Transacted {
        // Routing gives no such host. This holds even if a route comes from elsewhere.
        if parcel.options.needs_tls() && !is_verified(&session.target().security) {
            let failure = Failure::ours(lacks_tls(&session.target().host));
            postino_task::spawn(session.quit());
            return Transacted::NotBegun(failure);
        }
        let offered = session.offered();
        let most = offered.max_recipients.map_or(usize::MAX, |it| it as usize);
        let has_dsn = offered.dsn;
        let (mut verdicts, mut session) = (Vec::new(), Some(Box::new(session)));
        let mut rate: Option<Pushback> = None;
        for recipients in parcel.recipients.chunks(most) {
            let Some(ready) = session.take_if(|it| verdicts.is_empty() || it.may_be_kept()) else {
                break;
            };
            let mut part = Cow::Borrowed(parcel);
            if recipients.len() < parcel.recipients.len() {
                part.to_mut().recipients = recipients.to_vec();
            }
            match self.transact(*ready, &part, tenure).await {
                Transacted::Done {
                    verdicts: more,
                    session: next,
                    rate: refused,
                } => {
                    verdicts.extend(more);
                    (session, rate) = (next, refused);
                    if rate.is_some() {
                        break;
                    }
                }
                end if verdicts.is_empty() => return end,
                Transacted::NotBegun(failure) => {
                    rate = failure.pushback.filter(Pushback::is_rate);
                    break;
                }
                Transacted::BrokenOff => break,
            }
        }
        for verdict in &mut verdicts {
            if let Verdict::Final(result) = verdict
                && has_dsn
                && result.outcome == Outcome::Delivered
                && parcel.options.passes_success(result.recipient)
            {
                result.reply.push_str(PASSED_ON);
            }
        }
        let unsent = parcel.recipients.iter().skip(verdicts.len());
        let reply = rate.as_ref().map_or_else(full, |rate| rate.reply.clone());
        verdicts.extend(unsent.map(|(index, _)| Verdict::Open(Attempted::ours(*index, &reply))));
        Transacted::Done {
            verdicts,
            session,
            rate,
        }
    }
}

fn is_verified(security: &Security) -> bool {
    matches!(
        security,
        Security::Verify | Security::MtaSts | Security::Dane { .. } | Security::SmartHost(_)
    )
}

/// These recipients go over the next connection.
fn full() -> Reply {
    let text = "the server's LIMITS allow no more recipients in this session";
    Reply::new(452, EnhancedStatus::temporary(5, 3), text)
}
