//! Targets at the old server of a split domain: waiting accounts, and addresses that nobody has here.

use postino_proto::mail::v1::SplitLeg;
use postino_proto::store::v1::AccountEntry;
use postino_resolver::{Form, Name};
use postino_types::EmailAddress;

use super::{Expansion, Open};

impl Expansion<'_> {
    /// Passes on the mail of an account that waits. If the old server has returned it, it stays here.
    pub(super) fn pass_waiting(&mut self, open: &Open, entry: &AccountEntry) -> bool {
        let Some((local, domain)) = entry.old_address.rsplit_once('@') else {
            return false;
        };
        let tag = match open.is_at(Form::WithoutTag) {
            true => {
                let base = open.question().rfind('@').unwrap_or(0);
                open.address.local().as_str().get(base..).unwrap_or("")
            }
            false => "",
        };
        let tagged = format!("{local}{tag}@{domain}")
            .parse::<EmailAddress>()
            .ok();
        let tagged = tagged.filter(|it| Name::from(it).is_plain());
        let Some(address) = tagged.or_else(|| entry.old_address.parse().ok()) else {
            return false;
        };
        let leg = self.leg(&address, entry.account).filter(|leg| !leg.looped);
        leg.map(|leg| self.pass(open, &address, leg)).is_some()
    }

    /// Passes on the mail of an address that nobody has here, unless the old server has refused it too.
    pub(super) fn pass_unknown(&mut self, open: &Open) -> bool {
        let Some(split) = self.split.as_ref() else {
            return false;
        };
        let written = open.address.to_string();
        let local = written.rsplit_once('@').map_or("", |(local, _)| local);
        let Ok(address) = format!("{local}@{}", split.domain).parse::<EmailAddress>() else {
            return false;
        };
        if self.returned == address.folded() {
            return false;
        }
        let leg = self.leg(&address, 0);
        leg.map(|leg| self.pass(open, &address, leg)).is_some()
    }

    /// The old server may add or drop a tag, so tokens have none.
    pub(super) fn leg(&self, address: &EmailAddress, account: u64) -> Option<SplitLeg> {
        let base = address.without_tag();
        let base = base.as_ref().unwrap_or(address).folded();
        let token = self.split.as_ref()?.token(&base);
        Some(SplitLeg {
            token,
            account,
            looped: self.returned == address.folded() || self.handover.names(token),
        })
    }

    fn pass(&mut self, open: &Open, address: &EmailAddress, leg: SplitLeg) {
        self.note_pass(open, address);
        let folded = address.folded();
        if folded != open.address.folded() {
            self.reach.link(open.address.folded(), folded.clone());
            self.trail.link(&open.address, address);
        }
        let mut known = self.targets.iter();
        if known.any(|it| it.split.is_some() && it.address.eq_ignore_ascii_case(&folded)) {
            return;
        }
        let place = self.targets.len();
        self.target(address, None, &open.way);
        if let Some(target) = self.targets.get_mut(place) {
            target.split = Some(leg);
        }
    }
}
