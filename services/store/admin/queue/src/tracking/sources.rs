//! Counts of accepted messages by their source, in bounded memory.

use std::collections::HashMap;

use postino_proto::admin::v1::{CountSourcesRequest, SourceCount, SourceCounts, SourceKind};
use postino_proto::store::v1::TrackingEvent;
use postino_store_admin_base::console::view::domain_of;
use postino_store_db::{DbError, Space};
use postino_store_spool::tracking::segments::Segments;
use postino_store_spool::tracking::{events_of, terms};
use postino_store_state::model::tracking::Class;
use postino_store_state::model::{Flow, Rows};
use postino_types::Customer;

/// Sources that the shards report together, unless there are so many shards that each gets its minimum.
const REPORTED: usize = 200_000;
/// A shard counts this many times the sources that it reports. Beyond that, it forgets the rarer half.
const HEADROOM: usize = 4;

/// The sources that each of `shards` reports: at least the largest result, and no more than fit in a response.
pub(super) fn share(shards: usize) -> u32 {
    u32::try_from((REPORTED / shards.max(1)).clamp(1000, 5000)).unwrap_or(u32::MAX)
}

#[derive(Default)]
struct Tally {
    /// Messages and recipients by source.
    counts: HashMap<String, (u64, u64)>,
    uncertainty: u64,
}

impl Tally {
    fn add(&mut self, count: SourceCount) {
        let (messages, recipients) = self.counts.entry(count.source).or_default();
        *messages += count.messages;
        *recipients += count.recipients;
    }

    /// Takes all sources, highest count first.
    fn ranked(&mut self) -> Vec<SourceCount> {
        let all = self.counts.drain();
        let mut all = Vec::from_iter(all.map(|(source, (messages, recipients))| SourceCount {
            source,
            messages,
            recipients,
        }));
        all.sort_unstable_by(|a, b| {
            (b.messages, b.recipients, &a.source).cmp(&(a.messages, a.recipients, &b.source))
        });
        all
    }

    /// Takes the first `limit` sources, and forgets the others.
    fn top(&mut self, limit: usize) -> Vec<SourceCount> {
        let mut all = self.ranked();
        self.uncertainty += all.get(limit).map_or(0, |first| first.messages);
        all.truncate(limit);
        all
    }
}

/// Counts the acceptances of one shard.
struct Counter {
    kind: SourceKind,
    limit: usize,
    tally: Tally,
    /// A message with many recipients has consecutive events.
    last_id: String,
}

impl Counter {
    fn new(kind: SourceKind, limit: usize) -> Self {
        Self {
            kind,
            limit,
            tally: Tally::default(),
            last_id: String::new(),
        }
    }

    fn add(&mut self, event: TrackingEvent) {
        // A redirect or a page of group members was counted with its first message.
        if !event.is_acceptance() || !event.first_queue_id.is_empty() {
            return;
        }
        let is_application = event.user.is_empty() && !event.customer.is_empty();
        // An event of 0.6.0 has no customer.
        let fallback = Customer::Domain(domain_of(&event.user)).spelling();
        let source = match (self.kind, event.sender.as_deref()) {
            (SourceKind::User, _) => event.user.as_str(),
            (SourceKind::Client, _) => event.client.as_str(),
            (SourceKind::Sender, Some("")) => "<>",
            (SourceKind::Sender, Some(sender)) => sender,
            (SourceKind::Customer, _) if !event.customer.is_empty() => event.customer.as_str(),
            (SourceKind::Domain, Some(sender)) if is_application => domain_of(sender),
            (SourceKind::Customer, _) => &*fallback,
            (SourceKind::Domain, _) => domain_of(&event.user),
            _ => "",
        };
        if source.is_empty() {
            return;
        }
        self.tally.add(SourceCount {
            source: source.to_lowercase(),
            messages: u64::from(event.queue_id != self.last_id),
            recipients: event.recipients.len() as u64,
        });
        self.last_id = event.queue_id;
        if self.tally.counts.len() > self.limit * HEADROOM {
            for count in self.tally.top(self.limit * HEADROOM / 2) {
                self.tally.add(count);
            }
        }
    }

    fn finish(mut self) -> SourceCounts {
        let sources = self.tally.top(self.limit);
        SourceCounts {
            sources,
            uncertainty: self.tally.uncertainty,
            ..SourceCounts::default()
        }
    }
}

/// A shard's first `limit` sources.
pub(super) fn count(
    rows: &impl Rows,
    space: Space,
    request: &CountSourcesRequest,
    limit: usize,
) -> Result<SourceCounts, DbError> {
    let search = request.search.clone().unwrap_or_default();
    let until_ms = match search.until_ms {
        0 => u64::MAX,
        until_ms => until_ms,
    };
    let (wanted, mut counter) = (
        terms::Wanted::new(&search),
        Counter::new(request.kind(), limit),
    );
    Segments::new(rows, space, Class::Mail).batches(&[wanted.terms()], |entry| {
        let is_in_time = entry.latest_ms >= search.since_ms && entry.earliest_ms <= until_ms;
        if is_in_time && wanted.may_be_in(&entry.terms) {
            for event in events_of(rows, space, Class::Mail, entry)?
                .into_iter()
                .rev()
            {
                if (search.since_ms..=until_ms).contains(&event.at_ms) && wanted.matches(&event) {
                    counter.add(event);
                }
            }
        }
        Ok(Flow::Continue(()))
    })?;
    Ok(counter.finish())
}

/// The first `limit` sources of all shards.
pub(super) fn sum(parts: impl Iterator<Item = SourceCounts>, limit: usize) -> SourceCounts {
    let mut tally = Tally::default();
    for part in parts {
        tally.uncertainty += part.uncertainty;
        part.sources.into_iter().for_each(|count| tally.add(count));
    }
    let mut sources = tally.ranked();
    sources.truncate(limit);
    SourceCounts {
        sources,
        uncertainty: tally.uncertainty,
        ..SourceCounts::default()
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::TrackingKind;

    use super::*;

    fn accepted(id: impl ToString, sender: &str) -> TrackingEvent {
        TrackingEvent {
            kind: TrackingKind::Accepted.into(),
            queue_id: id.to_string(),
            sender: Some(sender.to_owned()),
            recipients: vec!["to@a.test".to_owned()],
            ..TrackingEvent::default()
        }
    }

    #[test]
    fn a_message_counts_once_and_the_shards_add_up() {
        let mut counter = Counter::new(SourceKind::Sender, 10);
        for (id, sender) in [(1, "A@a.test"), (1, "A@a.test"), (2, ""), (3, "a@a.test")] {
            counter.add(accepted(id, sender));
        }
        counter.add(TrackingEvent {
            first_queue_id: "3".to_owned(),
            ..accepted(4, "a@a.test")
        });
        counter.add(TrackingEvent {
            kind: TrackingKind::Delivered.into(),
            ..accepted(3, "a@a.test")
        });
        let part = counter.finish();
        let all = sum([part.clone(), part].into_iter(), 10);
        let counts = all.sources.iter();
        let counts = Vec::from_iter(counts.map(|it| (&*it.source, it.messages, it.recipients)));
        assert_eq!(counts, [("a@a.test", 4, 6), ("<>", 2, 2)]);
        assert_eq!(all.uncertainty, 0);
    }

    #[test]
    fn domains_and_customers_are_not_charged_with_forged_mail() {
        let events = [
            ("news@brand.test", "ann@shop.test", "acme"),
            ("", "bob@shop.test", "acme"),
            ("app@labs.test", "", "acme"),
            ("eve@old.test", "eve@old.test", ""),
            ("forged@shop.test", "", ""),
        ];
        let top = |kind| {
            let mut counter = Counter::new(kind, 10);
            for (id, (sender, user, customer)) in events.into_iter().enumerate() {
                counter.add(TrackingEvent {
                    user: user.to_owned(),
                    customer: customer.to_owned(),
                    ..accepted(id, sender)
                });
            }
            let sources = counter.finish().sources.into_iter();
            Vec::from_iter(sources.map(|it| format!("{} {}", it.source, it.messages)))
        };
        assert_eq!(
            top(SourceKind::Domain),
            ["shop.test 2", "labs.test 1", "old.test 1"]
        );
        assert_eq!(top(SourceKind::Customer), ["acme 3", "old.test 1"]);
    }

    #[test]
    fn many_sources_take_bounded_memory_and_the_error_is_known() {
        let mut counter = Counter::new(SourceKind::Sender, 10);
        for id in 0..5000 {
            let sender = match id >= 1000 && id % 4 == 0 {
                true => "top@z.test".to_owned(),
                false => format!("s{id}@a.test"),
            };
            counter.add(accepted(id, &sender));
            assert!(counter.tally.counts.len() <= 10 * HEADROOM);
        }
        let counts = counter.finish();
        let top = &counts.sources[0];
        assert_eq!((&*top.source, counts.sources.len()), ("top@z.test", 10));
        assert!((top.messages..=top.messages + counts.uncertainty).contains(&1000));
        assert!((1..250).contains(&counts.uncertainty));
    }
}
