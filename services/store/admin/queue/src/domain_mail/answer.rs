//! One node's answer to `DomainMail`.

use std::cmp::Reverse;
use std::sync::Arc;

use futures::future::join_all;
use postino_clock::now_ms;
use postino_proto::admin::v1::DestinationCount;
use postino_proto::console::v1::domain_mail_request::Question;
use postino_proto::console::v1::domain_mail_server::DomainMail;
use postino_proto::console::v1::{DomainLettersRequest, DomainMailRequest, DomainMailResponse};
use postino_proto::store::v1::{ListLettersResponse, ShardTimeline};
use postino_store_admin_base::console::View;
use postino_store_admin_base::console::hosted::Hosted;
use postino_store_cluster::shards::internal;
use postino_store_request::convert;
use postino_store_spool::letter_filter::LetterFilter;
use postino_store_spool::tracking::search::Timelines;
use postino_store_state::model::tracking::Class;
use postino_types::{QueueId, ShardId};
use prost::Message as _;
use tonic::{Request, Response, Status};

use super::DomainMailAdmin;
use super::events::{Batch, Entries};
use super::key::Key;
use super::letters::Order;
use super::replica::Replica;
use crate::queue_survey::{self, Counts};
use crate::tracking::browse::Browse;

/// Bytes after which a page of messages ends.
const PAGE_BYTES: usize = 1 << 20;
/// Milliseconds by which an event may precede the time in its queue id, since clocks differ.
const CLOCK_SKEW_MS: u64 = 300_000;

/// No event of these messages is older, in Unix milliseconds.
pub(crate) fn earliest_event_ms(ids: &[String]) -> u64 {
    let minted = |id: &String| id.parse().map_or(0, QueueId::unix_millis);
    let earliest = ids.iter().map(minted).min().unwrap_or(u64::MAX);
    earliest.min(now_ms()).saturating_sub(CLOCK_SKEW_MS)
}

/// The domains and shards of one call. Its methods wait for the disk.
pub(super) struct Reading {
    pub(super) domains: Vec<(String, Key)>,
    pub(super) replicas: Vec<Replica>,
    /// The number of shards that share this node's memory.
    pub(super) led: usize,
}

#[tonic::async_trait]
impl DomainMail for DomainMailAdmin {
    async fn read_domain_mail(
        &self,
        request: Request<DomainMailRequest>,
    ) -> Result<Response<DomainMailResponse>, Status> {
        self.answer(request.into_inner()).await.map(Response::new)
    }
}

impl DomainMailAdmin {
    #[postino_boxed::boxed]
    pub(super) async fn answer(
        &self,
        request: DomainMailRequest,
    ) -> Result<DomainMailResponse, Status> {
        let unknown = || Status::invalid_argument("the question is unknown");
        let question = request.question.ok_or_else(unknown)?;
        let keyed = |domain: &String| Some((domain.clone(), Key::of_domain(domain)?));
        let mut reading = Reading {
            domains: request.domains.iter().filter_map(keyed).collect(),
            replicas: Vec::new(),
            led: self.indexes.keep_led(&self.shards)?,
        };
        let (mut answer, mut opened) = (DomainMailResponse::default(), Vec::new());
        for &shard in &request.shards {
            opened.push(Replica::open(
                &self.shards,
                &self.indexes,
                ShardId::new(shard),
            ));
        }
        for (replica, shard) in join_all(opened).await.into_iter().zip(request.shards) {
            match replica {
                Some(replica) => reading.replicas.push(replica),
                None => answer.unavailable_shards.push(shard),
            }
        }
        if matches!(question, Question::Browse(_) | Question::Flow(_)) {
            reading = self.publish_pending(reading).await?;
        }
        let hosted = match question {
            // The caller filters these, so nothing is looked up.
            Question::Timelines(_) | Question::Letters(_) => Hosted::new(|_| Ok(true)),
            _ => Hosted::on_any_store(&self.shards, &self.everywhere).await?,
        };
        let (view, flows) = (View::new(request.domains, hosted), Arc::clone(&self.flows));
        let answered = postino_task::blocking(move || {
            match question {
                Question::Browse(it) => {
                    let search = it.search.unwrap_or_default();
                    let browse = Browse::new(view.clone(), search, it.budget)?;
                    reading.browse(&browse, &mut answer)?;
                }
                Question::Flow(it) => {
                    reading.index_events()?;
                    answer.flow = Some(flows.read(&reading, &view, &it)?);
                }
                Question::Timelines(it) => answer.timelines = reading.timelines(&it.queue_ids)?,
                Question::QueueCounts(_) => answer.destinations = reading.count_queue(&view)?,
                Question::Letters(it) => answer.letters = Some(reading.letters(&it)?),
            }
            view.verify().map(|()| answer)
        });
        answered.await.map_err(internal)?
    }

    /// Moves the domains' pending events to the history. Other shards keep their own pace, and share their syncs.
    async fn publish_pending(&self, reading: Reading) -> Result<Reading, Status> {
        let indexed = postino_task::blocking(move || (reading.index_events(), reading));
        let (pending, mut reading) = indexed.await.map_err(internal)?;
        let mut publishing = Vec::new();
        for (replica, is_pending) in reading.replicas.iter_mut().zip(pending?) {
            if is_pending {
                publishing.push(self.publish(replica));
            }
        }
        join_all(publishing).await;
        Ok(reading)
    }

    async fn publish(&self, replica: &mut Replica) {
        self.history.catch_up(&replica.group).await;
        if let Some(later) = Replica::open(&self.shards, &self.indexes, replica.group.shard()).await
        {
            *replica = later;
        }
    }
}

impl Reading {
    fn keys(&self) -> Vec<Key> {
        self.domains.iter().map(|(_, key)| *key).collect()
    }

    /// Updates the indexes. Returns for each shard whether the domains may have pending events.
    fn index_events(&self) -> Result<Vec<bool>, Status> {
        let (keys, replicas) = (self.keys(), self.replicas.iter());
        replicas
            .map(|it| it.index_events(&keys, self.led))
            .collect()
    }

    /// The domains' batches on all shards.
    fn batches(&self, wanted: impl Fn(&Batch) -> bool) -> Result<Vec<(&Replica, Batch)>, Status> {
        self.index_events()?;
        let mut all = Vec::new();
        for replica in &self.replicas {
            let batches = replica.batches(&self.domains, self.led, &wanted)?;
            all.extend(batches.into_iter().map(|batch| (replica, batch)));
        }
        Ok(all)
    }

    fn browse(&self, browse: &Browse, answer: &mut DomainMailResponse) -> Result<(), Status> {
        let mut batches = self.batches(|batch| batch.latest_ms >= browse.since_ms())?;
        batches.sort_by_key(|(_, batch)| Reverse(batch.latest_ms));
        for (replica, batch) in batches.iter().filter(|(_, it)| it.class == Class::Mail) {
            let latest = answer.latest_mail_ms.entry(replica.group.shard().get());
            latest.or_insert(batch.latest_ms);
        }
        let (mut scan, mut entries) = (browse.scan(), Entries::default());
        for (replica, batch) in batches {
            if scan.ends_at(batch.latest_ms) {
                break;
            }
            let entry = entries.of(replica, &batch)?;
            if entry.is_some_and(|entry| browse.may_match(entry, batch.class)) {
                scan.add(replica.events(&batch)?);
            }
        }
        answer.found = Some(scan.finish());
        Ok(())
    }

    /// The events of these messages in the domains' batches, which include all that the view shows.
    fn timelines(&self, ids: &[String]) -> Result<Vec<ShardTimeline>, Status> {
        let since_ms = earliest_event_ms(ids);
        let (mut timelines, mut entries) = (Timelines::new(ids), Entries::default());
        let wanted = |batch: &Batch| batch.class == Class::Mail && batch.latest_ms >= since_ms;
        for (replica, batch) in self.batches(wanted)? {
            let entry = entries.of(replica, &batch)?;
            if entry.is_some_and(|entry| timelines.may_be_in(entry)) {
                timelines.add(replica.events(&batch)?);
            }
        }
        Ok(timelines.finish())
    }

    fn count_queue(&self, view: &View) -> Result<Vec<DestinationCount>, Status> {
        let (keys, all, mut counts) = (self.keys(), LetterFilter::default(), Counts::new());
        for replica in &self.replicas {
            for id in replica.letter_ids(&keys, self.led)? {
                let letter = replica.letter(&id, Order::Queue)?;
                let shown = letter.map(|letter| view.queued(letter).letter);
                for part in queue_survey::count(shown.as_slice(), &all, now_ms()) {
                    queue_survey::add(&mut counts, part);
                }
            }
        }
        Ok(counts.into_values().collect())
    }

    fn letters(&self, request: &DomainLettersRequest) -> Result<ListLettersResponse, Status> {
        let (order, mut keys, mut all) = (Order::of(request), self.keys(), Vec::new());
        keys.extend(request.accounts.iter().copied().map(Key::of_account));
        let after = match request.after.as_str() {
            "" => None,
            id => Some(order.place(convert::queue_id(id)?)),
        };
        for replica in &self.replicas {
            let ids = replica.letter_ids(&keys, self.led)?.into_iter();
            let ids = ids.filter(|id| Some(order.place(*id)) > after);
            all.extend(ids.map(|id| (replica, id)));
        }
        all.sort_by_key(|(_, id)| order.place(*id));
        let (mut page, mut bytes) = (ListLettersResponse::default(), 0);
        for (replica, id) in all {
            let Some(letter) = replica.letter(&id, order)? else {
                continue;
            };
            if page.letters.len() >= request.limit.max(1) as usize || bytes >= PAGE_BYTES {
                page.more = true;
                break;
            }
            bytes += letter.encoded_len();
            page.letters.push(letter);
        }
        Ok(page)
    }
}
