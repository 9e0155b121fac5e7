//! Finds the values that a test compares with its keys.

use postino_message::DateTime;

use super::header::HeaderField;
use super::{Result, Run};
use crate::budget::STORED_BYTE;
use crate::matching::Comparison;
use crate::program::{AddressPart, Fields, Index, Transform, Values, Zone};
use crate::template::Template;
use crate::value::EnvelopePart;
use crate::{date, value};

impl Run<'_, '_> {
    /// A test of something unknown is false, even with `:count` (RFC 5183 section 4, RFC 5435
    /// section 5).
    pub(super) fn is_answerable(&self, values: &Values) -> Result<bool> {
        Ok(match values {
            Values::Environment(name) => self.environment_item(&self.expand(name)?).is_some(),
            Values::NotifyCapability { method, capability } => {
                self.mailto(method)?.is_ok()
                    && self.expand(capability)?.eq_ignore_ascii_case("online")
            }
            _ => true,
        })
    }

    /// RFC 5183 section 4.1.
    fn environment_item(&self, name: &str) -> Option<&str> {
        let known = || self.environment.account.environment_item(name);
        match name {
            "name" => Some("Postino"),
            "version" => Some(env!("CARGO_PKG_VERSION")),
            "location" => Some("MDA"),
            "phase" => Some("during"),
            "domain" => known().or(self.message.recipient.rsplit_once('@').map(|(_, it)| it)),
            _ => known(),
        }
    }

    pub(super) fn offer(&self, values: &Values, to: &mut Comparison<'_>) -> Result<()> {
        let budget = self.budget;
        match values {
            Values::Header(fields) => {
                self.each_field(fields, |field| to.offer(field.text(budget)?))
            }
            Values::Mime(fields, option) => {
                self.each_field(fields, |field| self.offer_mime(field, option, to))
            }
            Values::Environment(name) => match self.environment_item(&self.expand(name)?) {
                None | Some("") => to.offer_uncounted(""),
                Some(value) => to.offer(value),
            },
            // RFC 5436 section 2.2.
            Values::NotifyCapability { .. } => to.offer("maybe"),
            Values::Address(fields, part) => self.each_field(fields, |field| {
                let mut addresses = field.addresses(budget)?.iter();
                addresses.try_for_each(|address| self.offer_address(address, *part, to))
            }),
            Values::Envelope(names, part) => names.iter().try_for_each(|name| {
                match value::envelope_part(&self.expand(name)?)? {
                    // RFC 5228 section 5.4, RFC 5231 section 4.2.
                    EnvelopePart::From if self.message.sender.is_empty() => to.offer_uncounted(""),
                    EnvelopePart::From => self.offer_address(self.message.sender, *part, to),
                    EnvelopePart::To => self.offer_address(self.message.recipient, *part, to),
                }
            }),
            // RFC 5229 section 5.
            Values::Strings(sources) => {
                sources
                    .iter()
                    .try_for_each(|source| match &*self.expand(source)? {
                        "" => to.offer_uncounted(""),
                        text => to.offer(text),
                    })
            }
            Values::Flags(variables) => variables.iter().try_for_each(|variable| {
                let mut flags = Vec::new();
                self.add_flags(self.read(variable)?, &mut flags)?;
                flags.iter().try_for_each(|flag| to.offer(flag.as_str()))
            }),
            Values::Body(Transform::Raw) => self.body.offer_raw(budget, to),
            Values::Body(Transform::Text) => self.body.offer_text(budget, to),
            Values::Body(Transform::Content(types)) => {
                let types = types.iter().map(|name| self.expand(name));
                let types = types.collect::<Result<Vec<_>>>()?;
                self.body.offer_content(&types, budget, to)
            }
            Values::Date { field, zone, part } => match field {
                Some(fields) => self.each_field(fields, |field| match field.date(budget)? {
                    Some(moment) => self.offer_date(moment, zone, part, to),
                    None => Ok(()),
                }),
                None => {
                    let now = DateTime {
                        seconds: self.environment.now,
                        offset_minutes: 0,
                    };
                    self.offer_date(now, zone, part, to)
                }
            },
            // RFC 5235 section 3.2.
            Values::SpamScore | Values::SpamPercent => {
                let percent = self.environment.spam_percent;
                match (percent.map(|percent| u32::from(percent.min(100))), values) {
                    (None, _) => to.offer_uncounted("0"),
                    (Some(percent), Values::SpamPercent) => to.offer(&percent.to_string()),
                    (Some(percent), _) => to.offer(&(1 + percent * 9 / 100).to_string()),
                }
            }
        }
    }

    /// An index counts through the fields in the order of their names (RFC 5260 section 6).
    fn each_field(
        &self,
        fields: &Fields,
        mut visit: impl FnMut(HeaderField<'_>) -> Result<()>,
    ) -> Result<()> {
        let mut candidates = Vec::new();
        for name in &fields.names {
            let name = self.expand(name)?;
            for header in self.headers(fields.scope)? {
                for field in header.named(&name, self.budget)? {
                    self.budget.spend(STORED_BYTE * 8)?;
                    match fields.index {
                        Some(_) => candidates.push(field),
                        None => visit(field)?,
                    }
                }
            }
        }
        let chosen = fields.index.and_then(|index| match index {
            Index::FromFirst(index) => candidates.into_iter().nth(index),
            Index::FromLast(index) => candidates.into_iter().nth_back(index),
        });
        chosen.map_or(Ok(()), visit)
    }

    /// An invalid address has only `:all` (RFC 5228 section 2.7.4), and one without a separator
    /// has no `:detail` (RFC 5233 section 4).
    fn offer_address(
        &self,
        address: &str,
        part: AddressPart,
        to: &mut Comparison<'_>,
    ) -> Result<()> {
        self.budget.spend_each(address.len(), 2)?;
        let separators = self.environment.separators;
        let is_separator = |character| separators.contains(character);
        let address = match part {
            AddressPart::User | AddressPart::Detail => self
                .environment
                .account
                .plus_form(address)
                .unwrap_or(address),
            _ => address,
        };
        let value = match (part, address.rsplit_once('@')) {
            (AddressPart::All, _) => Some(address),
            (_, None) => None,
            (AddressPart::Local, Some((local, _))) => Some(local),
            (AddressPart::Domain, Some((_, domain))) => Some(domain),
            (AddressPart::User, Some((local, _))) => local.split(is_separator).next(),
            (AddressPart::Detail, Some((local, _))) => {
                local.split_once(is_separator).map(|(_, detail)| detail)
            }
        };
        // RFC 5231 section 4.2 counts addresses, whatever parts they have.
        to.count();
        value.map_or(Ok(()), |value| to.offer_uncounted(value))
    }

    fn offer_date(
        &self,
        mut moment: DateTime,
        zone: &Zone,
        part: &Template,
        to: &mut Comparison<'_>,
    ) -> Result<()> {
        match zone {
            Zone::Original => {}
            Zone::Local => moment.offset_minutes = 0,
            Zone::Given(zone) => moment.offset_minutes = date::zone(&self.expand(zone)?)?,
        }
        self.budget.spend_each(32, STORED_BYTE)?;
        let value = date::part(&self.expand(part)?, moment)?;
        value.map_or(Ok(()), |value| to.offer(&value))
    }
}
