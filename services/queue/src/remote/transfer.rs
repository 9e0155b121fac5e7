//! One message over one session, in as many transactions as the server's RCPTMAX needs (RFC 9422).

use std::borrow::Cow;

use postino_types::{EnhancedStatus, Reply, Scope};

use super::course::{Failure, Verdict};
use super::pushback::Pushback;
use super::security::Security;
use super::session::Session;
use super::transaction::Transacted;
use super::{Parcel, Remote};
use crate::lease::Tenure;
use crate::outcome::Outcome;
use crate::work::result::RecipientResult;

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
            let failure = Failure::without_tls(session.target());
            postino_task::spawn(session.quit());
            return Transacted::NotBegun(failure);
        }
        let offered = session.offered();
        let most = offered.max_recipients.map_or(usize::MAX, |it| it as usize);
        let has_dsn = offered.dsn;
        let (mut verdicts, mut session) = (Vec::new(), Some(Box::new(session)));
        let mut pushback: Option<Pushback> = None;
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
                    pushback: refused,
                } => {
                    verdicts.extend(more);
                    (session, pushback) = (next, refused);
                    if pushback.is_some() {
                        break;
                    }
                }
                // Only the first recipients were asked.
                Transacted::NotBegun(failure)
                    if failure.scope == Scope::Recipient && matches!(part, Cow::Owned(_)) =>
                {
                    verdicts.extend(
                        recipients
                            .iter()
                            .map(|(index, _)| Verdict::Open(failure.result(*index))),
                    );
                    pushback = failure.pushback;
                    break;
                }
                end if verdicts.is_empty() => return end,
                Transacted::NotBegun(failure) => {
                    pushback = failure.pushback.filter(Pushback::is_rate);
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
                result.pass_dsn_on();
            }
        }
        let unsent = parcel.recipients.iter().skip(verdicts.len());
        // A refusal of other recipients is no result for these.
        let is_narrow = pushback
            .as_ref()
            .is_some_and(|it| it.scope == Scope::Recipient && it.spares_others());
        let reply = pushback.as_ref().map_or_else(full, |it| it.reply.clone());
        verdicts.extend(unsent.map(|(index, _)| match is_narrow {
            true => Verdict::Untried,
            false => Verdict::Open(RecipientResult::ours(*index, &reply)),
        }));
        Transacted::Done {
            verdicts,
            session,
            pushback,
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
