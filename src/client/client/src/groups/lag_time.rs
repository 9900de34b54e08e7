//! How old the records are that groups read next. Only Milena's brokers tell that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use milena_types::{NodeId, Offset, TopicPartition};
use milena_wire::Str;
use milena_wire::record_times::{self, Position};

use crate::{Client, PartitionLag};

/// The maximum number of positions in a request.
const POSITIONS_PER_REQUEST: usize = 2_000;

/// A partition, and the offset at which a group goes on there.
type Place = (TopicPartition, Offset);

/// The result of [`Client::lag_times`].
#[derive(Clone, Default, Debug)]
pub struct LagTimes(BTreeMap<Place, Duration>);

impl LagTimes {
    /// The age of the oldest unread record, by its timestamp. It is zero if there is no such record.
    /// `None` if the group has no offset in `partition`, or if the leader did not tell.
    pub fn of(&self, partition: &TopicPartition, lag: &PartitionLag) -> Option<Duration> {
        if lag.records()? == 0 {
            return Some(Duration::ZERO);
        }
        let place = (partition.clone(), lag.committed.as_ref()?.offset);
        self.0.get(&place).copied()
    }
}

impl Client {
    /// Looks up how far in time groups are behind, for `lags` from [`group_lag`](Client::group_lag).
    /// It needs only the permission Describe on the topics.
    pub async fn lag_times(&self, lags: &[(&TopicPartition, &PartitionLag)]) -> LagTimes {
        let mut places = BTreeSet::new();
        for &(partition, lag) in lags {
            if let (Some(1..), Some(committed)) = (lag.records(), &lag.committed) {
                places.insert((partition.clone(), committed.offset));
            }
        }

        let partitions = Vec::from_iter(places.iter().map(|(partition, _)| partition.clone()));
        let (leaders, _) = self.known_leaders(&partitions).await;
        let mut by_leader = BTreeMap::<NodeId, Vec<Place>>::new();
        for place in places {
            if let Some(leader) = leaders.get(&place.0) {
                by_leader.entry(leader.node).or_default().push(place);
            }
        }

        let mut questions = Vec::new();
        for (leader, places) in by_leader {
            questions.push(self.ages_at(leader, places));
        }
        LagTimes(join_all(questions).await.into_iter().flatten().collect())
    }

    /// A leader reads only for a short time, so it is asked for the rest as long as it makes progress.
    async fn ages_at(&self, leader: NodeId, mut places: Vec<Place>) -> Vec<(Place, Duration)> {
        let mut ages = Vec::new();
        while !places.is_empty() {
            let count = places.len().min(POSITIONS_PER_REQUEST);
            let asked = places.split_off(places.len() - count);
            let positions = Vec::from_iter(asked.iter().map(|(partition, offset)| Position {
                topic: Str::from(&partition.topic),
                partition: partition.partition,
                offset: *offset,
            }));

            let Ok(connection) = self.connection(leader).await else {
                break;
            };
            let response = connection.call(&record_times::request(&positions)).await;
            let Some(records) = response.ok().as_ref().and_then(record_times::records) else {
                break;
            };

            let now = self.runtime.clock.wall();
            let mut unknown = Vec::new();
            for (place, record) in asked.into_iter().zip(records) {
                match record.age_ms(now) {
                    Some(age_ms) => ages.push((place, Duration::from_millis(age_ms))),
                    None => unknown.push(place),
                }
            }
            if unknown.len() < count {
                places.append(&mut unknown);
            }
        }
        ages
    }
}
