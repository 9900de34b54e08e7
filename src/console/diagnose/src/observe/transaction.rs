//! The facts about transactions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{
    ClientError, OffsetSpec, TransactionDescription, TransactionFilter, TransactionState,
};
use milena_history::{EventKind, Subject};
use milena_types::{Isolation, Offset, TopicPartition};

use super::observer::{Observer, topics_of};
use crate::rules::events::age;
use crate::rules::transaction::{Blockers, TransactionFacts};
use crate::viewer::Right;

/// Markers are late if they take longer.
const MARKERS_WAIT: Duration = Duration::from_secs(1);
/// The most open transactions that are described.
const DESCRIBED_MAX: usize = 50;

const ENDING: [TransactionState; 2] = [
    TransactionState::PrepareCommit,
    TransactionState::PrepareAbort,
];

pub(crate) async fn facts(observer: &Observer, id: &str) -> Result<TransactionFacts, ClientError> {
    let client = &observer.client;
    let mut transaction = client.describe_transaction(id).await?;

    // Every transaction waits for its markers for a moment.
    let mut lacks_markers = false;
    if ENDING.contains(&transaction.state) {
        client.runtime().sleep(MARKERS_WAIT).await;
        let later = client.describe_transaction(id).await?;
        lacks_markers = later.state == transaction.state && later.started == transaction.started;
        transaction = later;
    }

    observer.keep_visible(&mut transaction.partitions).await;

    // The leader of a partition refuses a fenced producer without asking the coordinator.
    let subject = Subject::Transaction(id.to_owned());
    let history = observer
        .history_of_all_brokers(transaction.coordinator, subject, EventKind::ProducerFenced)
        .await;
    Ok(TransactionFacts {
        history,
        transaction,
        lacks_markers,
    })
}

/// The last stable offsets of those `partitions` that have records behind an open transaction.
pub(crate) async fn held_back(
    observer: &Observer,
    partitions: &BTreeSet<TopicPartition>,
) -> BTreeMap<TopicPartition, Offset> {
    // In this order, records that arrive in between do not look like an open transaction.
    let ends = offsets(
        observer,
        partitions,
        OffsetSpec::Latest,
        Isolation::ReadUncommitted,
    )
    .await;
    let mut stable = offsets(
        observer,
        partitions,
        OffsetSpec::Latest,
        Isolation::ReadCommitted,
    )
    .await;

    stable.retain(|partition, stable| ends.get(partition).is_some_and(|end| *stable < *end));
    stable
}

/// The transactions that have been open in `partitions` for `older_than`.
pub(crate) async fn blockers(
    observer: &Observer,
    partitions: &BTreeSet<TopicPartition>,
    older_than: Duration,
) -> Blockers {
    if partitions.is_empty() {
        return Blockers::default();
    }

    let mut open = Vec::new();
    for mut transaction in old_transactions(observer, older_than).await {
        let id = BTreeSet::from([transaction.id.clone()]);
        if !transaction.partitions.is_disjoint(partitions)
            && observer
                .may_see("an open transaction", Right::DescribeTransaction, id)
                .await
        {
            observer.keep_visible(&mut transaction.partitions).await;
            let subject = Subject::Transaction(transaction.id.clone());
            let history = observer
                .broker_history(transaction.coordinator, subject)
                .await;
            open.push((transaction, history));
        }
    }

    let what = "hanging transactions";
    let mut hanging = Vec::new();
    if observer
        .may_see(what, Right::ReadTopic, topics_of(partitions))
        .await
    {
        let search = observer
            .client
            .find_hanging_transactions(partitions, older_than);
        hanging = observer
            .attempt(what, Box::pin(search))
            .await
            .unwrap_or_default();
    }
    Blockers { open, hanging }
}

/// The offsets that `spec` selects, as far as they are known.
pub(crate) async fn offsets(
    observer: &Observer,
    partitions: &BTreeSet<TopicPartition>,
    spec: OffsetSpec,
    isolation: Isolation,
) -> BTreeMap<TopicPartition, Offset> {
    let call = Box::pin(
        observer
            .client
            .partition_offsets(partitions, spec, isolation),
    );
    let answers = observer.attempt("the offsets of partitions", call).await;

    let mut offsets = BTreeMap::new();
    let mut first_error = None;
    for (partition, answer) in answers.unwrap_or_default() {
        match answer {
            Ok(found) => {
                offsets.insert(partition, found.offset);
            }
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }

    if let Some(error) = first_error {
        observer.note_unknown(format!("the offsets of some partitions: {error}"));
    }
    offsets
}

async fn old_transactions(
    observer: &Observer,
    older_than: Duration,
) -> Vec<TransactionDescription> {
    const WHAT: &str = "open transactions";

    let mut filter = TransactionFilter::default();
    filter.states = [&ENDING[..], &[TransactionState::Ongoing]].concat();
    filter.older_than = Some(older_than);

    let client = &observer.client;
    let listed = observer
        .attempt(WHAT, Box::pin(client.list_transactions(&filter)))
        .await;
    let listed = listed.unwrap_or_default();
    if listed.len() > DESCRIBED_MAX {
        observer.note_unknown(format!(
            "{WHAT} after the first {DESCRIBED_MAX} of {}",
            listed.len()
        ));
    }

    let mut described = Vec::new();
    for listing in &listed[..listed.len().min(DESCRIBED_MAX)] {
        let call = Box::pin(client.describe_transaction(&listing.id));
        let Some(transaction) = observer.attempt(WHAT, call).await else {
            break;
        };

        // Its producer may have ended it, and begun the next one.
        let age = transaction
            .started
            .map(|start| age(observer.now(), start.get()));
        if age.is_some_and(|age| age >= older_than) {
            described.push(transaction);
        }
    }
    described
}
