//! The smart hosts that send a domain's mail, for its SPF record.

use std::collections::BTreeSet;

use postino_proto::admin::v1::SmartHostSpf;

use super::senders::chosen;
use super::{Line, Wanted};
use crate::zone::{Data, Record};

/// What a domain's SPF record needs for its smart hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SpfIncludes {
    domain: String,
    includes: BTreeSet<String>,
    /// Smart hosts whose provider is not known.
    unknown: BTreeSet<String>,
}

impl SpfIncludes {
    /// Considers the smart hosts that mail from `domain` can take: for each recipient pattern, the one
    /// with the most specific sender pattern.
    pub fn of(domain: &str, smart_hosts: &[SmartHostSpf]) -> Self {
        let chosen = chosen(domain, smart_hosts, |it| (&it.senders, &it.recipients));
        let mut found = Self {
            domain: domain.to_owned(),
            ..Self::default()
        };
        for host in chosen.into_values() {
            match host.include.as_deref() {
                Some("") => continue,
                Some(include) => found.includes.insert(include.to_ascii_lowercase()),
                None => found.unknown.insert(host.name.clone()),
            };
        }
        found
    }

    /// Adds the `include` mechanisms to the domain's SPF record.
    pub fn add_to(&self, mut records: Vec<Wanted>) -> Vec<Wanted> {
        for wanted in &mut records {
            if let Line::Record(Record { owner, data }) = &mut wanted.record
                && let Data::Text(text) = data
                && *owner == self.domain
                && text.starts_with("v=spf1 ")
                && let Some(end) = text.rfind(' ')
            {
                for include in self.includes.iter().rev() {
                    text.insert_str(end, &format!(" include:{include}"));
                }
            }
        }
        records
    }

    /// A warning for each smart host that the record may lack.
    pub fn warnings(&self) -> impl Iterator<Item = String> + '_ {
        self.unknown.iter().map(|name| {
            format!(
                "the SPF record does not cover the smart host {name}: set \
                 outbound.smart_hosts.{name}.spf_include to its provider's SPF domain, or to \"\" \
                 if it needs none"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Site, wanted};
    use super::*;

    #[test]
    fn a_domain_includes_only_the_providers_that_send_its_mail() {
        let list = |text: &str| text.split_whitespace().map(str::to_owned).collect();
        let host = |name: &str, include: Option<&str>, senders, recipients| SmartHostSpf {
            name: name.into(),
            include: include.map(str::to_owned),
            senders: list(senders),
            recipients: list(recipients),
        };
        let hosts = [
            host("default", Some("all.test"), "", ""),
            host("shop", Some("shop.test"), ".a.test", "*"),
            host("partner", Some("p.test"), "a.test", "partner.test"),
            host("lan", Some(""), "", "lan.test"),
            host("unknown", None, "b.test", ""),
        ];
        for (domain, expected, warnings) in [
            ("a.test", "mx include:all.test include:p.test ~all", 0),
            ("shop.a.test", "mx include:shop.test ~all", 0),
            ("b.test", "mx ~all", 1),
        ] {
            let includes = SpfIncludes::of(domain, &hosts);
            let site = Site::new(domain.into(), "mail.test".into(), Vec::new());
            let records = includes.add_to(wanted(&site));
            let values = records.iter().map(|it| it.record.value());
            let spf: Vec<_> = values.filter(|it| it.starts_with("v=spf1")).collect();
            assert_eq!(spf, [format!("v=spf1 {expected}"), "v=spf1 a -all".into()]);
            assert_eq!(includes.warnings().count(), warnings);
        }
    }
}
