//! Reads letters, and decides on the record that goes back for each. It changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use milena_client::{Client, ClientError, Header, ProducerRecord, Record};
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, Offset, TopicName, TopicPartition};

use crate::dead_letters::letter::Letter;
use crate::dead_letters::waiting::{Waiting, fetch};

/// A plan is kept in memory, so it ends at the first of these.
const LETTERS_MAX: usize = 10_000;
const BYTES_MAX: usize = 32 << 20;
/// Each lookup of original records takes a request, and someone waits for the plan.
const LOOKUPS_MAX: usize = 1000;

/// How far the clock of a producer may be ahead of the broker that writes a letter.
const CLOCK_SKEW_MS: i64 = 60_000;

/// What [`send`](crate::dead_letters::send()) will do.
#[derive(Default)]
pub struct Plan {
    /// The topics that the letters go to, whether they exist or not.
    pub written: BTreeSet<TopicName>,
    /// Those of them in which records were looked up.
    pub read: BTreeSet<TopicName>,
    /// The letters that are left for another plan.
    pub rest: Waiting,
    /// The letters that it deals with.
    pub covered: Waiting,
    /// In the order of their letters.
    pub(crate) returns: Vec<Return>,
}

impl Plan {
    /// The records that go back.
    pub fn records(&self) -> impl Iterator<Item = &ProducerRecord> {
        self.returns.iter().map(|returned| &returned.record)
    }
}

/// A record, and the position of its letter.
pub(crate) struct Return {
    pub partition: TopicPartition,
    pub offset: Offset,
    pub record: ProducerRecord,
}

/// Counts the letters of one or more plans.
#[derive(Default)]
pub struct Tally {
    /// How many records go to each topic.
    pub records: BTreeMap<TopicName, usize>,
    /// How many letters, and the position of the first.
    remarks: BTreeMap<Remark, (usize, String)>,
    /// How many records go to the fallback although their letters name a topic, by both topics.
    redirected: BTreeMap<(TopicName, TopicName), usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Remark {
    Unaddressed,
    BehindTransaction,
    NoRecord,
    Repeated,
    NoHeaders,
}

impl Tally {
    /// Clauses about the letters that do not go back whole, and about the effect of the others.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for ((named, fallback), count) in &self.redirected {
            warnings.push(format!(
                "letters of {named}, which cannot take them, go to {fallback} instead: {count}"
            ));
        }
        for (remark, (count, first)) in &self.remarks {
            let counted = |what| format!("{what}: {count}, first at {first}");
            warnings.push(match remark {
                Remark::Unaddressed => format!(
                    "the letter at {first} names no topic, or one that is missing or internal; it and \
                     those after it wait until you name another"
                ),
                Remark::BehindTransaction => {
                    format!("the letters from {first} on wait for an open transaction")
                }
                Remark::NoRecord => counted(
                    "letters that are skipped, since they have no copy and their record is gone",
                ),
                Remark::Repeated => {
                    counted("letters that are skipped, since an earlier one has the same record")
                }
                Remark::NoHeaders => {
                    counted("letters that may lack the headers of their record, which is gone")
                }
            });
        }

        if !self.records.is_empty() {
            let warning = "every group of these topics reads the records again; in a compacted topic, \
                           they replace newer values and bring deleted keys back";
            warnings.push(warning.to_owned());
        }
        warnings
    }

    /// Whether letters wait because they name no topic that can take them.
    pub fn needs_fallback(&self) -> bool {
        self.remarks.contains_key(&Remark::Unaddressed)
    }

    fn note(&mut self, remark: Remark, partition: &TopicPartition, offset: Offset) {
        let first = || (0, format!("offset {offset} of {partition}"));
        let (count, _) = self.remarks.entry(remark).or_insert_with(first);
        *count += 1;
    }
}

/// Plans for the first letters of `waiting`, and adds them to `tally`. `fallback` takes those that
/// name no usable topic. By default, Connect adds no headers at all.
pub fn plan<'a>(
    client: &'a Client,
    waiting: Waiting,
    fallback: Option<&'a TopicName>,
    tally: &'a mut Tally,
) -> BoxFuture<'a, Result<Plan, ClientError>> {
    Box::pin(async move {
        let mut planner = Planner {
            client,
            partition_counts: BTreeMap::new(),
            fallback,
            tally,
            plan: Plan::default(),
            letters: 0,
            bytes: 0,
            lookups: 0,
            returned: BTreeSet::new(),
            originals: None,
        };

        for (partition, offsets) in waiting {
            let reached = planner.read(&partition, offsets.start, offsets.end).await?;
            if reached < offsets.end && planner.is_full() {
                planner
                    .plan
                    .rest
                    .insert(partition.clone(), reached..offsets.end);
            }
            if reached > offsets.start {
                planner
                    .plan
                    .covered
                    .insert(partition, offsets.start..reached);
            }
        }
        Ok(planner.plan)
    })
}

struct Planner<'a> {
    client: &'a Client,
    partition_counts: BTreeMap<TopicName, usize>,
    fallback: Option<&'a TopicName>,
    tally: &'a mut Tally,
    plan: Plan,
    letters: usize,
    bytes: usize,
    lookups: usize,
    /// The position, key and value of each record in the plan. After a crash, a writer repeats letters.
    returned: BTreeSet<(TopicPartition, Offset, [Option<Bytes>; 2])>,
    /// The last fetch of original records. The next letter is often about one of them.
    originals: Option<(TopicPartition, Vec<Record>)>,
}

impl Planner<'_> {
    fn is_full(&self) -> bool {
        self.letters >= LETTERS_MAX || self.bytes >= BYTES_MAX || self.lookups >= LOOKUPS_MAX
    }

    /// Adds the letters of one partition. Returns the offset of the first that still waits.
    async fn read(
        &mut self,
        partition: &TopicPartition,
        mut offset: Offset,
        end: Offset,
    ) -> Result<Offset, ClientError> {
        while offset < end && !self.is_full() {
            let fetched = fetch(self.client, partition, offset).await?;
            if fetched.next_offset <= offset {
                if fetched.last_stable_offset.0 < end {
                    self.tally
                        .note(Remark::BehindTransaction, partition, offset);
                }
                break;
            }

            for record in fetched.records {
                let at = record.offset;
                if at >= end || self.is_full() {
                    return Ok(at.min(end));
                }

                let remark = self.add(partition, record).await?;
                if let Some(remark) = remark {
                    self.tally.note(remark, partition, at);
                }
                if remark == Some(Remark::Unaddressed) {
                    return Ok(at);
                }
                self.letters += 1;
            }
            offset = fetched.next_offset.min(end);
        }
        Ok(offset)
    }

    /// Adds the record of one letter, if it can go back.
    async fn add(
        &mut self,
        from: &TopicPartition,
        mut record: Record,
    ) -> Result<Option<Remark>, ClientError> {
        let letter_offset = record.offset;
        let letter = Letter::of(&record);
        let named = letter.as_ref().and_then(|letter| letter.topic.as_ref());
        if letter.is_some() && named.is_none() && is_empty(&record) {
            return Ok(Some(Remark::NoRecord));
        }
        let Some((topic, partitions)) = self.target(named, &from.topic).await? else {
            return Ok(Some(Remark::Unaddressed));
        };

        if let Some(named) = named.filter(|named| **named != topic) {
            *self
                .tally
                .redirected
                .entry((named.clone(), topic.clone()))
                .or_default() += 1;
        }

        // Partition and offset mean nothing in another topic.
        let position = letter
            .as_ref()
            .and_then(|letter| letter.position)
            .filter(|_| named == Some(&topic));
        let position = position.filter(|(partition, _)| (partition.get() as usize) < partitions);
        let position = position.map(|(partition, offset)| {
            let topic = topic.clone();
            (TopicPartition { topic, partition }, offset)
        });

        let mut remark = None;
        if let Some(letter) = letter {
            record.headers = letter.headers;
            if !letter.is_whole {
                match self.original(position.as_ref()).await? {
                    Some(original) if is_letter_of(&record, &original) => record = original,
                    // An empty letter would arrive as a tombstone.
                    _ if is_empty(&record) => return Ok(Some(Remark::NoRecord)),
                    _ => remark = Some(Remark::NoHeaders),
                }
            }
        }

        let mut record = self.copy(topic.clone(), &record);
        if let Some((partition, offset)) = position {
            record.partition = Some(partition.partition);
            let content = [record.key.clone(), record.value.clone()];
            if !self.returned.insert((partition, offset, content)) {
                return Ok(Some(Remark::Repeated));
            }
        }

        *self.tally.records.entry(topic).or_default() += 1;
        self.plan.returns.push(Return {
            partition: from.clone(),
            offset: letter_offset,
            record,
        });
        Ok(remark)
    }

    /// The topic that a letter in `own` goes to, and the number of its partitions.
    async fn target(
        &mut self,
        named: Option<&TopicName>,
        own: &TopicName,
    ) -> Result<Option<(TopicName, usize)>, ClientError> {
        let named = named.filter(|topic| !is_of_a_service(topic.as_str()));
        for topic in [named, self.fallback] {
            let Some(topic) = topic else { continue };
            self.plan.written.insert(topic.clone());

            let partitions = self.partition_count(topic).await?;
            if partitions > 0 && topic != own {
                return Ok(Some((topic.clone(), partitions)));
            }
        }
        Ok(None)
    }

    /// Zero if the topic does not exist, or if only brokers write to it.
    async fn partition_count(&mut self, topic: &TopicName) -> Result<usize, ClientError> {
        if let Some(&count) = self.partition_counts.get(topic) {
            return Ok(count);
        }

        let info = match self
            .client
            .describe_topics(std::slice::from_ref(topic))
            .await
        {
            Ok(mut cluster) => cluster.topics.remove(topic),
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => None,
            Err(error) => return Err(error),
        };
        let count = info
            .filter(|info| !info.is_internal)
            .map_or(0, |info| info.partitions.len());
        self.partition_counts.insert(topic.clone(), count);
        Ok(count)
    }

    /// The record at `position`, unless it was deleted or aborted.
    async fn original(
        &mut self,
        position: Option<&(TopicPartition, Offset)>,
    ) -> Result<Option<Record>, ClientError> {
        let Some((partition, offset)) = position else {
            return Ok(None);
        };
        let find = |records: &[Record]| {
            let index = records
                .binary_search_by_key(offset, |record| record.offset)
                .ok()?;
            Some(records[index].clone())
        };
        if let Some((fetched_from, records)) = &self.originals
            && fetched_from == partition
            && let Some(found) = find(records)
        {
            return Ok(Some(found));
        }

        self.lookups += 1;
        self.plan.read.insert(partition.topic.clone());
        let fetched = match fetch(self.client, partition, *offset).await {
            Ok(fetched) => fetched,
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => return Ok(None),
            Err(error) => return Err(error),
        };
        // The record is hidden, and not gone.
        if (fetched.last_stable_offset.0..fetched.high_watermark.offset()).contains(offset) {
            return Err(ClientError::Api {
                what: format!("reading offset {offset} of {partition}"),
                code: ErrorCode::OffsetNotAvailable,
                message: Some("it is behind an open transaction".to_owned()),
            });
        }

        let found = find(&fetched.records);
        self.originals = Some((partition.clone(), fetched.records));
        Ok(found)
    }

    /// Copies and counts the bytes, which would otherwise keep their whole fetch in memory.
    fn copy(&mut self, topic: TopicName, record: &Record) -> ProducerRecord {
        let mut copy = |data: &Bytes| {
            self.bytes += size_of::<Bytes>() + data.len();
            Bytes::copy_from_slice(data)
        };

        let mut headers = Vec::new();
        for Header { key, value } in &record.headers {
            headers.push(Header {
                key: copy(key),
                value: value.as_ref().map(&mut copy),
            });
        }
        ProducerRecord {
            topic,
            partition: None,
            // With its old time, retention could delete the record before anyone reads it.
            timestamp: None,
            key: record.key.as_ref().map(&mut copy),
            value: record.value.as_ref().map(&mut copy),
            headers,
        }
    }
}

/// A made-up letter must not become a schema, a connector or a statement of SQL, with the rights of
/// whoever sends it back.
fn is_of_a_service(topic: &str) -> bool {
    let words = Vec::from_iter(topic.split(['.', '-', '_']));
    let holds_state = matches!(
        words.last(),
        Some(&("config" | "configs" | "offsets" | "status"))
    );
    topic.starts_with('_') || (words.contains(&"connect") && holds_state)
}

fn is_empty(letter: &Record) -> bool {
    letter.key.is_none() && letter.value.is_none()
}

/// A topic that was deleted and created again has another record at the same offset.
fn is_letter_of(letter: &Record, original: &Record) -> bool {
    if is_empty(letter) {
        return original.timestamp.get() <= letter.timestamp.get().saturating_add(CLOCK_SKEW_MS);
    }
    letter.key == original.key && letter.value == original.value
}
