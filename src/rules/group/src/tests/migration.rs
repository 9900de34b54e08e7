//! Groups with members of the classic and the consumer protocol, and the change of a group between
//! them.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use milena_types::ErrorCode;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_protocol_assignment::{
    ConsumerProtocolAssignment, TopicPartition as Assigned,
};
use milena_wire::messages::consumer_protocol_subscription::{
    ConsumerProtocolSubscription, TopicPartition as Owned,
};
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::join_group_response::JoinGroupResponse;
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use milena_wire::{Str, decode_prefix, encode};
use proptest::prelude::*;

use super::consumer_groups::{full, join, result, world};
use super::{World, caller, member_of};
use crate::{Record, Reply, Request};

/// A cooperative consumer of `orders`.
#[derive(Clone, Default, Debug)]
struct Client {
    id: Str,
    instance: Option<Str>,
    epoch: i32,
    owned: Vec<i32>,
    /// Since the last response that arrived.
    lost_responses: usize,
}

impl Client {
    fn join(&mut self, world: &mut World) -> JoinGroupResponse {
        let owned_partitions = vec![Owned {
            topic: "orders".into(),
            partitions: self.owned.clone(),
        }];
        let subscription = ConsumerProtocolSubscription {
            topics: vec!["orders".into()],
            owned_partitions,
            ..Default::default()
        };

        let metadata = Bytes::from([&[0, 1][..], &encode(&subscription, 1).unwrap()].concat());
        let request = JoinGroupRequest {
            group_id: "g".into(),
            member_id: self.id.clone(),
            group_instance_id: self.instance.clone(),
            session_timeout_ms: 45_000,
            rebalance_timeout_ms: 30_000,
            protocol_type: "consumer".into(),
            protocols: vec![JoinGroupRequestProtocol {
                name: "sticky".into(),
                metadata,
                ..Default::default()
            }],
            ..Default::default()
        };

        world.send(Request::JoinGroup {
            caller: caller("old", 9),
            entropy: [0, world.next_token],
            request,
        });
        if world.replies.is_empty() {
            world.pass(world.settings.initial_rebalance_delay);
        }

        let Some((_, Reply::JoinGroup(joined))) = world.replies.pop() else {
            panic!("the join was not answered")
        };

        self.id = joined.member_id.clone();
        self.epoch = joined.generation_id;
        joined
    }

    /// Returns its assignment. As the leader, it assigns itself `partitions`.
    fn sync(&self, world: &mut World, partitions: &[i32]) -> Result<Vec<i32>, ErrorCode> {
        let assigned_partitions = vec![Assigned {
            topic: "orders".into(),
            partitions: partitions.to_vec(),
        }];

        let own = encode(
            &ConsumerProtocolAssignment {
                assigned_partitions,
                user_data: None,
            },
            1,
        )
        .unwrap();

        let assignment = Bytes::from([&[0, 1][..], &own].concat());
        let request = SyncGroupRequest {
            group_id: "g".into(),
            generation_id: self.epoch,
            member_id: self.id.clone(),
            assignments: vec![SyncGroupRequestAssignment {
                member_id: self.id.clone(),
                assignment,
                ..Default::default()
            }],
            ..Default::default()
        };
        let Reply::SyncGroup(synced) = world.ask(Request::SyncGroup(request)) else {
            panic!("another reply")
        };

        result(synced.error_code)?;
        let assignment: ConsumerProtocolAssignment =
            decode_prefix(&mut synced.assignment.slice(2..), 1).unwrap();
        Ok(assignment
            .assigned_partitions
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .collect())
    }

    fn heartbeat(&self, world: &mut World) -> Result<(), ErrorCode> {
        let request = HeartbeatRequest {
            group_id: "g".into(),
            generation_id: self.epoch,
            member_id: self.id.clone(),
            ..Default::default()
        };
        let Reply::Heartbeat(response) = world.ask(Request::Heartbeat(request)) else {
            panic!("another reply")
        };
        result(response.error_code)
    }

    /// Follows the request of a heartbeat to join again.
    fn rejoin(&mut self, world: &mut World) -> (i32, Vec<i32>) {
        assert_eq!(self.heartbeat(world), Err(ErrorCode::RebalanceInProgress));
        self.join(world);
        self.owned = self.sync(world, &[]).unwrap();
        (self.epoch, self.owned.clone())
    }
}

/// The only member of a classic group.
fn classic_leader(world: &mut World) -> Client {
    let mut old = Client::default();
    old.join(world);
    old.join(world);
    old.owned = old.sync(world, &[0, 1, 2, 3]).unwrap();
    old
}

fn type_and_state(world: &World) -> (&'static str, &'static str) {
    (
        world.groups.groups["g"].type_name(),
        world.groups.groups["g"].state(),
    )
}

#[test]
fn a_group_changes_its_protocol_in_both_directions_while_a_member_keeps_partitions() {
    let world = &mut world();
    let mut old = classic_leader(world);
    assert_eq!(world.step(join("new")), Ok((2, vec![])));
    world.fail_over();
    assert_eq!(old.rejoin(world), (1, vec![0, 1]));
    assert_eq!(world.step(full("new", 2, &[])), Ok((2, vec![])));
    assert_eq!(old.rejoin(world), (2, vec![0, 1]));
    assert_eq!(world.step(full("new", 2, &[])), Ok((2, vec![2, 3])));
    assert_eq!(
        (old.heartbeat(world), type_and_state(world)),
        (Ok(()), ("consumer", "Stable"))
    );

    world.step(full("new", -1, &[])).unwrap();
    assert_eq!(type_and_state(world), ("classic", "PreparingRebalance"));
    assert_eq!(
        world.step(full("new", 2, &[2, 3])),
        Err(ErrorCode::UnknownMemberId)
    );

    // The next coordinator must not forget that two partitions have no owner.
    world.fail_over();
    assert_eq!(old.sync(world, &[]), Ok(vec![0, 1]));
    assert_eq!(old.heartbeat(world), Err(ErrorCode::RebalanceInProgress));
    let joined = old.join(world);
    assert_eq!((&joined.leader, joined.generation_id), (&old.id, 3));
    old.sync(world, &[0, 1, 2, 3]).unwrap();
    assert_eq!(old.heartbeat(world), Ok(()));
}

#[test]
fn a_downgrade_waits_for_a_member_in_an_older_epoch() {
    let world = &mut world();
    let mut old = classic_leader(world);
    world.step(join("new")).unwrap();
    world.step(full("new", -1, &[])).unwrap();
    assert_eq!(type_and_state(world), ("consumer", "Assigning"));

    assert_eq!(old.rejoin(world), (3, vec![0, 1, 2, 3]));
    assert_eq!(type_and_state(world), ("classic", "Stable"));
}

#[test]
fn a_downgrade_does_not_wait_for_a_member_without_partitions() {
    let world = &mut world();
    world.step(join("new")).unwrap();

    let mut old = Client::default();
    old.join(world);
    old.join(world);
    assert_eq!((old.epoch, old.sync(world, &[])), (3, Ok(vec![])));

    // This member raises the epoch of the group, so the classic one is behind.
    world.step(join("other")).unwrap();
    world.step(full("other", -1, &[])).unwrap();
    world.step(full("new", -1, &[])).unwrap();
    assert_eq!(type_and_state(world), ("classic", "PreparingRebalance"));

    assert_eq!(old.heartbeat(world), Err(ErrorCode::IllegalGeneration));
    assert_eq!(old.join(world).leader, old.id);
    assert_eq!(old.sync(world, &[0, 1, 2, 3]), Ok(vec![0, 1, 2, 3]));
}

#[test]
fn the_timeout_of_the_last_new_member_causes_a_downgrade() {
    let world = &mut world();
    let mut old = classic_leader(world);
    world.step(join("new")).unwrap();
    world.pass(Duration::from_secs(20));
    old.rejoin(world);
    old.rejoin(world);

    world.pass(Duration::from_secs(26));
    assert_eq!(old.heartbeat(world), Err(ErrorCode::RebalanceInProgress));
    assert_eq!(type_and_state(world), ("classic", "PreparingRebalance"));
}

/// A classic client and a request to join with the consumer protocol, with the same instance id.
fn static_pair() -> (Client, ConsumerGroupHeartbeatRequest) {
    let old = Client {
        instance: Some("seat".into()),
        ..Client::default()
    };
    let mut new = join("new");
    new.instance_id.clone_from(&old.instance);
    (old, new)
}

#[test]
fn a_static_member_changes_its_protocol_and_keeps_its_partitions() {
    let world = &mut world();
    let (mut old, new) = static_pair();
    old.join(world);
    old.sync(world, &[0, 1]).unwrap();

    // The upgrade also completes the classic assignment.
    assert_eq!(world.step(new), Ok((1, vec![0, 1])));
    assert_eq!(
        world.step(full("new", 1, &[0, 1])),
        Ok((2, vec![0, 1, 2, 3]))
    );

    old.id = Str::new();
    old.join(world);
    assert_eq!(type_and_state(world), ("classic", "Stable"));
    assert_eq!(old.sync(world, &[]), Ok(vec![0, 1, 2, 3]));
    assert_eq!(old.heartbeat(world), Err(ErrorCode::RebalanceInProgress));
}

#[test]
fn a_downgrade_does_not_wait_for_the_successor_of_a_static_member() {
    let world = &mut world();
    let (mut old, new) = static_pair();
    world.step(join("other")).unwrap();
    world.step(new).unwrap();
    world.step(full("other", -1, &[])).unwrap();

    assert_eq!(old.join(world).generation_id, 0);
    assert_eq!(type_and_state(world), ("classic", "PreparingRebalance"));
    assert_eq!(old.join(world).leader, old.id);
}

#[test]
fn without_migration_a_classic_client_does_not_replace_a_static_member() {
    let world = &mut world();
    world.change_cluster(|cluster| {
        cluster.config.consumer.allows_upgrade = false;
        cluster.config.consumer.allows_downgrade = false;
    });
    let (mut old, new) = static_pair();
    world.step(new).unwrap();

    assert_eq!(
        result(old.join(world).error_code),
        Err(ErrorCode::InconsistentGroupProtocol)
    );
    assert_eq!(world.step(full("new", 2, &[])), Ok((2, vec![0, 1, 2, 3])));
}

#[test]
fn a_group_exists_from_its_first_request_on() {
    let world = &mut world();
    let mut old = Client::default();
    old.join(world);
    world.fail_over();
    assert_eq!(type_and_state(world), ("classic", "Empty"));
}

#[test]
fn an_upgrade_waits_for_a_cooperative_revocation() {
    let world = &mut world();
    let mut old = classic_leader(world);
    old.join(world);
    let kept = old.sync(world, &[0, 1]).unwrap();
    assert_eq!(world.step(join("new")), Ok((3, vec![])));
    old.owned = kept;
    old.rejoin(world);
    assert_eq!(world.step(full("new", 3, &[])), Ok((3, vec![2, 3])));
}

#[test]
fn a_classic_member_needs_an_id_follows_and_has_its_epoch_as_generation() {
    let world = &mut world();
    world.step(join("new")).unwrap();
    let mut old = Client::default();
    assert_eq!(
        result(old.join(world).error_code),
        Err(ErrorCode::MemberIdRequired)
    );

    let joined = old.join(world);
    assert_eq!(
        (joined.generation_id, &*joined.leader, joined.members.len()),
        (3, "", 0)
    );
    let member = world.consumer_group().members.remove(1);
    assert_eq!((member.member_epoch, member.member_type), (3, 0));

    assert_eq!(
        Client {
            epoch: 2,
            ..old.clone()
        }
        .heartbeat(world),
        Err(ErrorCode::IllegalGeneration)
    );

    world.pass(Duration::from_secs(31));
    assert_eq!(
        old.heartbeat(world),
        Err(ErrorCode::UnknownMemberId),
        "it did not sync in time"
    );
}

#[test]
fn a_refused_upgrade_names_its_reason_and_changes_nothing() {
    for (protocol_type, is_allowed, reason) in [
        ("consumer", false, "disabled"),
        ("connect", true, "does not use"),
        ("consumer", true, "malformed"),
    ] {
        let world = &mut world();
        world.change_cluster(|cluster| cluster.config.consumer.allows_upgrade = is_allowed);
        member_of(world, "g", protocol_type);
        let response = world.response(join("new"));
        assert_eq!(result(response.error_code), Err(ErrorCode::GroupIdNotFound));
        assert!(response.error_message.unwrap().contains(reason), "{reason}");
        assert_eq!(
            (type_and_state(world), world.log.len()),
            (("classic", "Stable"), 2)
        );
    }
}

/// Keeps the last record of each key.
fn compact(log: &mut Vec<Record>) {
    let mut keys = BTreeSet::new();
    log.reverse();
    log.retain(|record| matches!(record, Record::Plain(of) if keys.insert(of.encode(record.value_version()).unwrap().key)));
    log.reverse();
}

/// One exchange of a member. `false`: it revokes nothing yet.
fn poll(world: &mut World, client: &mut Client, revokes: bool) {
    let assigned = if client.id.starts_with("new") {
        let answer = world.step(full(&client.id, client.epoch, &client.owned));
        let lost_responses = std::mem::take(&mut client.lost_responses);
        if answer == Err(ErrorCode::FencedMemberEpoch) && lost_responses >= 2 {
            client.epoch = 0;
            client.owned.clear();
            return;
        }
        let (epoch, assigned) = answer.unwrap();
        client.epoch = epoch;
        assigned
    } else {
        if client.heartbeat(world).is_err() {
            assert_eq!(client.join(world).error_code, 0);
        }
        client.sync(world, &[]).unwrap()
    };
    if revokes
        || client
            .owned
            .iter()
            .all(|partition| assigned.contains(partition))
    {
        client.owned = assigned;
    }
}

proptest! {
    #[test]
    fn mixed_groups_converge_and_never_share_a_partition(steps in prop::collection::vec((0..5usize, 0..9), 0..80)) {
        let world = &mut world();
        let mut clients = ["new0", "new1", "new2", "old0", "old1"].map(|id| Client { id: id.into(), ..Client::default() });
        poll(world, &mut clients[0], true);
        for (index, action) in steps {
            let client = &mut clients[index];
            match action {
                0 | 1 => {
                    poll(world, &mut client.clone(), true);
                    client.lost_responses += 1;
                }
                2 if index > 0 => {
                    let _ = world.step(full(&client.id, -1, &[]));
                    client.epoch = 0;
                    client.owned = vec![];
                }
                3 => {
                    let before = world.consumer_group();
                    compact(&mut world.log);
                    world.fail_over();
                    prop_assert_eq!(world.consumer_group(), before);
                }
                4 => world.change_cluster(|cluster| {
                    cluster.topics.get_mut("orders").unwrap().1 += 1;
                }),
                _ => poll(world, client, action > 5),
            }
            let mut seen = BTreeSet::new();
            let mut owned = clients.iter().flat_map(|client| &client.owned);
            prop_assert!(owned.all(|partition| seen.insert(partition)), "{clients:?}");
        }
        world.pass(Duration::from_secs(1));
        (0..25).for_each(|decision| poll(world, &mut clients[decision % 5], true));
        prop_assert_eq!(type_and_state(world), ("consumer", "Stable"));
        let owned: BTreeSet<i32> = clients.into_iter().flat_map(|client| client.owned).collect();
        prop_assert!(owned.into_iter().eq(0..world.cluster.topics["orders"].1));
    }
}
