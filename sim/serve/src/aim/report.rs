//! `GET /report`: reads the logs, the committed offsets and the transactions as a client, for the
//! [`Findings`]. What cannot be read just now is named in the report.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::{
    Client, ClientError, CommittedOffsets, FetchOptions, OffsetSpec, TransactionDescription,
    TransactionFilter, TransactionState,
};
use milena_types::internal_topics::is_internal;
use milena_types::{Isolation, TopicId, TopicIdPartition, TopicPartition};
use serde_json::{Value, json};

use super::findings::{Findings, OpenTransaction, Originals, Progress};
use super::ledger::{ENTRIES_MAX, Ledger};
use crate::{BadRequest, Fields, Served};

/// The most records that a report reads.
const RECORDS_MAX: usize = 1_000_000;
/// How long a report may take to read the logs.
const PATIENCE: Duration = Duration::from_secs(20);

/// The report on all topics of applications, or on the one that the field `topic` names.
pub(super) async fn report(served: &Served, mut fields: Fields) -> Result<Value, BadRequest> {
    let topics = topics(served, fields.take("topic"))?;
    fields.end(&["topic"])?;

    let client = served.client();
    let mut findings = Findings::default();

    // Consumers may go on meanwhile. What they have committed was fetched before, so the ledger is
    // copied after the offsets are known.
    let groups = served.aim.lock().ledger.groups();
    let committed = committed_offsets(&client, &groups, &mut findings).await;
    let ledger = served.aim.lock().ledger.clone();
    if ledger.is_incomplete() {
        findings.lacks(format!(
            "groups are left out: their fetches need more than {ENTRIES_MAX} entries"
        ));
    }

    let mut reader = Reader {
        client: &client,
        ledger: &ledger,
        committed: &committed,
        findings: &mut findings,
        records: 0,
    };
    let reading = reader.read_topics(&topics);
    if client.runtime().timeout(PATIENCE, reading).await.is_err() {
        findings.lacks(format!("not all partitions were read within {PATIENCE:?}"));
    }

    match open_transactions(&client).await {
        Ok(open) => findings.open_transactions = open.into_iter().map(listed).collect(),
        Err(error) => findings.lacks(format!("transactions are left out: {error}")),
    }
    Ok(json!(findings))
}

/// The transactions that have begun and are not decided.
pub(super) async fn open_transactions(
    client: &Client,
) -> Result<Vec<TransactionDescription>, ClientError> {
    let mut filter = TransactionFilter::default();
    filter.states = vec![TransactionState::Ongoing];

    let mut open = Vec::new();
    for listing in client.list_transactions(&filter).await? {
        let transaction = client.describe_transaction(&listing.id).await?;
        if transaction.state == TransactionState::Ongoing {
            open.push(transaction);
        }
    }
    Ok(open)
}

fn listed(transaction: TransactionDescription) -> OpenTransaction {
    OpenTransaction {
        transactional_id: transaction.id,
        partitions: transaction
            .partitions
            .iter()
            .map(ToString::to_string)
            .collect(),
        timeout_ms: transaction.timeout.as_millis(),
    }
}

/// A topic with its partitions.
struct Topic {
    id: TopicId,
    partitions: Vec<TopicPartition>,
}

/// The topics of applications, or only the `wanted` one.
fn topics(served: &Served, wanted: Option<String>) -> Result<Vec<Topic>, BadRequest> {
    let mut topics = BTreeMap::new();
    served.cluster.metadata().with_image(|image| {
        for topic in image
            .topics()
            .filter(|topic| !is_internal(topic.name.as_str()))
        {
            let partitions = topic.partitions.keys().map(|index| TopicPartition {
                topic: topic.name.clone(),
                partition: *index,
            });
            let found = Topic {
                id: topic.id,
                partitions: partitions.collect(),
            };
            topics.insert(topic.name.to_string(), found);
        }
    });

    let Some(wanted) = wanted else {
        return Ok(topics.into_values().collect());
    };
    match topics.remove(&wanted) {
        Some(topic) => Ok(vec![topic]),
        None => Err(BadRequest::unknown("topic", &wanted, topics.keys())),
    }
}

async fn committed_offsets(
    client: &Client,
    groups: &[String],
    findings: &mut Findings,
) -> BTreeMap<String, CommittedOffsets> {
    let mut committed = BTreeMap::new();
    match client.committed_offsets(groups).await {
        Err(error) => findings.lacks(format!("groups are left out: {error}")),
        Ok(by_group) => {
            for (group, offsets) in by_group {
                match offsets {
                    Ok(offsets) => drop(committed.insert(group, offsets)),
                    Err(error) => findings.lacks(format!("group {group:?} is left out: {error}")),
                }
            }
        }
    }
    committed
}

/// Reads the logs as a consumer with `read_committed` does.
struct Reader<'r> {
    client: &'r Client,
    ledger: &'r Ledger,
    committed: &'r BTreeMap<String, CommittedOffsets>,
    findings: &'r mut Findings,
    /// How many records it has read.
    records: usize,
}

impl Reader<'_> {
    async fn read_topics(&mut self, topics: &[Topic]) {
        for topic in topics {
            let mut originals = Originals::default();
            for partition in &topic.partitions {
                match self.read(partition, &mut originals).await {
                    Ok(offsets) => self.follow_groups(topic.id, partition, &offsets),
                    Err(error) => self
                        .findings
                        .lacks(format!("{partition} is left out: {error}")),
                }
            }
        }
    }

    /// Finds the duplicates in a partition, and returns the offsets of its records.
    async fn read(
        &mut self,
        at: &TopicPartition,
        originals: &mut Originals,
    ) -> Result<Vec<i64>, ClientError> {
        let client = self.client;
        let isolation = Isolation::ReadCommitted;
        let look_up = |spec| client.list_offsets(&at.topic, at.partition, spec, isolation);
        let mut position = look_up(OffsetSpec::Earliest).await?.offset;
        let end = look_up(OffsetSpec::Latest).await?.offset;

        let options = FetchOptions {
            isolation,
            ..FetchOptions::default()
        };
        let mut offsets = Vec::new();
        while position < end {
            if self.records >= RECORDS_MAX {
                self.findings
                    .lacks(format!("only {RECORDS_MAX} records were read"));
                break;
            }

            let fetched = client
                .fetch(&at.topic, at.partition, position, &options)
                .await?;
            for record in &fetched.records {
                self.findings.compare(at, record, originals);
                offsets.push(record.offset.get());
            }
            self.records += fetched.records.len();
            position = fetched.next_offset;
        }
        Ok(offsets)
    }

    /// Follows each group that has committed an offset in the partition.
    fn follow_groups(&mut self, topic_id: TopicId, partition: &TopicPartition, offsets: &[i64]) {
        if self.ledger.is_incomplete() {
            return;
        }

        let by_id = TopicIdPartition {
            topic_id,
            partition: partition.partition,
        };
        let mut groups = Vec::new();
        for (group, committed) in self.committed {
            groups.extend(committed.get(partition).map(|at| (group, at.offset)));
        }

        for (group, committed) in &groups {
            let is_in_another = |client: &&str| {
                let mut others = groups.iter().filter(|(other, _)| other != group);
                others.any(|(other, _)| self.ledger.is_in(client, other))
            };
            let shared = self
                .ledger
                .readers(group, &by_id)
                .into_iter()
                .find(is_in_another);
            if let Some(client) = shared {
                self.findings.lacks(format!(
                    "the fetches of group {group:?} cannot be told from those of another group; \
                     give each its own client.id instead of {client:?}"
                ));
            }

            let progress = Progress {
                group,
                partition,
                committed: committed.get(),
                deliveries: self.ledger.of_group(group, &by_id),
                is_shared: shared.is_some(),
            };
            self.findings.follow(&progress, offsets);
        }
    }
}
