//! Places the replicas of new partitions like Kafka's `StripedReplicaPlacer`: racks take turns, and
//! each rack uses its unfenced brokers first, so that leaders spread as well. It must never place
//! two replicas of a partition on one broker, and its only randomness is the given seed.

use std::collections::BTreeMap;

use milena_machine::{Choose, SplitMix64};
use milena_probe::always;
use milena_types::{ErrorCode, NodeId};

use crate::api_error::ApiError;
use crate::image::Broker;

/// A broker that can get new replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Usable {
    /// Its node id.
    pub id: NodeId,
    /// Its `broker.rack`.
    pub rack: Option<String>,
    /// Whether it is down, and so is chosen last.
    pub fenced: bool,
}

impl Usable {
    pub(crate) fn of(broker: &Broker) -> Usable {
        Usable {
            id: broker.id,
            rack: broker.rack.clone(),
            fenced: broker.fenced,
        }
    }
}

/// The brokers of one rack that are fenced, or those that are not. They take turns, from an offset
/// that moves with each partition.
#[derive(Default)]
struct Ring {
    brokers: Vec<NodeId>,
    /// How many brokers have had their turn in this round.
    taken: usize,
    /// The broker whose turn is the first in this round.
    offset: usize,
    /// The number of the partition that is being placed.
    round: usize,
}

impl Ring {
    /// The next broker of `round`; `None` after all had their turn.
    fn next(&mut self, round: usize) -> Option<NodeId> {
        if self.brokers.is_empty() {
            return None;
        }

        if self.round != round {
            self.round = round;
            self.taken = 0;
            self.offset = (self.offset + 1) % self.brokers.len();
        }

        if self.taken == self.brokers.len() {
            return None;
        }

        let broker = self.brokers[(self.taken + self.offset) % self.brokers.len()];
        self.taken += 1;
        Some(broker)
    }
}

#[derive(Default)]
struct Rack {
    unfenced: Ring,
    fenced: Ring,
}

impl Rack {
    fn next(&mut self, round: usize) -> Option<NodeId> {
        self.unfenced
            .next(round)
            .or_else(|| self.fenced.next(round))
    }
}

/// The racks, which take turns.
struct Racks {
    random: SplitMix64,
    racks: Vec<Rack>,
    /// The number of unfenced brokers.
    unfenced: usize,
    /// The rack whose turn is the first in this round.
    offset: usize,
    /// The number of placed partitions. Each ring starts again for each partition.
    round: usize,
    /// The round of the last shuffle.
    shuffled_at: usize,
}

impl Racks {
    fn new(brokers: &[Usable], seed: u64) -> Racks {
        let mut random = SplitMix64::new(seed);
        let mut by_rack: BTreeMap<&Option<String>, Rack> = BTreeMap::new();
        for broker in brokers {
            let rack = by_rack.entry(&broker.rack).or_default();
            let ring = if broker.fenced {
                &mut rack.fenced
            } else {
                &mut rack.unfenced
            };
            ring.brokers.push(broker.id);
        }

        let mut racks: Vec<Rack> = by_rack.into_values().collect();
        for rack in &mut racks {
            for ring in [&mut rack.fenced, &mut rack.unfenced] {
                if !ring.brokers.is_empty() {
                    ring.offset = random.index(ring.brokers.len());
                }
            }
        }

        let offset = random.index(racks.len().max(1));
        let unfenced = brokers.iter().filter(|broker| !broker.fenced).count();
        Racks {
            random,
            racks,
            unfenced,
            offset,
            round: 0,
            shuffled_at: 0,
        }
    }

    /// The replicas of the next partition. There must be at least `replicas` brokers, one of them
    /// unfenced.
    fn place(&mut self, replicas: usize) -> Vec<NodeId> {
        if self.round - self.shuffled_at == self.unfenced && self.unfenced > 1 {
            // Every unfenced broker has led once. A shuffle keeps the assignments from repeating.
            self.random.shuffle(&mut self.racks);
            for rack in &mut self.racks {
                self.random.shuffle(&mut rack.fenced.brokers);
                self.random.shuffle(&mut rack.unfenced.brokers);
            }
            self.shuffled_at = self.round;
        }

        self.offset %= self.racks.len();
        let count = self.racks.len();
        let mut turns = (self.offset..count).chain(0..self.offset);
        let (leader_rack, leader) = turns
            .find_map(|rack| {
                let leader = self.racks[rack].unfenced.next(self.round)?;
                Some((rack, leader))
            })
            .expect("some rack has an unfenced broker");

        let mut placed = vec![leader];
        let mut rack = self.offset;
        let mut skip = Some(leader_rack);
        while placed.len() < replicas {
            // The leader's rack has already had its first turn.
            if skip == Some(rack) {
                skip = None;
            } else {
                placed.extend(self.racks[rack].next(self.round));
            }
            rack = (rack + 1) % count;
        }

        self.round += 1;
        self.offset += 1;
        placed
    }
}

/// Why `brokers` cannot hold a partition with so many `replicas`, if they cannot.
pub fn obstacle(brokers: &[Usable], replicas: usize) -> Option<String> {
    if brokers.iter().all(|broker| broker.fenced) {
        return Some("All brokers are currently fenced.".to_owned());
    }

    if replicas > brokers.len() {
        return Some(format!(
            "The target replication factor of {replicas} cannot be reached because only {} \
             broker(s) are registered or some brokers have all their log directories cordoned.",
            brokers.len()
        ));
    }
    None
}

/// The replicas of each of `partitions` new partitions, preferred leader first.
pub fn place(
    brokers: &[Usable],
    partitions: usize,
    replicas: usize,
    seed: u64,
) -> Result<Vec<Vec<NodeId>>, ApiError> {
    always!(replicas > 0, "a partition has at least one replica");
    if let Some(why) = obstacle(brokers, replicas) {
        let message = format!("Unable to replicate the partition {replicas} time(s): {why}");
        return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
    }

    let mut racks = Racks::new(brokers, seed);
    let placed: Vec<Vec<NodeId>> = (0..partitions).map(|_| racks.place(replicas)).collect();
    for replicas in &placed {
        let has_duplicate = replicas
            .iter()
            .enumerate()
            .any(|(i, replica)| replicas[..i].contains(replica));
        always!(
            !has_duplicate,
            "a partition has two replicas on one broker: {replicas:?}"
        );
    }

    Ok(placed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn usable(id: i32, rack: Option<&str>, fenced: bool) -> Usable {
        Usable {
            id: NodeId(id),
            rack: rack.map(str::to_owned),
            fenced,
        }
    }

    #[test]
    fn leaders_spread_over_all_unfenced_brokers() {
        let brokers: Vec<Usable> = (0..4).map(|id| usable(id, None, false)).collect();
        let placed = place(&brokers, 40, 2, 7).unwrap();

        for id in 0..4 {
            let led = placed
                .iter()
                .filter(|replicas| replicas[0] == NodeId(id))
                .count();
            assert_eq!(led, 10, "broker {id}");
        }
    }

    #[test]
    fn replicas_spread_over_racks() {
        let rack = |id: i32| ["a", "b", "c"][id as usize % 3];
        let brokers: Vec<Usable> = (0..6).map(|id| usable(id, Some(rack(id)), false)).collect();
        for replicas in place(&brokers, 30, 3, 1).unwrap() {
            let mut racks: Vec<&str> = replicas.iter().map(|id| rack(id.get())).collect();
            racks.sort_unstable();
            assert_eq!(racks, ["a", "b", "c"], "{replicas:?}");
        }
    }

    #[test]
    fn impossible_placements_get_kafkas_messages() {
        let message = |brokers: &[Usable]| place(brokers, 1, 2, 0).unwrap_err().message;
        assert_eq!(
            message(&[usable(1, None, true), usable(2, None, true)]),
            "Unable to replicate the partition 2 time(s): All brokers are currently fenced."
        );
        assert_eq!(
            message(&[usable(1, None, false)]),
            "Unable to replicate the partition 2 time(s): The target replication factor of 2 \
             cannot be reached because only 1 broker(s) are registered or some brokers have all \
             their log directories cordoned."
        );
    }

    proptest! {
        #[test]
        fn every_partition_gets_different_brokers_and_an_unfenced_leader(
            brokers in prop::collection::vec((0u8..3, any::<bool>()), 1..12),
            partitions in 1usize..30,
            replicas in 1usize..5,
            seed in any::<u64>(),
        ) {
            let rack = |rack: u8| (rack > 0).then(|| rack.to_string());
            let usable: Vec<Usable> = (0..).zip(&brokers)
                .map(|(id, (r, fenced))| Usable { id: NodeId(id), rack: rack(*r), fenced: *fenced })
                .collect();
            match place(&usable, partitions, replicas, seed) {
                Ok(placed) => {
                    prop_assert_eq!(placed.len(), partitions);
                    for assigned in &placed {
                        prop_assert_eq!(assigned.len(), replicas);
                        prop_assert!(!usable[assigned[0].get() as usize].fenced);
                    }
                    prop_assert_eq!(&placed, &place(&usable, partitions, replicas, seed).unwrap());
                }
                Err(_) => {
                    let are_all_fenced = usable.iter().all(|broker| broker.fenced);
                    prop_assert!(replicas > usable.len() || are_all_fenced);
                }
            }
        }
    }
}
