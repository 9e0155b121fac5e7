//! Advice on what a domain's zone file cannot hold: unknown addresses, and records of other zones.

use super::{Plan, is_within, web};

impl Plan {
    /// What to publish besides [`Self::in_zone`].
    pub fn notes(&self) -> Vec<String> {
        let records = self.records().into_iter().map(|wanted| wanted.record);
        let elsewhere = records.filter(|it| !is_within(it.owner(), &self.site.domain));
        // The MX host's SPF record has the addresses of other organisations.
        let elsewhere =
            elsewhere.filter(|it| it.kind() != "TXT" || it.owner() != self.site.hostname);
        let mut notes = self.address_notes();
        notes.extend(elsewhere.map(|record| {
            let (owner, kind) = (record.owner(), record.kind());
            let place = match kind {
                "PTR" => "set by the provider of the address",
                _ => "in its own zone",
            };
            format!("{place}: {owner}. {kind} {}", record.data())
        }));
        notes
    }

    /// The A and PTR records whose addresses the cluster does not know.
    pub(super) fn address_notes(&self) -> Vec<String> {
        let (site, mut sending) = (&self.site, self.sending_hosts());
        let mut notes = Vec::new();
        for host in self.hosts() {
            if host == site.hostname && !site.addresses.is_empty() {
                continue;
            }
            let listeners = self.listeners.iter().filter(|it| it.host == host);
            let mut uses = Vec::from_iter(listeners.map(|it| it.name.trim_end_matches('s')));
            uses.dedup();
            uses.extend(sending.contains(host).then_some("outgoing mail"));
            let uses = if uses.is_empty() {
                "smtp".to_owned()
            } else {
                uses.join(", ")
            };
            notes.push(format!(
                "{host} needs an A record with the public address for {uses}"
            ));
        }
        if !site.sources.is_empty() {
            sending.remove(site.outgoing.as_str());
        }
        notes.extend(sending.iter().map(|host| {
            format!("ask the provider of the outgoing address to set its PTR record to {host}")
        }));
        notes.extend(self.helo_advice());
        if !self.receives {
            notes.push(format!(
                "{} receives no mail here: keep its MX record and its DMARC record; if it has an SPF \
                 record, add these senders to that one",
                site.domain
            ));
        }
        notes
    }

    /// What to set if the EHLO name is not the one of the PTR record.
    pub fn helo_advice(&self) -> Option<String> {
        let (senders, outgoing) = (&self.senders, &self.site.outgoing);
        let is_used = self.shared.is_direct || senders.sources.iter().any(|it| it.1.is_none());
        let helo = self.helo.as_ref().filter(|it| is_used && *it != outgoing)?;
        if self.other_senders().any(|host| host == helo) {
            return None;
        }
        Some(format!(
            "EHLO must match the PTR record: set public.helo to {outgoing}; or, if mail leaves from \
             the address of {helo}, set public.outgoing to that name"
        ))
    }

    /// Comments for the zone file on web records that are left out, or would stop mail.
    pub fn remarks(&self) -> impl Iterator<Item = String> {
        let jmap = web::jmap_remark(&self.site).filter(|_| self.jmap.is_none());
        jmap.into_iter().chain(self.mta_sts_remark())
    }

    /// The comment on MTA-STS, which concerns only incoming mail.
    pub fn mta_sts_remark(&self) -> Option<String> {
        web::remark_for(&self.site, self.mx_hosts()).filter(|_| self.receives)
    }
}
