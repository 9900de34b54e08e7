//! The requests with which the brokers of a Milena find a cut that has whole transactions.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use milena_client::Client;
use milena_mirror_requests::incomplete;
use milena_mirror_rules::backup::{BackupRequest, Bookmark, Ends, OffsetChange, from_result};
use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_types::{ErrorCode, NodeId};
use serde::de::DeserializeOwned;

use super::job::TURNS;
use super::layout::{Layout, Offsets};
use crate::error::{Error, Result, refuse, unavailable, unreadable};

/// For each broker of a layout, its bookmarks by partition.
pub(super) type Bookmarks = Vec<BTreeMap<i32, Bookmark>>;

/// The ends of the saved partitions at the cut, and what groups have committed since `bookmarks`.
pub(super) async fn cut(
    client: &Client,
    layout: &Layout,
    bookmarks: Bookmarks,
) -> Result<(Offsets, Vec<OffsetChange>)> {
    let mut turns = Vec::new();
    if bookmarks.iter().any(|of_broker| !of_broker.is_empty()) {
        turns.push(BTreeSet::from([CONSUMER_OFFSETS.to_owned()]));
    }
    turns.extend(TURNS.map(|turn| layout.of_turn(turn)));
    let request = BackupRequest::Cut {
        brokers: layout.brokers.iter().map(|broker| broker.get()).collect(),
        turns,
    };
    let found: Ends = ask(client, layout.brokers[0], request)
        .await?
        .ok_or_else(changing)?;
    let end_of = |topic: &str, index: i32| found.get(topic)?.get(&index).copied();

    let mut ends = Offsets::new();
    for (name, topic) in layout.saved() {
        for led in &topic.partitions {
            let end = end_of(name.as_str(), led.name.partition.get());
            let end =
                end.ok_or_else(|| unreadable(&led.name, "its leader does not know its end"))?;
            ends.insert(led.name.clone(), end);
        }
    }

    let mut questions = Vec::new();
    for (broker, bookmarks) in layout.brokers.iter().zip(bookmarks) {
        let mut stretches = BTreeMap::new();
        for (index, bookmark) in bookmarks {
            let end = end_of(CONSUMER_OFFSETS, index).ok_or_else(changing)?;
            stretches.insert(index, (bookmark, end));
        }
        questions.push(ask::<Vec<OffsetChange>>(
            client,
            *broker,
            BackupRequest::OffsetChanges(stretches),
        ));
    }
    let mut changes = Vec::new();
    for answer in join_all(questions).await {
        changes.extend(answer?.ok_or_else(changing)?);
    }
    Ok((ends, changes))
}

/// The answers of all brokers. `None` if one of them does not know `request`.
pub(super) async fn ask_all<T: DeserializeOwned>(
    client: &Client,
    layout: &Layout,
    request: BackupRequest,
) -> Result<Option<Vec<T>>> {
    let mut questions = Vec::new();
    for broker in &layout.brokers {
        questions.push(ask(client, *broker, request.clone()));
    }
    join_all(questions).await.into_iter().collect()
}

async fn ask<T: DeserializeOwned>(
    client: &Client,
    broker: NodeId,
    request: BackupRequest,
) -> Result<Option<T>> {
    let what = format!("holding commits at broker {broker}");
    let response = client
        .connection(broker)
        .await?
        .call(&request.to_request())
        .await?;
    let result = response.results.first().ok_or_else(|| incomplete(&what))?;
    match ErrorCode::from_wire(result.error_code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(Some(from_result(result).ok_or_else(|| incomplete(&what))?)),
        ErrorCode::InvalidRequest => Ok(None),
        ErrorCode::ClusterAuthorizationFailed => refuse(format!(
            "{what} needs AlterConfigs on the cluster; see --no-hold"
        )),
        code => unavailable(format!(
            "{what}: {}; if that lasts, see --no-hold",
            code.name()
        )),
    }
}

pub(super) fn changing() -> Error {
    Error::Unavailable("the brokers are changing".to_owned())
}
