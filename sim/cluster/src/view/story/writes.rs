//! Sentences about what producers send, and what they are told.

use milena_types::ErrorCode;
use milena_wire::Records;
use milena_wire::messages::produce_request::ProduceRequest;

use super::draft::{DETAIL, ROUTINE, Surprise, TURN, surprise};
use super::narrator::Narrator;
use super::requests::LONG_WAIT_NS;
use super::words::{agree, list, name, names, offsets, seconds, span};
use crate::facts::{LogId, Record, RecordKind, Subject, records_in};
use crate::view::connections::Exchange;

/// The value of `acks` that waits for all replicas in sync.
const ACKS_ALL: i16 = -1;

impl Narrator<'_> {
    /// The records of `request` for each partition that exists.
    fn batches_of(&self, request: ProduceRequest) -> Vec<(LogId, Vec<Record>)> {
        let mut batches = Vec::new();
        for topic in request.topic_data {
            for data in topic.partition_data {
                let Some(id) = self
                    .partitions
                    .find(&topic.name, topic.topic_id, data.index)
                else {
                    continue;
                };
                let bytes = data
                    .records
                    .and_then(Records::into_bytes)
                    .unwrap_or_default();
                let records = records_in(&id.name, bytes);
                if !records.is_empty() {
                    batches.push((id, records));
                }
            }
        }
        batches
    }

    pub(super) fn tell_produce(&mut self, exchange: &Exchange) -> Option<()> {
        let request: ProduceRequest = exchange.asked()?;
        let node = &*self.event().node;
        let client = self.client_of(exchange);
        let sent = exchange.request.sent;
        let acks = request.acks;
        let is_transactional = request.transactional_id.is_some();

        for (id, records) in self.batches_of(request) {
            let mut is_retry = false;
            // Tombstones of one key are all alike, so a further one is no retry.
            for record in records
                .iter()
                .filter(|record| record.kind != RecordKind::Tombstone)
            {
                let first = self.memory.first_sent.entry((id.clone(), record.content));
                let (sender, at) = first.or_insert((client.to_owned(), sent));
                is_retry |= sender == client && *at != sent;
                *at = sent.min(*at);
            }

            let what = names(&records);
            let again = if is_retry { " again" } else { "" };
            let title = self.partitions.title(&id);
            let mut sentence = format!(
                "{client} sends {what} to {title} on {node}{again}, with {}.",
                acks_text(acks)
            );

            let delay = self.event().at_ns - self.time_at(sent);
            let is_unanswered = exchange.reply.is_none() && acks != 0;
            if is_unanswered {
                sentence += " It never gets an answer.";
            }

            self.memory
                .requests
                .insert((sent, id.clone()), self.drafts.len());
            let weight = if exchange.reply.is_none() {
                ROUTINE
            } else {
                DETAIL
            };
            let draft = self.draft("produce", weight, sentence).of_log(&id);
            draft.arrow(
                client,
                node,
                format!("{what}{again} to {}, {}", id.name, acks_text(acks)),
            );
            if delay > LONG_WAIT_NS {
                draft.timing.push(format!(
                    "The request was on its way for {}.",
                    seconds(delay)
                ));
            }
            if is_transactional {
                draft.about(Subject::Transactions);
            }
        }
        Some(())
    }

    pub(super) fn tell_acknowledgement(&mut self, exchange: &Exchange) -> Option<()> {
        let (request, response) = exchange.answered::<ProduceRequest>()?;
        let acks = request.acks;
        let batches = self.batches_of(request);

        let mut is_told = None;
        for topic in response.responses {
            for result in topic.partition_responses {
                let id = self
                    .partitions
                    .find(&topic.name, topic.topic_id, result.index);
                let Some((id, records)) =
                    batches.iter().find(|(known, _)| Some(known) == id.as_ref())
                else {
                    continue;
                };

                is_told = Some(());
                match ErrorCode::from_wire(result.error_code)? {
                    ErrorCode::None => {
                        self.tell_stored(exchange, id, records, result.base_offset, acks)
                    }
                    error => self.tell_refused(exchange, id, records, error),
                }
            }
        }
        is_told
    }

    fn tell_refused(
        &mut self,
        exchange: &Exchange,
        id: &LogId,
        records: &[Record],
        error: ErrorCode,
    ) {
        let node = &*self.event().node;
        let client = self.client_of(exchange);
        let request = self
            .memory
            .requests
            .get(&(exchange.request.sent, id.clone()))
            .copied();

        let title = self.partitions.title(id);
        let sentence = format!(
            "{node} refuses {} of {client} for {title} with {}.",
            names(records),
            error.name()
        );
        let weight = if error.is_retriable() { ROUTINE } else { TURN };
        let waiting = self
            .describe_wait(id, &records[0])
            .filter(|_| error == ErrorCode::RequestTimedOut);
        if let Some(draft) = self.draft_once("refusal", weight, sentence) {
            if let Some(waiting) = waiting {
                draft.add(&waiting);
            }
            draft.of_log(id).arrow(node, client, error.name()).request = request;
        }
    }

    /// Whom a leader may wait for, before it commits `record`.
    fn describe_wait(&self, id: &LogId, record: &Record) -> Option<String> {
        let partition = self.partitions.all.get(id)?;
        let stored = partition.copy_in(partition.replicas.get(&*self.event().node)?, record)?;
        let lacks = |member: &i32| {
            let replica = partition.replicas.get(&self.node(*member));
            replica.is_none_or(|replica| !replica.has(stored) || replica.synced <= stored.offset)
        };

        let (in_sync, others): (Vec<i32>, Vec<i32>) = partition
            .assigned
            .iter()
            .copied()
            .filter(lacks)
            .partition(|member| partition.isr.contains(member));
        Some(match (in_sync.is_empty(), others.is_empty()) {
            (false, _) => format!("In the ISR, it is not synced on {}.", self.nodes(&in_sync)),
            (true, false) => format!(
                "The whole ISR has synced it. It is missing only on {}, outside the ISR.",
                self.nodes(&others)
            ),
            (true, true) => "All replicas have synced it.".to_owned(),
        })
    }

    fn tell_stored(
        &mut self,
        exchange: &Exchange,
        id: &LogId,
        sent: &[Record],
        base: i64,
        acks: i16,
    ) {
        let node = &*self.event().node;
        let client = self.client_of(exchange);
        let place = |(offset, record): (i64, &Record)| Record {
            offset,
            ..record.clone()
        };
        let records = Vec::from_iter((base..).zip(sent).map(place));

        let request = self
            .memory
            .requests
            .get(&(exchange.request.sent, id.clone()))
            .copied();
        let at = offsets(&span(&records));
        let mut sentence = format!(
            "{node} acknowledges {} to {client} at {at} of {}, with {}.",
            names(&records),
            self.partitions.title(id),
            acks_text(acks)
        );

        // The run may end while the last replies are on their way.
        let end_ns = self.time_at(self.recording.events.len() - 1);
        let is_received = exchange
            .reply
            .as_ref()
            .is_some_and(|reply| reply.received.is_some());
        let is_lost = !is_received && end_ns - self.event().at_ns > LONG_WAIT_NS / 2;
        let mut label = format!("acknowledged at {at}");
        if is_lost {
            sentence += &format!(" The reply never reaches {client}.");
            label += " (lost)";
        }

        let own = self.partitions.replica(id, node);
        if own.is_some_and(|own| own.has(&records[0]) && own.synced < span(&records).end) {
            label += ", not synced";
        }

        let surprise = self.surprise_of_acknowledgement(id, &records, acks);
        let weakness = self.weakness(id, &records, acks);
        let draft = self.draft(
            "acknowledgement",
            if is_lost { TURN } else { ROUTINE },
            sentence,
        );
        draft
            .of_log(id)
            .at(span(&records))
            .arrow(node, client, label)
            .request = request;
        if let Some(weakness) = weakness.filter(|_| surprise.is_none()) {
            draft.add(&weakness);
        }
        draft.surprise(surprise);

        if !is_lost {
            let acknowledged = &mut self
                .partitions
                .all
                .entry(id.clone())
                .or_default()
                .acknowledged;
            acknowledged.extend(
                records
                    .into_iter()
                    .map(|record| ((record.offset, record.content), record)),
            );
        }
    }

    /// What makes an acknowledgement untrue at the moment at which it leaves.
    fn surprise_of_acknowledgement(
        &self,
        id: &LogId,
        records: &[Record],
        acks: i16,
    ) -> Option<Surprise> {
        let node = &*self.event().node;
        let partition = self.partitions.all.get(id)?;
        let own = partition.replicas.get(node).filter(|own| own.is_open)?;

        for record in records
            .iter()
            .filter(|record| record.offset >= own.offsets.start)
        {
            let offset = record.offset;
            let place = partition.copy_in(own, record);
            let place =
                place.map(|own| format!(" It has {} at offset {}.", name(record), own.offset));
            let problem = match own.records.get(&offset) {
                // A broker answers a repeated sequence number without a look at the records.
                Some(other)
                    if place.is_none()
                        && other.producer == record.producer
                        && record.name.is_empty() =>
                {
                    continue;
                }
                Some(other) if other.content != record.content => {
                    let is_same_producer =
                        record.producer >= 0 && other.producer == record.producer;
                    let hint = if is_same_producer && place.is_none() {
                        ", from the same producer. If both have the same sequence number, this counts as a retry"
                    } else {
                        ""
                    };
                    format!("has {} at offset {offset}{hint}", name(other))
                }
                None if offset >= own.offsets.end => format!("ends before offset {offset}"),
                _ => continue,
            };
            return surprise(
                format!("But its log {problem}.{}", place.unwrap_or_default()),
                "its log disagrees",
            );
        }

        if own.has_failed_sync {
            let sentence =
                "A sync of this log has failed before, and the node has gone on with it."
                    .to_owned();
            return surprise(sentence, "after a failed sync");
        }

        let end = span(records).end;
        let lacks = |member: &String| {
            partition
                .replicas
                .get(member)
                .is_none_or(|other| other.offsets.end < end)
        };
        let lacking = Vec::from_iter(
            partition
                .isr
                .iter()
                .filter(|member| own.isr.contains(member))
                .map(|member| self.node(*member))
                .filter(lacks),
        );
        if acks == ACKS_ALL && own.leads && !lacking.is_empty() {
            let count = lacking.len();
            let sentence = format!(
                "{} {} in sync, and {} it.",
                list(&lacking),
                agree(count, "counts as", "count as"),
                agree(count, "lacks", "lack")
            );
            return surprise(sentence, "a replica in sync lacks it");
        }
        None
    }

    /// Why a true acknowledgement may not last.
    fn weakness(&self, id: &LogId, records: &[Record], acks: i16) -> Option<String> {
        let node = &*self.event().node;
        let partition = self.partitions.all.get(id)?;
        let end = span(records).end;
        let it = agree(records.len(), "it", "them");

        let holders = partition
            .replicas
            .iter()
            .filter(|(_, replica)| replica.has(&records[0]));
        let waits_for = |name: &str| {
            name == node
                || (acks == ACKS_ALL
                    && partition
                        .isr
                        .iter()
                        .any(|member| self.node(*member) == name))
        };
        let unsynced = holders
            .clone()
            .filter(|(name, replica)| replica.synced < end && waits_for(name));
        let unsynced = Vec::from_iter(unsynced.map(|(name, _)| name));

        let mut sentences = Vec::new();
        if let Some(leader) = partition
            .leader
            .map(|leader| self.node(leader))
            .filter(|leader| leader != node)
        {
            sentences.push(format!(
                "{node} does not know that {leader} has replaced it as the leader."
            ));
        }
        if partition.assigned.len() > 1 && holders.count() == 1 {
            sentences.push(format!("No other replica has {it}."));
        }
        if !unsynced.is_empty() {
            sentences.push(format!(
                "{} {} not synced {it}.",
                list(&unsynced),
                agree(unsynced.len(), "has", "have")
            ));
        }
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }
}

fn acks_text(acks: i16) -> String {
    match acks {
        ACKS_ALL => "acks=all".to_owned(),
        acks => format!("acks={acks}"),
    }
}
