//! Sentences about what consumers get, and about the replies that turn followers back.

use milena_types::internal_topics::CLUSTER_METADATA;
use milena_types::{ErrorCode, Uuid};
use milena_wire::Records;
use milena_wire::messages::delete_records_request::DeleteRecordsRequest;
use milena_wire::messages::fetch_request::{FetchRequest, FetchTopic};
use milena_wire::messages::fetch_response::PartitionData;
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;

use super::draft::{ASIDE, HINT, ROUTINE, Surprise, TURN, surprise};
use super::narrator::Narrator;
use super::words::{list, name, names, offsets, span};
use crate::facts::{LogId, Record, RecordKind, Subject, records_in};
use crate::view::connections::Exchange;

const READ_COMMITTED: i8 = 1;
/// The timestamps with which ListOffsets asks for the ends of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// One partition of a fetch.
struct Read<'a> {
    id: LogId,
    client: &'a str,
    /// A session leaves out the offsets that have not changed.
    from: Option<i64>,
    /// The leader epoch of the last record that a follower has.
    last_epoch: Option<i32>,
    is_committed_only: bool,
}

impl Narrator<'_> {
    pub(super) fn note_fetch(&mut self, exchange: &Exchange) -> Option<()> {
        let request: FetchRequest = exchange.asked()?;
        let is_of_quorum =
            |topic: &FetchTopic| topic.topic == CLUSTER_METADATA || topic.topic_id == Uuid::ONE;
        if !request.topics.iter().any(is_of_quorum) {
            let link = (
                self.client_of(exchange).to_owned(),
                self.event().node.to_string(),
            );
            self.memory.last_fetches.insert(link, self.now);
        }
        Some(())
    }

    /// `None` if the reply has an error that concerns no known partition.
    pub(super) fn tell_fetch(&mut self, exchange: &Exchange) -> Option<()> {
        let (request, response) = exchange.answered::<FetchRequest>()?;
        let is_follower = request.replica_id >= 0 || request.replica_state.replica_id >= 0;

        let mut is_told = None;
        for topic in response.responses {
            let asked = request
                .topics
                .iter()
                .filter(|asked| asked.topic == topic.topic && asked.topic_id == topic.topic_id);
            let asked = Vec::from_iter(asked.flat_map(|asked| &asked.partitions));

            for data in topic.partitions {
                let index = data.partition_index;
                let is_of_quorum = topic.topic == CLUSTER_METADATA || topic.topic_id == Uuid::ONE;
                let of_quorum = is_of_quorum.then(|| self.partitions.metadata_log());
                let Some(id) =
                    of_quorum.or_else(|| self.partitions.find(&topic.topic, topic.topic_id, index))
                else {
                    continue;
                };
                let asked = asked.iter().find(|asked| asked.partition == index);
                let read = Read {
                    id,
                    client: self.client_of(exchange),
                    from: asked.map(|asked| asked.fetch_offset),
                    last_epoch: asked.map(|asked| asked.last_fetched_epoch),
                    is_committed_only: request.isolation_level == READ_COMMITTED,
                };

                is_told = Some(());
                match ErrorCode::from_wire(data.error_code)? {
                    ErrorCode::None if is_follower || is_of_quorum => {
                        self.tell_divergence(&read, &data)
                    }
                    ErrorCode::None => self.tell_read(&read, data),
                    error => self.tell_failed_read(&read, error),
                }
            }
        }
        is_told
    }

    fn tell_divergence(&mut self, read: &Read, data: &PartitionData) {
        let end = data.diverging_epoch.end_offset;
        if end < 0 {
            return;
        }

        let node = &*self.event().node;
        let follower = read.client;
        self.memory
            .diverged
            .insert((read.id.clone(), follower.to_owned()));

        let title = self.partitions.title(&read.id);
        let sentence = format!(
            "{node} tells {follower} that their copies of {title} agree at most below offset {end}."
        );
        let needless = self.needless_divergence(read, data);
        if let Some(draft) = self.draft_once("divergence", ROUTINE, sentence) {
            let asked = read.from.map_or("Fetch".to_owned(), |from| {
                format!("Fetch from offset {from}")
            });
            let reply = format!("the logs diverge at offset {end}");
            Narrator::draw(draft.of_log(&read.id), follower, &asked, &reply).surprise(needless);
        }
    }

    /// A follower is turned back below its last record, though the leader has that record too.
    fn needless_divergence(&self, read: &Read, data: &PartitionData) -> Option<Surprise> {
        let node = &*self.event().node;
        let last = read.from? - 1;
        let epoch = read.last_epoch?;
        self.partitions
            .replica(&read.id, node)?
            .records
            .get(&last)
            .filter(|own| own.epoch == epoch)?;

        let sentence = format!(
            "But both have offset {last} of epoch {epoch}. {node} takes epoch {} for the last one that they share.",
            data.diverging_epoch.epoch
        );
        surprise(sentence, "they do not")
    }

    fn tell_failed_read(&mut self, read: &Read, error: ErrorCode) {
        let node = &*self.event().node;
        let title = self.partitions.title(&read.id);
        let from = read
            .from
            .map(|from| format!(" from offset {from}"))
            .unwrap_or_default();
        let mut sentence = format!(
            "{node} answers the fetch of {} for {title}{from} with {}.",
            read.client,
            error.name()
        );

        let is_out_of_range = error == ErrorCode::OffsetOutOfRange;
        if let Some(replica) = self
            .partitions
            .replica(&read.id, node)
            .filter(|_| is_out_of_range)
        {
            sentence += &format!(
                " Its log starts at offset {} and ends at {}.",
                replica.offsets.start, replica.offsets.end
            );
        }

        let weight = if error.is_retriable() { HINT } else { TURN };
        if let Some(draft) = self.draft_once("refusal", weight, sentence) {
            Narrator::draw(
                draft.of_log(&read.id),
                read.client,
                &format!("Fetch{from}"),
                error.name(),
            );
        }
    }

    fn tell_read(&mut self, read: &Read, mut data: PartitionData) {
        let Read { id, client, .. } = read;
        let node = &*self.event().node;
        let title = self.partitions.title(id);

        // A reply begins with a whole batch, of which the consumer skips the first records.
        let bytes = data
            .records
            .take()
            .and_then(Records::into_bytes)
            .unwrap_or_default();
        let mut records = records_in(&id.name, bytes);
        records.retain(|record| read.from.is_none_or(|from| record.offset >= from));
        records.retain(|record| !matches!(record.kind, RecordKind::Marker { .. }));

        let stable = data.last_stable_offset;
        if records.is_empty() {
            if read.is_committed_only && (0..data.high_watermark).contains(&stable) {
                let held = offsets(&(stable..data.high_watermark));
                let sentence = format!(
                    "{client} gets nothing from {title}: an open transaction at offset {stable} holds back {held}."
                );
                if let Some(draft) = self.draft_once("held back", ASIDE, sentence) {
                    draft.of_log(id).about(Subject::Transactions);
                    Narrator::draw(
                        draft,
                        client,
                        "Fetch, read_committed",
                        &format!("nothing: stable only below offset {stable}"),
                    );
                }
            }
            return;
        }

        let what = names(&records);
        let place = offsets(&span(&records));
        let mode = if read.is_committed_only {
            ", with read_committed"
        } else {
            ""
        };
        let mut sentence = format!("{node} gives {client} {what} from {place} of {title}{mode}.");
        let aborted = data.aborted_transactions.iter().flatten();
        let aborted = Vec::from_iter(aborted.map(|aborted| aborted.first_offset.to_string()));
        if !aborted.is_empty() {
            sentence += &format!(
                " It tells {client} to skip the aborted transactions that begin at {}.",
                list(&aborted)
            );
        }

        let surprise = self.surprise_of_read(read, &records, &data);
        let draft = self
            .draft("read", ASIDE, sentence)
            .of_log(id)
            .at(span(&records));
        Narrator::draw(
            draft,
            client,
            &format!("Fetch from offset {}", records[0].offset),
            &what,
        )
        .surprise(surprise);

        // With read_committed the consumer hides what was aborted.
        records
            .retain(|record| !read.is_committed_only || record.kind != RecordKind::Transactional);
        let read_by = &mut self.partitions.all.entry(id.clone()).or_default().read_by;
        for record in records {
            read_by
                .entry((record.offset, record.content))
                .or_insert((*client).to_owned());
        }
    }

    fn surprise_of_read(
        &self,
        read: &Read,
        records: &[Record],
        data: &PartitionData,
    ) -> Option<Surprise> {
        let node = &*self.event().node;
        let partition = self.partitions.all.get(&read.id)?;
        let own = partition.replicas.get(node)?;
        let range = span(records);

        if range.end > data.high_watermark {
            let role = if own.leads { "leader" } else { "follower" };
            let mut sentence = format!(
                "But the high watermark in the reply of this {role} is {}, and its log ends at {}.",
                data.high_watermark, own.offsets.end
            );
            if let Some(end) = own.segments.range(range.start + 1..).next() {
                sentence +=
                    &format!(" It has read from a rolled segment, which ends before offset {end}.");
            }
            return surprise(sentence, "above the high watermark");
        }
        if range.start < own.offsets.start {
            return surprise(
                format!("But its log starts at offset {}.", own.offsets.start),
                "below the log start",
            );
        }
        if let Some(record) = records
            .iter()
            .find(|record| own.records.contains_key(&record.offset) && !own.has(record))
        {
            let written = name(&own.records[&record.offset]);
            return surprise(
                format!("But it has appended {written} at offset {}.", record.offset),
                "another record than it wrote",
            );
        }
        if !read.is_committed_only {
            let aborted = records.iter().find(|record| own.has_aborted(record))?;
            return surprise(
                format!("The transaction of {} was aborted.", name(aborted)),
                "it was aborted",
            );
        }

        let is_listed = |record: &Record| {
            let mut listed = data.aborted_transactions.iter().flatten();
            listed.any(|aborted| {
                aborted.producer_id == record.producer && aborted.first_offset <= record.offset
            })
        };
        let record = records
            .iter()
            .find(|record| own.has_aborted(record) && !is_listed(record))?;
        let sentence = format!(
            "But {} at offset {} was aborted, and the reply does not list its transaction.",
            name(record),
            record.offset
        );
        surprise(sentence, "aborted, and not listed")
    }

    pub(super) fn tell_offsets(&mut self, exchange: &Exchange) -> Option<()> {
        let (request, response) = exchange.answered::<ListOffsetsRequest>()?;
        let node = &*self.event().node;
        let client = self.client_of(exchange);

        for (asked, topic) in request.topics.iter().zip(response.topics) {
            for (asked, found) in asked.partitions.iter().zip(topic.partitions) {
                let id = self
                    .partitions
                    .find(&topic.name, "", found.partition_index)?;
                let title = self.partitions.title(&id);
                let offset = found.offset;
                let answer = match asked.timestamp {
                    LATEST => format!("{title} ends at offset {offset}"),
                    EARLIEST => format!("{title} starts at offset {offset}"),
                    time if offset < 0 => {
                        format!("{title} has no record of the time {time} or later")
                    }
                    time => {
                        format!("the search of {title} for the time {time} ends at offset {offset}")
                    }
                };

                let mut unexpected = None;
                if asked.timestamp == LATEST && request.isolation_level != READ_COMMITTED {
                    let highest = self.memory.latest.entry(id.clone()).or_insert(offset);
                    if offset < *highest {
                        unexpected =
                            surprise(format!("An earlier answer was {highest}."), "it goes back");
                    }
                    *highest = offset.max(*highest);
                }

                let draft = self.draft(
                    "offsets",
                    ASIDE,
                    format!("{node} tells {client} that {answer}."),
                );
                draft.of_log(&id).at(offset - 1..offset + 1);
                Narrator::draw(draft, client, "ListOffsets", &format!("offset {offset}"))
                    .surprise(unexpected);
            }
        }
        Some(())
    }

    pub(super) fn tell_deleted_records(&mut self, exchange: &Exchange) -> Option<()> {
        let (_, response) = exchange.answered::<DeleteRecordsRequest>()?;
        let node = &*self.event().node;
        let client = self.client_of(exchange);

        for topic in response.topics {
            for result in topic.partitions {
                let id = self
                    .partitions
                    .find(&topic.name, "", result.partition_index)?;
                let start = result.low_watermark;
                let sentence = format!(
                    "{client} deletes records of {}, and {node} answers that it starts at offset {start}.",
                    self.partitions.title(&id)
                );
                let draft = self.draft("delete records", TURN, sentence).of_log(&id);
                Narrator::draw(
                    draft,
                    client,
                    "DeleteRecords",
                    &format!("starts at offset {start}"),
                );
            }
        }
        Some(())
    }
}
