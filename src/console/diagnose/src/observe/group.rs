//! The facts about a group.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::{
    Client, ClientError, GroupDescription, GroupFilter, GroupLag, GroupState, GroupType, Lag,
    OffsetSpec, PartitionLag,
};
use milena_history::{Event, EventKind, Subject};
use milena_types::{ErrorCode, Isolation, Offset, Timestamp, TopicPartition};

use super::observer::{Observer, topics_of};
use super::transaction;
use crate::rules::group::{Behind, GroupFacts, StreamsTopics};
use crate::rules::transaction::Blockers;
use crate::text::{list, quoted};
use crate::viewer::Right;

/// The search for the time of a record ends at this precision, in milliseconds.
const PRECISION_MS: i64 = 1_000;
/// How long the progress of a group is watched. By default, consumers commit every 5 seconds.
const WATCH_TIME: Duration = Duration::from_secs(6);
/// The most groups that [`all`] looks at closely.
const GROUPS_MAX: usize = 100;

/// The partitions of a group that may have a problem.
#[derive(Default)]
struct Positions {
    behind: BTreeMap<TopicPartition, Behind>,
    out_of_range: Vec<TopicPartition>,
    leaderless: Vec<TopicPartition>,
}

/// The facts about a group, and the transactions at which it has stopped.
pub(crate) async fn facts(
    observer: &Observer,
    id: &str,
    older_than: Duration,
) -> Result<(GroupFacts, Blockers), ClientError> {
    let found = lag_of(&observer.client, id).await?;
    Ok(look_closely(observer, id, found, older_than).await)
}

/// The facts about the groups that the user may describe.
pub(crate) async fn all(observer: &Observer, older_than: Duration) -> Vec<GroupFacts> {
    let client = &observer.client;
    let listing = Box::pin(async {
        let listed = client.list_groups(&GroupFilter::default()).await?;
        let mut ids = BTreeSet::from_iter(listed.into_iter().map(|group| group.id));
        // It has no consumers: its offsets only say which letters were sent back.
        ids.remove(milena_admin::dead_letters::GROUP);
        let ids = Vec::from_iter(observer.allowed(Right::DescribeGroup, ids).await);
        client.group_lag(&ids, Isolation::ReadUncommitted).await
    });

    let mut groups = Vec::new();
    let mut failures = Vec::new();
    for (id, found) in observer
        .attempt("groups", listing)
        .await
        .unwrap_or_default()
    {
        match found {
            Ok(found) if is_at_rest(&found) => {}
            Ok(found) => groups.push((id, found)),
            Err(error) => failures.push(format!("{} ({error})", quoted(&id))),
        }
    }
    if !failures.is_empty() {
        observer.note_unknown(format!("the groups {}", list(failures)));
    }

    if groups.len() > GROUPS_MAX {
        // Abandoned groups have the largest lags, and must not crowd out those that run.
        groups.sort_by_cached_key(|(_, found)| {
            (found.group.members.is_empty(), Reverse(backlog(found)))
        });
        groups.truncate(GROUPS_MAX);
        observer.note_unknown(format!(
            "groups after the first {GROUPS_MAX}; those with members and large lags come first"
        ));
    }

    let mut looks = Vec::new();
    for (id, found) in groups {
        looks.push(async move {
            let (facts, _blockers) = look_closely(observer, &id, found, older_than).await;
            facts
        });
    }
    join_all(looks).await
}

/// Whether a group can have no finding. A share group may have caught up after a loss.
fn is_at_rest(found: &GroupLag) -> bool {
    let group = &found.group;
    group.members.is_empty() && backlog(found) == 0 && group.group_type != GroupType::Share
}

/// The lag of a group. A partition whose lag is not a number counts as one record.
fn backlog(group: &GroupLag) -> u64 {
    let lags = group
        .partitions
        .values()
        .map(|state| state.records().unwrap_or(1));
    lags.fold(0, u64::saturating_add)
}

async fn lag_of(client: &Client, id: &str) -> Result<GroupLag, ClientError> {
    let ids = [id.to_owned()];
    let mut lags = client.group_lag(&ids, Isolation::ReadUncommitted).await?;
    let unanswered = || Err(ClientError::Incomplete("describing the group".to_owned()));
    lags.remove(id).unwrap_or_else(unanswered)
}

async fn look_closely(
    observer: &Observer,
    id: &str,
    GroupLag {
        group,
        mut partitions,
    }: GroupLag,
    older_than: Duration,
) -> (GroupFacts, Blockers) {
    let mut lags = partitions.values().map(|state| &state.lag);
    let is_new = group.protocol_type == "consumer" && lags.all(|lag| matches!(lag, Lag::NoCommit));

    let topics = topics_of(partitions.keys());
    let visible = observer.allowed(Right::DescribeTopic, topics).await;
    partitions.retain(|partition, _| visible.contains(partition.topic.as_str()));

    let lags = partitions.values().filter_map(PartitionLag::records);
    let lag = lags.fold(0, u64::saturating_add);
    let Positions {
        mut behind,
        out_of_range,
        leaderless,
    } = positions(observer, id, partitions);

    // Where the group has read all that is stable, an open transaction is to blame, and no member.
    let lagging: BTreeSet<TopicPartition> = behind.keys().cloned().collect();
    let mut blocked = BTreeSet::new();
    for (partition, stable) in transaction::held_back(observer, &lagging).await {
        if behind
            .get(&partition)
            .is_some_and(|behind| behind.committed == stable)
        {
            behind.remove(&partition);
            blocked.insert(partition);
        }
    }
    let blockers = transaction::blockers(observer, &blocked, older_than).await;

    let mut late = late(observer, group.group_type, &behind, older_than).await;
    if !late.is_empty() && !group.members.is_empty() {
        keep_slow(observer, id, &mut late, older_than).await;
    }

    let mut late_since = None;
    if let Some((worst, behind)) = late.iter().max_by_key(|(_, behind)| behind.lag) {
        let search = time_of(&observer.client, worst, behind.committed, observer.now());
        late_since = observer
            .attempt("the age of the lag", Box::pin(search))
            .await;
    }

    let mut topics = None;
    if group.state == GroupState::NotReady {
        topics = visible_streams_topics(observer, id).await;
    }

    let facts = GroupFacts {
        id: id.to_owned(),
        history: history(observer, id, &group).await,
        group,
        lag,
        is_new,
        late,
        late_since,
        out_of_range,
        leaderless,
        topics,
    };
    (facts, blockers)
}

/// Sorts the partitions of a group, and notes those whose lag is not known.
fn positions(
    observer: &Observer,
    id: &str,
    partitions: BTreeMap<TopicPartition, PartitionLag>,
) -> Positions {
    let mut positions = Positions::default();
    let mut uncommitted = Vec::new();
    let mut first_error = None;
    for (partition, state) in partitions {
        match (state.lag, state.committed, state.log_end) {
            (Lag::Records(lag @ 1..), Some(committed), Some(end)) => {
                let behind = Behind {
                    committed: committed.offset,
                    end,
                    lag,
                };
                positions.behind.insert(partition, behind);
            }
            (Lag::Records(_), ..) => {}
            (Lag::OutOfRange, ..) => positions.out_of_range.push(partition),
            (Lag::NoCommit, _, Some(end)) if Some(end) == state.log_start => {}
            (Lag::NoCommit, ..) => uncommitted.push(partition),
            (Lag::Unknown(error), ..) if error.code() == Some(ErrorCode::LeaderNotAvailable) => {
                positions.leaderless.push(partition);
            }
            (Lag::Unknown(error), ..) => first_error = first_error.or(Some(error)),
        }
    }

    if !uncommitted.is_empty() {
        let partitions = list(uncommitted);
        observer.note_unknown(format!(
            "the lag in {partitions}: no offset of the group {} was found",
            quoted(id)
        ));
    }
    if let Some(error) = first_error {
        observer.note_unknown(format!("the lag in some partitions: {error}"));
    }
    positions
}

async fn history(observer: &Observer, id: &str, group: &GroupDescription) -> Vec<Event> {
    let subject = Subject::Group(id.to_owned());
    if group.group_type != GroupType::Share {
        return observer.broker_history(group.coordinator, subject).await;
    }

    // Share coordinators record the losses of logs, and any broker can be one.
    observer
        .history_of_all_brokers(group.coordinator, subject, EventKind::UncleanElection)
        .await
}

/// As in Kafka, a topology is shown only to a user who may describe all its topics.
async fn visible_streams_topics(observer: &Observer, id: &str) -> Option<StreamsTopics> {
    const WHAT: &str = "the topology";

    let ids = [id.to_owned()];
    let call = Box::pin(streams_topics(&observer.client, &ids));
    let topics = observer.attempt(WHAT, call).await?;

    let mut names = BTreeSet::new();
    for subtopology in topics.topology.values() {
        names.extend(subtopology.sources.iter().cloned());
        names.extend(subtopology.repartition_sources.keys().cloned());
        names.extend(subtopology.changelogs.keys().cloned());
    }
    let is_visible = observer.may_see(WHAT, Right::DescribeTopic, names).await;
    is_visible.then_some(topics)
}

async fn streams_topics(client: &Client, ids: &[String; 1]) -> Result<StreamsTopics, ClientError> {
    let described = client.describe_streams_groups(ids).await?;
    let unanswered = || Err(ClientError::Incomplete("describing the group".to_owned()));
    let group = described.into_values().next().unwrap_or_else(unanswered)?;

    let mut sizes = BTreeMap::new();
    for (name, topic) in client.list_topics().await?.topics {
        sizes.insert(name.to_string(), topic.partitions.len());
    }
    Ok(StreamsTopics {
        topology: group.topology,
        sizes,
    })
}

/// The partitions of `behind` that have unread records older than `older_than`.
async fn late(
    observer: &Observer,
    group_type: GroupType,
    behind: &BTreeMap<TopicPartition, Behind>,
    older_than: Duration,
) -> BTreeMap<TopicPartition, Behind> {
    let age_ms = i64::try_from(older_than.as_millis()).unwrap_or(i64::MAX);
    let cutoff = OffsetSpec::At(Timestamp(
        observer.now().get().saturating_sub(age_ms).max(0),
    ));
    let partitions: BTreeSet<TopicPartition> = behind.keys().cloned().collect();
    let young =
        transaction::offsets(observer, &partitions, cutoff, Isolation::ReadUncommitted).await;

    // One offset may be the marker of a transaction, which some consumers never commit. In a share
    // group the broker moves past markers.
    let tolerated = if group_type == GroupType::Share { 0 } else { 1 };

    let mut late = BTreeMap::new();
    for (partition, first_young) in young {
        let Some(&position) = behind.get(&partition) else {
            continue;
        };
        let old_until = if first_young < Offset::ZERO {
            position.end
        } else {
            first_young
        };

        if old_until > position.committed.plus(tolerated) {
            late.insert(partition, position);
        }
    }
    late
}

/// Watches the group, and removes the partitions from `late` in which it keeps up. Producers choose
/// timestamps, so a record with an old one may have arrived a moment ago.
async fn keep_slow(
    observer: &Observer,
    id: &str,
    late: &mut BTreeMap<TopicPartition, Behind>,
    older_than: Duration,
) {
    let watched = WATCH_TIME.min(older_than);
    observer.client.runtime().sleep(watched).await;

    let call = Box::pin(lag_of(&observer.client, id));
    let Some(later) = observer.attempt("the progress of a group", call).await else {
        return;
    };
    for (partition, state) in later.partitions {
        if let Some(behind) = late.get(&partition)
            && let Some(committed) = state.committed
            && behind.time_to_catch_up(committed.offset, watched) <= older_than
        {
            late.remove(&partition);
        }
    }
}

/// The time of the record at `offset`. Reading it would need the permission Read, so this bisects
/// with ListOffsets, for which Describe is enough.
async fn time_of(
    client: &Client,
    partition: &TopicPartition,
    offset: Offset,
    now: Timestamp,
) -> Result<Timestamp, ClientError> {
    let mut earliest = 0;
    let mut latest = now.get();
    while latest - earliest > PRECISION_MS {
        let middle = earliest.midpoint(latest);
        let spec = OffsetSpec::At(Timestamp(middle));
        let found = client
            .list_offsets(
                &partition.topic,
                partition.partition,
                spec,
                Isolation::ReadUncommitted,
            )
            .await?;

        if (Offset::ZERO..=offset).contains(&found.offset) {
            earliest = middle;
        } else {
            latest = middle;
        }
    }
    Ok(Timestamp(earliest))
}
