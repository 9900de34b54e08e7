//! `GET /report`: reads the logs, the committed offsets and the transactions as a client, for the
//! [`Lists`]. What cannot be read just now is named in the report.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::{
    Client, ClientError, CommittedOffsets, TransactionDescription, TransactionFilter,
    TransactionState,
};
use milena_types::internal_topics::is_internal;
use serde_json::{Value, json};

use super::lists::{LISTED_MAX, Lists, OpenTransaction, Originals, Progress};
use super::rule_routes;
use crate::judge::{self, Cause, Evidence, Log, Sender, read_logs};
use crate::{BadRequest, Fields, Served};

/// For how long after a failed write its retry is expected, while any client is connected. This is
/// librdkafka's `delivery.timeout.ms`; Java's is shorter.
const RETRIES_END: Duration = Duration::from_secs(300);

/// The report on all topics of applications, or on the one that the field `topic` names.
pub(super) async fn report(served: &Served, mut fields: Fields) -> Result<Value, BadRequest> {
    let topic = fields.take("topic");
    if let Some(topic) = &topic {
        check_topic(served, topic)?;
    }
    fields.end(&["topic"])?;

    let client = served.client();
    let mut lists = Lists::default();

    // Consumers may go on meanwhile. What they have committed was fetched before, so the transcript
    // is copied after the offsets are known.
    let groups = Vec::from_iter(served.aim.lock().transcript.clients.keys().cloned());
    let mut committed = committed_offsets(&client, &groups, &mut lists).await;
    let transcript = served.aim.lock().transcript.clone();
    if transcript.is_closed() {
        committed.clear();
        lists.lacks("groups are left out: they have fetched too often".to_owned());
    }

    let settled_until = if served.lock().connections.is_empty() {
        served.elapsed()
    } else {
        served.elapsed().saturating_sub(RETRIES_END)
    };
    let is_wanted = |name: &str| topic.as_ref().is_none_or(|topic| topic == name);
    let (logs, left_out) = read_logs(served, &client, is_wanted).await;
    let evidence = Evidence {
        transcript: &transcript,
        logs: &logs,
        settled_until,
    };
    let mut judgement = evidence.judge();
    for sentence in left_out.into_iter().chain(judgement.undecided.drain(..)) {
        lists.lacks(sentence);
    }
    if !transcript.shares.is_empty() {
        lists.lacks("share groups are left out".to_owned());
    }

    let mut originals: BTreeMap<&str, Originals> = BTreeMap::new();
    for log in &logs {
        let originals = originals.entry(log.place.topic()).or_default();
        for record in &log.committed {
            lists.compare(&log.place.partition, record, originals);
        }

        let earlier = lists.skipped.len();
        follow_groups(log, &evidence, &committed, &mut lists);
        for stretch in &lists.skipped[earlier..] {
            let is_member = |sender: &Sender| transcript.is_in(sender, &stretch.group);
            judgement.add(evidence.skipped(log, stretch.first, stretch.records, is_member));
        }
    }

    match open_transactions(&client).await {
        Ok(open) => lists.open_transactions = open.into_iter().map(listed).collect(),
        Err(error) => lists.lacks(format!("transactions are left out: {error}")),
    }

    let history = served.history();
    let mut warnings = judge::warnings(&transcript);
    let mut explained = Vec::new();
    for mut finding in judgement.findings.into_iter().take(LISTED_MAX) {
        // A program may abort on purpose.
        if finding.cause == Cause::AbortedWrite {
            warnings.push(format!("{}. {}", finding.what, finding.cause.why()));
        } else {
            finding.add_history(&history, served.started_at());
            explained.push(finding.to_json());
        }
    }
    warnings.truncate(LISTED_MAX);

    let mut report = json!(lists);
    report["findings"] = explained.into();
    report["warnings"] = warnings.into();
    report["struck_nothing"] = [served.misses(), rule_routes::without_hits(served)]
        .concat()
        .into();
    Ok(report)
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

/// Fails unless `wanted` is a topic of applications.
fn check_topic(served: &Served, wanted: &str) -> Result<(), BadRequest> {
    served.cluster.metadata().with_image(|image| {
        let names = image.topics().map(|topic| topic.name.as_str());
        let names: Vec<&str> = names.filter(|name| !is_internal(name)).collect();
        if !names.contains(&wanted) {
            return Err(BadRequest::unknown("topic", wanted, names));
        }
        Ok(())
    })
}

async fn committed_offsets(
    client: &Client,
    groups: &[String],
    lists: &mut Lists,
) -> BTreeMap<String, CommittedOffsets> {
    let mut committed = BTreeMap::new();
    match client.committed_offsets(groups).await {
        Err(error) => lists.lacks(format!("groups are left out: {error}")),
        Ok(by_group) => {
            for (group, offsets) in by_group {
                match offsets {
                    Ok(offsets) => drop(committed.insert(group, offsets)),
                    Err(error) => lists.lacks(format!("group {group:?} is left out: {error}")),
                }
            }
        }
    }
    committed
}

/// Follows each group that has committed an offset in the partition.
fn follow_groups(
    log: &Log,
    evidence: &Evidence,
    committed: &BTreeMap<String, CommittedOffsets>,
    lists: &mut Lists,
) {
    let transcript = evidence.transcript;
    let partition = &log.place.partition;
    let mut groups = Vec::new();
    for (group, committed) in committed {
        groups.extend(committed.get(partition).map(|at| (group, at.offset)));
    }

    for (group, committed) in &groups {
        let ledger = evidence.ledger(log, |sender| transcript.is_in(sender, group));
        let is_in_another = |sender: &&Sender| {
            let mut others = groups.iter().filter(|(other, _)| other != group);
            others.any(|(other, _)| transcript.is_in(sender, other))
        };
        let fetches = ledger.iter().flat_map(|entry| &entry.fetches);
        let shared = fetches.map(|fetch| &fetch.sender).find(is_in_another);
        if let Some(Sender { client, .. }) = shared {
            lists.lacks(format!(
                "the fetches of group {group:?} cannot be told from those of another group; \
                 give each its own client.id instead of {client:?}"
            ));
        }

        let progress = Progress {
            group,
            partition,
            committed: committed.get(),
            is_shared: shared.is_some(),
        };
        lists.follow(&progress, &ledger);
    }
}
