//! Which recipients of an envelope start in the quarantine.

use crate::mail::v1::{Envelope, TreatmentKind};
use crate::store::v1::{QuarantineState, QuarantinedRecipients, RecipientState, RecipientStatus};

const DAY_MS: u64 = 86_400_000;

impl Envelope {
    /// The recipients with a quarantine treatment, for `AcceptCommand::quarantined`.
    #[doc(hidden)]
    pub fn quarantined(&self) -> Vec<QuarantinedRecipients> {
        let Some(flow) = &self.flow else {
            return Vec::new();
        };
        // The sender of a redirect's original must not learn of the redirect.
        let is_redirect = self.script.iter().any(|it| !it.redirected_by.is_empty());
        let bounce = flow.sender.iter().any(|it| it.ours) && !is_redirect;
        let mut all = Vec::new();
        for (number, treatment) in (1_u32..).zip(&flow.treatments) {
            if treatment.kind() != TreatmentKind::Quarantine {
                continue;
            }
            let treated = (0_u32..).zip(&self.recipients);
            let treated = treated.filter(|(_, it)| it.treatment == number);
            let rule = treatment.rule.clone().unwrap_or_default();
            all.push(QuarantinedRecipients {
                recipients: treated.map(|(index, _)| index).collect(),
                state: Some(QuarantineState {
                    rule: rule.name,
                    rule_domain: rule.domain,
                    domain: treatment.domain.clone(),
                    reason: treatment.reason.clone(),
                    expires_ms: u64::from(treatment.quarantine_days) * DAY_MS,
                    bounce,
                    removal: 0,
                }),
            });
        }
        all.retain(|it| !it.recipients.is_empty());
        all
    }
}

impl RecipientState {
    /// Whether it waits for an administrator.
    #[doc(hidden)]
    pub fn is_quarantined(&self) -> bool {
        self.quarantine.is_some()
    }

    /// Whether it is pending outside the quarantine.
    #[doc(hidden)]
    pub fn is_queued(&self) -> bool {
        self.status() == RecipientStatus::Pending && !self.is_quarantined()
    }
}

impl QuarantineState {
    /// What has quarantined the recipient: a rule, after its domain and a slash unless it is global, or
    /// else the reason.
    #[doc(hidden)]
    pub fn cause(&self) -> String {
        match self.rule.is_empty() {
            true => self.reason.clone(),
            false => crate::rules::label(&self.rule_domain, &self.rule),
        }
    }
}
