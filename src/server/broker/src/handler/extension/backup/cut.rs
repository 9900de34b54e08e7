//! Holds the commits of all brokers, and reads the ends of the logs meanwhile. The hold lasts for a
//! few round trips between brokers, and reads no group.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use milena_mirror_rules::backup::{BackupRequest, Ends, from_result};
use milena_mirror_rules::hold::HOLD_MAX;
use milena_transaction::{Reply, Request};
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::list_transactions_request::ListTransactionsRequest;

use crate::broker::Broker;
use crate::handler::transactions::refusal;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The ends of the topics in `turns`, at a moment at which no transaction is half committed.
pub(super) async fn conduct(
    broker: &Broker,
    brokers: &BTreeSet<i32>,
    turns: Vec<BTreeSet<String>>,
) -> Result<Ends, ErrorCode> {
    // No commit waits while a connection is opened, or for a broker that is down.
    ask_all(broker, brokers, BackupRequest::Ends(BTreeSet::new())).await?;

    let began = broker.runtime.clock.now();
    let id = broker.runtime.entropy.next_u64();
    let held = async {
        ask_all(broker, brokers, BackupRequest::Begin(id)).await?;
        let mut ends = Ends::new();
        for topics in turns.into_iter().filter(|topics| !topics.is_empty()) {
            let answers = ask_all(broker, brokers, BackupRequest::Ends(topics)).await?;
            for (topic, partitions) in answers.into_iter().flatten() {
                ends.entry(topic).or_default().extend(partitions);
            }
        }
        Ok(ends)
    };
    let ends = in_time(broker, held).await;

    // Each broker is released, whatever the others answer.
    let release = BackupRequest::End(id);
    let released = join_all(brokers.iter().map(|node| ask(broker, *node, &release))).await;

    // Reading the clock is an event of a simulated run, so it must not depend on the level of the log.
    let held_for = broker.runtime.clock.now().since(began);
    tracing::debug!("commits were held for {} us", held_for.as_micros());

    let ends = ends?;
    released
        .into_iter()
        .find_map(Result::err)
        .map_or(Ok(ends), Err)
}

pub(super) async fn begin(broker: &Broker, id: u64) -> Result<(), ErrorCode> {
    if !broker.commit_gate.hold(id) {
        return Err(ErrorCode::RequestTimedOut);
    }
    in_time(broker, until_completed(broker)).await
}

pub(super) fn end(broker: &Broker, id: u64) -> Result<(), ErrorCode> {
    if !broker.commit_gate.release(id) {
        return Err(ErrorCode::RequestTimedOut);
    }
    Ok(())
}

/// The ends of the partitions that this broker leads. The backup notices those that are left out.
pub(super) async fn own_ends(
    broker: &Broker,
    topics: &BTreeSet<String>,
) -> Result<Ends, ErrorCode> {
    let snapshot = broker.snapshot().await;
    let mut ends = Ends::new();
    for name in topics {
        let topic = snapshot.topic_named(name)?;
        for (index, registered) in &topic.partitions {
            if registered.leader == Some(broker.config.server.node_id)
                && let Ok((partition, _)) = snapshot.partition_of(topic, index.get())
                && partition
                    .committed_in_epoch(registered.leader_epoch)
                    .is_ok()
                && let Ok(end) = partition.latest().await
            {
                ends.entry(name.clone())
                    .or_default()
                    .insert(index.get(), end.offset().get());
            }
        }
    }
    Ok(ends)
}

async fn ask_all(
    broker: &Broker,
    brokers: &BTreeSet<i32>,
    request: BackupRequest,
) -> Result<Vec<Ends>, ErrorCode> {
    try_join_all(brokers.iter().map(|node| ask(broker, *node, &request))).await
}

/// A single node may have no login at its own listener, so it sends nothing to itself.
async fn ask(broker: &Broker, node: i32, request: &BackupRequest) -> Result<Ends, ErrorCode> {
    let is_own = NodeId(node) == broker.config.server.node_id;
    match request {
        BackupRequest::Begin(id) if is_own => begin(broker, *id).await.map(|()| Ends::new()),
        BackupRequest::End(id) if is_own => end(broker, *id).map(|()| Ends::new()),
        BackupRequest::Ends(topics) if is_own => own_ends(broker, topics).await,
        _ => in_time(broker, send(broker, NodeId(node), request)).await,
    }
}

async fn send(broker: &Broker, node: NodeId, request: &BackupRequest) -> Result<Ends, ErrorCode> {
    let connections = &broker.coordinators.hold_connections;
    let response = connections.call(node, &request.to_request()).await;
    let result = response
        .ok()
        .and_then(|mut response| response.results.pop());
    let result = result.ok_or(ErrorCode::NetworkException)?;
    match ErrorCode::from_wire(result.error_code) {
        Some(ErrorCode::None) => Ok(from_result(&result).unwrap_or_default()),
        code => Err(code.unwrap_or(ErrorCode::UnknownServerError)),
    }
}

pub(super) async fn in_time<T>(
    broker: &Broker,
    work: impl Future<Output = Result<T, ErrorCode>>,
) -> Result<T, ErrorCode> {
    let ended = broker.runtime.timeout(HOLD_MAX, work).await;
    ended.unwrap_or(Err(ErrorCode::RequestTimedOut))
}

async fn until_completed(broker: &Broker) -> Result<(), ErrorCode> {
    // A coordinator that has not started would hide its commits here, or its groups from the backup.
    let snapshot = broker.snapshot().await;
    let coordinators = &broker.coordinators;
    if !coordinators.transactions.follows(&snapshot) || !coordinators.groups.follows(&snapshot) {
        return Err(ErrorCode::CoordinatorLoadInProgress);
    }

    while broker.commit_gate.has_undecided() || lacks_markers(broker).await? {
        broker.runtime.sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Whether a commit is decided, and not complete.
async fn lacks_markers(broker: &Broker) -> Result<bool, ErrorCode> {
    let request = ListTransactionsRequest {
        state_filters: vec!["PrepareCommit".into()],
        ..Default::default()
    };
    let mut answers = Vec::new();
    for coordinator in broker.coordinators.transactions.all().await {
        answers.push(coordinator.call(Request::ListTransactions(request.clone())));
    }

    let mut is_lacking = false;
    for answer in answers {
        match answer.await {
            Ok(Reply::ListTransactions(listed)) if listed.error_code == 0 => {
                is_lacking |= !listed.transaction_states.is_empty();
            }
            other => return Err(refusal(other)),
        }
    }
    Ok(is_lacking)
}
