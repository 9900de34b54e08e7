//! Brokers start, stop, crash and restart. The expected records are those of Apache Kafka 4.3.1 in
//! the same cases.

use milena_types::LeaderEpoch;
use milena_wire::messages::assign_replicas_to_dirs_request::{
    AssignReplicasToDirsRequest, DirectoryData, PartitionData, TopicData,
};

use super::*;
use crate::directory;

/// The changes of partitions and brokers in `records`, as text.
pub(super) fn changes(records: &[MetadataRecord]) -> Vec<String> {
    let line = |record: &MetadataRecord| match record {
        MetadataRecord::PartitionChange(change) => {
            let mut words = Vec::new();
            words.extend(change.isr.as_ref().map(|isr| format!("isr {isr:?}")));
            words.extend((change.leader != -2).then(|| format!("leader {}", change.leader)));
            words.extend(
                (change.leader_recovery_state != -1)
                    .then(|| format!("recovery {}", change.leader_recovery_state)),
            );
            words.extend(
                change
                    .eligible_leader_replicas
                    .as_ref()
                    .map(|elr| format!("elr {elr:?}")),
            );
            words.extend(
                change
                    .last_known_elr
                    .as_ref()
                    .map(|last| format!("last {last:?}")),
            );
            Some(words.join(" "))
        }
        MetadataRecord::BrokerRegistrationChange(change) => Some(format!(
            "fenced {} shutdown {}",
            change.fenced, change.in_controlled_shutdown
        )),
        MetadataRecord::RegisterBroker(broker) => Some(format!("register {}", broker.broker_epoch)),
        _ => None,
    };
    records.iter().filter_map(line).collect()
}

#[test]
fn a_broker_is_fenced_until_it_has_read_its_registration() {
    let mut world = World::new();
    let request = world.registration(1, -1);
    let next = world.controller.image().next_offset();
    let response = world.register(request.clone());
    assert_eq!(
        (response.error_code, response.broker_epoch),
        (0, next.0),
        "the epoch is the record's offset"
    );

    let broker = world
        .controller
        .image()
        .broker(NodeId(1))
        .expect("registered")
        .clone();
    assert!(broker.fenced && !broker.is_active());
    assert_eq!(
        broker.endpoint("PLAINTEXT").map(|endpoint| endpoint.port),
        Some(9092)
    );

    let behind = BrokerHeartbeatRequest {
        current_metadata_offset: next.0 - 1,
        ..world.heartbeat(1)
    };
    let reply = world.beat(behind);
    assert!(!reply.is_caught_up && reply.is_fenced);

    // a repeated registration changes nothing else
    world.take_fresh();
    assert_eq!(world.register(request).broker_epoch, next.0);
    assert_eq!(
        changes(&world.take_fresh()),
        [format!("register {}", next.0)]
    );

    let beat = world.heartbeat(1);
    assert!(!world.beat(beat).is_fenced);
    assert_eq!(changes(&world.take_fresh()), ["fenced -1 shutdown 0"]);
}

#[test]
fn invalid_registrations_get_kafkas_errors() {
    let mut world = World::new();
    world.start(1);
    let second = world.registration(1, -1);
    assert_eq!(
        world.register(second).error_code,
        code(ErrorCode::DuplicateBrokerRegistration)
    );
    let good = world.registration(2, -1);

    let rejected = |error: ErrorCode, request: BrokerRegistrationRequest, world: &mut World| {
        let response = world.register(request);
        assert_eq!(
            (response.error_code, response.broker_epoch),
            (code(error), -1)
        );
    };

    let foreign = BrokerRegistrationRequest {
        cluster_id: Str::from("foreign"),
        ..good.clone()
    };
    rejected(ErrorCode::InconsistentClusterId, foreign, &mut world);

    for log_dirs in [
        vec![],
        vec![Uuid::ONE],
        vec![directory_of(2); 2],
        vec![directory_of(1)],
    ] {
        let request = BrokerRegistrationRequest {
            log_dirs,
            ..good.clone()
        };
        rejected(ErrorCode::InvalidRegistration, request, &mut world);
    }

    let zk = BrokerRegistrationRequest {
        is_migrating_zk_broker: true,
        ..good.clone()
    };
    rejected(ErrorCode::BrokerIdNotRegistered, zk, &mut world);

    let featureless = BrokerRegistrationRequest {
        features: Vec::new(),
        ..good.clone()
    };
    rejected(ErrorCode::InvalidRegistration, featureless, &mut world);

    let mut old = good.clone();
    old.features[0].max_supported_version = 30;
    rejected(ErrorCode::UnsupportedVersion, old, &mut world);
    let mut partial = good.clone();
    partial
        .features
        .retain(|feature| feature.name != "group.version");
    rejected(ErrorCode::UnsupportedVersion, partial, &mut world);

    let negative = BrokerRegistrationRequest {
        broker_id: -1,
        ..good.clone()
    };
    rejected(ErrorCode::InvalidRequest, negative, &mut world);
    assert_eq!(world.register(good).error_code, 0);
}

#[test]
fn a_heartbeat_with_another_epoch_is_stale() {
    let mut world = World::new();
    let epoch = world.start(1);
    for (broker_id, broker_epoch) in [(1, epoch - 1), (1, epoch + 1), (2, 0)] {
        let request = BrokerHeartbeatRequest {
            broker_id,
            broker_epoch,
            ..Default::default()
        };
        assert_eq!(
            world.beat(request).error_code,
            code(ErrorCode::StaleBrokerEpoch)
        );
    }
}

#[test]
fn a_crash_of_the_only_replica_is_logged_as_in_kafka() {
    let mut world = World::new();
    world.start(1);
    world.create(vec![topic("t", 1, 1)]);
    world.take_fresh();
    world.pass(SESSION);
    assert!(
        world.take_fresh().is_empty(),
        "the session is valid up to the timeout"
    );
    world.pass(Duration::from_millis(1));
    assert_eq!(
        changes(&world.take_fresh()),
        ["isr [] leader -1 elr [1] last [1]", "fenced 1 shutdown 0"]
    );

    let request = world.registration(1, -1);
    let epoch = world.register(request).broker_epoch;
    assert_eq!(
        changes(&world.take_fresh()),
        ["elr []".to_owned(), format!("register {epoch}")]
    );
    let beat = world.heartbeat(1);
    world.beat(beat);

    assert_eq!(
        changes(&world.take_fresh()),
        [
            "fenced -1 shutdown 0",
            "isr [1] leader 1 recovery 1 last []"
        ]
    );

    let partition = world.partition("t", 0);
    assert!(is_recovering(partition));

    assert_eq!(
        (
            partition.leader_epoch.get(),
            partition.partition_epoch.get()
        ),
        (2, 3)
    );
}

#[test]
fn an_orderly_restart_of_the_only_replica_is_logged_as_in_kafka() {
    let mut world = World::new();
    let epoch = world.start(1);
    world.create(vec![topic("t", 1, 1)]);
    world.take_fresh();

    let shutdown = BrokerHeartbeatRequest {
        want_shut_down: true,
        ..world.heartbeat(1)
    };
    let reply = world.beat(shutdown);
    assert!(!reply.should_shut_down && !reply.is_fenced);
    assert_eq!(
        changes(&world.take_fresh()),
        ["fenced 0 shutdown 1", "isr [] leader -1 elr [1] last [1]"]
    );

    let shutdown = BrokerHeartbeatRequest {
        want_shut_down: true,
        ..world.heartbeat(1)
    };
    assert!(world.beat(shutdown).should_shut_down);
    assert_eq!(changes(&world.take_fresh()), ["fenced 1 shutdown 0"]);

    // the previous epoch proves the orderly shutdown: the replica stays eligible, and the session
    // need not expire
    let request = world.registration(1, epoch);
    let next = world.register(request).broker_epoch;
    assert_eq!(changes(&world.take_fresh()), [format!("register {next}")]);
    let beat = world.heartbeat(1);
    world.beat(beat);
    assert_eq!(
        changes(&world.take_fresh()),
        ["fenced -1 shutdown 0", "isr [1] leader 1 elr [] last []"]
    );
    assert!(!is_recovering(world.partition("t", 0)));
}

#[test]
fn a_shutdown_waits_until_other_brokers_know_the_new_leader() {
    let mut world = World::new();
    world.start(1);
    world.start(2);
    world.create(vec![assigned("t", &[(0, &[1, 2])])]);

    let shutdown = BrokerHeartbeatRequest {
        want_shut_down: true,
        ..world.heartbeat(1)
    };
    assert!(!world.beat(shutdown.clone()).should_shut_down);
    assert_eq!(world.partition("t", 0).leader, Some(NodeId(2)));

    let reply = world.beat(shutdown.clone());
    assert!(
        !reply.should_shut_down,
        "broker 2 has not read that it leads"
    );
    assert!(!world.controller.image().is_active(NodeId(1)));

    let beat = world.heartbeat(2);
    world.beat(beat);
    assert!(world.beat(shutdown).should_shut_down);
}

#[test]
fn a_broker_that_has_led_nothing_registers_again_at_once_after_its_shutdown() {
    let mut world = World::new();
    world.start(1);
    let shutdown = BrokerHeartbeatRequest {
        want_shut_down: true,
        ..world.heartbeat(1)
    };
    assert!(world.beat(shutdown.clone()).should_shut_down);

    let registration = world.registration(1, shutdown.broker_epoch);
    assert_eq!(world.register(registration).error_code, 0);
}

#[test]
fn a_late_heartbeat_does_not_unfence_a_broker_that_has_shut_down() {
    let mut world = World::new();
    world.start(1);
    world.create(vec![assigned("t", &[(0, &[1])])]);
    let late = world.heartbeat(1);

    for _ in 0..2 {
        world.beat(BrokerHeartbeatRequest {
            want_shut_down: true,
            ..world.heartbeat(1)
        });
    }

    assert!(world.beat(late).is_fenced);
    assert_eq!(world.partition("t", 0).leader, None);
}

#[test]
fn a_new_incarnation_never_leads_in_an_epoch_of_the_old_one() {
    let mut world = World::new();
    world.start(1);
    world.start(2);
    world.create(vec![assigned("t", &[(0, &[1, 2]), (1, &[1, 2])])]);
    let before = world.partition("t", 0).leader_epoch;
    world.take_fresh();

    // broker 1 sends no heartbeats for a session timeout
    world.pass(SESSION);
    let alive = world.heartbeat(2);
    world.beat(alive);
    world.pass(Duration::from_millis(1));

    assert_eq!(
        changes(&world.take_fresh()),
        [
            "isr [2] leader 2",
            "isr [2] leader 2",
            "fenced 1 shutdown 0"
        ],
        "one in-sync replica is enough, so the other is not eligible"
    );

    let request = world.registration(1, -1);
    world.register(request);
    let beat = world.heartbeat(1);
    world.beat(beat);

    let partition = world.partition("t", 0);
    assert_eq!(partition.leader, Some(NodeId(2)));
    assert!(partition.leader_epoch > before);
    assert_eq!(
        partition.isr,
        [NodeId(2)],
        "only the leader can add a replica to the ISR"
    );
}

#[test]
fn replicas_that_leave_a_small_isr_stay_eligible_unless_they_crashed() {
    let mut world = World::new();
    for broker in 1..=3 {
        world.start(broker);
    }

    let minimum = [("min.insync.replicas", Some("2"))];
    world.create(vec![with_config(
        assigned("t", &[(0, &[1, 2, 3])]),
        &minimum,
    )]);
    world.take_fresh();

    let fence = BrokerHeartbeatRequest {
        want_fence: true,
        ..world.heartbeat(3)
    };
    world.beat(fence);

    let fence = BrokerHeartbeatRequest {
        want_fence: true,
        ..world.heartbeat(2)
    };
    world.beat(fence);

    assert_eq!(
        changes(&world.take_fresh()),
        [
            "isr [1, 2]",
            "fenced 1 shutdown 0",
            "isr [1] elr [2]",
            "fenced 1 shutdown 0"
        ]
    );

    // the last in-sync replica leaves; the next leader must be an eligible replica
    let fence = BrokerHeartbeatRequest {
        want_fence: true,
        ..world.heartbeat(1)
    };
    world.beat(fence);

    assert_eq!(
        changes(&world.take_fresh()),
        [
            "isr [] leader -1 elr [1, 2] last [1]",
            "fenced 1 shutdown 0"
        ]
    );

    world.pass(SESSION + Duration::from_millis(1));
    let crashed = world.registration(2, -1);
    world.register(crashed);
    assert_eq!(world.partition("t", 0).elr, [NodeId(1)]);

    let beat = world.heartbeat(2);
    world.beat(beat);
    assert_eq!(
        world.partition("t", 0).leader,
        None,
        "broker 2 lost its unsynced records"
    );

    let back = world.heartbeat(1);
    world.beat(back);
    let partition = world.partition("t", 0);
    assert_eq!(
        (partition.leader, is_recovering(partition)),
        (Some(NodeId(1)), false)
    );
}

/// The ELR of a partition on brokers 1 to 3 with `min.insync.replicas` 2 after all lost power and
/// registered again. `first` and `again` modify the registrations before and after that.
fn eligible_after_a_power_loss(
    first: impl Fn(BrokerRegistrationRequest) -> BrokerRegistrationRequest,
    again: impl Fn(BrokerRegistrationRequest) -> BrokerRegistrationRequest,
    flush_messages: Option<&str>,
) -> Vec<NodeId> {
    let mut world = World::new();
    for broker in 1..=3 {
        let request = first(world.registration(broker, -1));
        assert_eq!(world.register(request).error_code, 0);
        let beat = world.heartbeat(broker);
        world.beat(beat);
    }

    let mut configs = vec![("min.insync.replicas", Some("2"))];
    configs.extend(flush_messages.map(|value| ("flush.messages", Some(value))));
    world.create(vec![with_config(
        assigned("t", &[(0, &[1, 2, 3])]),
        &configs,
    )]);
    world.pass(SESSION + Duration::from_millis(1));
    assert_eq!(
        world.partition("t", 0).elr,
        [NodeId(1), NodeId(2), NodeId(3)],
        "all were fenced together"
    );

    for broker in 1..=3 {
        let request = again(world.registration(broker, -1));
        assert_eq!(world.register(request).error_code, 0);
    }

    world.partition("t", 0).elr.clone()
}

#[test]
fn a_broker_that_syncs_before_it_acknowledges_stays_eligible_after_a_crash() {
    let same = |request| request;
    let all = [NodeId(1), NodeId(2), NodeId(3)];
    assert_eq!(eligible_after_a_power_loss(syncing, syncing, None), all);
    assert_eq!(
        eligible_after_a_power_loss(syncing, syncing, Some("1")),
        all
    );

    // the declaration of the previous incarnation counts
    assert_eq!(eligible_after_a_power_loss(syncing, same, None), all);
    assert_eq!(eligible_after_a_power_loss(same, syncing, None), []);
    assert_eq!(
        eligible_after_a_power_loss(syncing, syncing, Some("1000")),
        []
    );
}

#[test]
fn all_replicas_of_a_new_partition_below_the_minimum_are_eligible() {
    let mut world = World::new();
    world.start(1);

    for broker in 2..=3 {
        let request = world.registration(broker, -1);
        world.register(request);
    }

    let minimum = [("min.insync.replicas", Some("2"))];
    world.create(vec![with_config(
        assigned("t", &[(0, &[1, 2, 3])]),
        &minimum,
    )]);

    let partition = world.partition("t", 0);
    assert_eq!(
        (&partition.isr[..], &partition.elr[..]),
        (&[NodeId(1)][..], &[NodeId(2), NodeId(3)][..])
    );

    let fence = BrokerHeartbeatRequest {
        want_fence: true,
        ..world.heartbeat(1)
    };
    world.beat(fence);
    let beat = world.heartbeat(2);
    world.beat(beat);

    assert_eq!(
        (
            world.partition("t", 0).leader,
            is_recovering(world.partition("t", 0))
        ),
        (Some(NodeId(2)), false)
    );
}

#[test]
fn an_orderly_shutdown_does_not_vouch_for_a_missing_disk() {
    let mut world = World::new();
    world.start(1);
    let epoch = world.start(2);
    world.create(vec![with_config(
        assigned("t", &[(0, &[1, 2])]),
        &[("min.insync.replicas", Some("2"))],
    )]);

    let fence = BrokerHeartbeatRequest {
        want_fence: true,
        ..world.heartbeat(2)
    };
    world.beat(fence);
    assert_eq!(world.partition("t", 0).elr, [NodeId(2)]);
    world.pass(SESSION + Duration::from_millis(1));

    let other = BrokerRegistrationRequest {
        log_dirs: vec![directory_of(77)],
        ..world.registration(2, epoch)
    };
    assert_eq!(world.register(other).error_code, 0);
    assert!(
        world.partition("t", 0).elr.contains(&NodeId(2)),
        "the disk may come back"
    );

    let beat = world.heartbeat(2);
    assert!(!world.beat(beat).is_fenced);
    assert_eq!(
        world.partition("t", 0).leader,
        None,
        "the new disk is empty"
    );
}

#[test]
fn a_new_disk_ends_the_eligibility_of_replicas_without_a_known_directory() {
    let world = |opens: bool, again: &[i32]| {
        let mut world = World::new();
        for broker in 1..=2 {
            let two = vec![directory_of(broker), directory_of(broker + 10)];
            let request = syncing(BrokerRegistrationRequest {
                log_dirs: two,
                ..world.registration(broker, -1)
            });
            assert_eq!(world.register(request).error_code, 0);
            let beat = world.heartbeat(broker);
            world.beat(beat);
        }

        world.create(vec![with_config(
            assigned("t", &[(0, &[1, 2])]),
            &[("min.insync.replicas", Some("2"))],
        )]);
        assert_eq!(
            world.partition("t", 0).directories,
            [directory::UNASSIGNED; 2]
        );
        if !opens {
            assert_eq!(world.assign(2, directory::LOST, "t", &[0]), [0]);
        }

        world.pass(SESSION + Duration::from_millis(1));
        let log_dirs = again.iter().map(|dir| directory_of(*dir)).collect();
        let request = syncing(BrokerRegistrationRequest {
            log_dirs,
            ..world.registration(2, -1)
        });
        assert_eq!(world.register(request).error_code, 0);
        world.partition("t", 0).elr.clone()
    };

    // a log that could not be opened may open at the next start
    for opens in [true, false] {
        assert_eq!(world(opens, &[12, 2]), [NodeId(1), NodeId(2)]);
        assert_eq!(world(opens, &[2, 77]), [NodeId(1)]);
    }
}

#[test]
fn a_log_that_opens_again_in_its_directory_makes_its_replica_eligible() {
    let eligible_after = |again: Uuid| {
        let mut world = World::new();
        for broker in 1..=2 {
            let two = vec![directory_of(broker), directory_of(broker + 10)];
            let request = BrokerRegistrationRequest {
                log_dirs: two,
                ..world.registration(broker, -1)
            };
            assert_eq!(world.register(request).error_code, 0);
            let beat = world.heartbeat(broker);
            world.beat(beat);
        }

        world.create(vec![with_config(
            assigned("t", &[(0, &[1, 2])]),
            &[("min.insync.replicas", Some("2"))],
        )]);
        assert_eq!(world.assign(2, directory_of(2), "t", &[0]), [0]);
        assert_eq!(
            world.assign(2, directory::withheld(directory_of(2)), "t", &[0]),
            [0]
        );

        let partition = world.partition("t", 0);
        assert_eq!(
            (&partition.isr[..], &partition.elr[..]),
            (&[NodeId(1)][..], &[NodeId(2)][..])
        );
        world.pass(SESSION / 2);

        let beat = world.heartbeat(2);
        world.beat(beat);
        world.pass(SESSION / 2 + Duration::from_millis(1));
        assert_eq!(
            world.partition("t", 0).leader,
            None,
            "1 is offline, and the log of 2 cannot be opened"
        );
        assert_eq!(world.assign(2, again, "t", &[0]), [0]);
        world.partition("t", 0).leader
    };
    assert_eq!(eligible_after(directory_of(2)), Some(NodeId(2)));
    assert_eq!(
        eligible_after(directory_of(12)),
        None,
        "the log in the other directory may lack records"
    );
}

#[test]
fn a_replica_that_lost_its_log_leads_only_if_all_did() {
    for (remembers, order) in [
        (true, [1, 2]),
        (true, [2, 1]),
        (false, [1, 2]),
        (false, [2, 1]),
    ] {
        let mut world = World::new();
        world.start(1);
        world.start(2);

        if !remembers {
            assert_eq!(
                world
                    .update(&[("eligible.leader.replicas.version", 0, 2)])
                    .error_code,
                0
            );
        }

        world.create(vec![assigned("t", &[(0, &[1, 2])])]);
        world.pass(2 * SESSION);

        for broker in order {
            let request = world.registration(broker, -1);
            assert_eq!(world.register(request).error_code, 0);
            assert_eq!(world.assign(broker, directory::EMPTIED, "t", &[0]), [0]);
            assert_ne!(
                world.partition("t", 0).leader,
                Some(NodeId(broker)),
                "the broker is fenced"
            );

            let beat = world.heartbeat(broker);
            world.beat(beat);
            let is_led = world.partition("t", 0).leader.is_some();
            assert_eq!(
                is_led,
                broker == order[1],
                "the other replica may have all records until it reports the loss"
            );
        }
    }
}

#[test]
fn a_replica_on_a_missing_disk_stays_eligible() {
    let replaced = |request: BrokerRegistrationRequest| {
        let log_dirs = match request.broker_id {
            2 => vec![directory_of(77)],
            _ => request.log_dirs.clone(),
        };
        BrokerRegistrationRequest {
            log_dirs,
            ..request
        }
    };

    assert_eq!(
        eligible_after_a_power_loss(syncing, replaced, None),
        [NodeId(1), NodeId(2), NodeId(3)]
    );
    assert_eq!(
        eligible_after_a_power_loss(syncing, replaced, Some("1000")),
        []
    );
}

#[test]
fn an_unregistered_broker_returns_without_its_eligibility() {
    let mut world = World::new();
    world.start(1);
    world.create(vec![assigned("t", &[(0, &[1])])]);
    world.pass(2 * SESSION);
    assert_eq!(world.unregister(1), 0);
    assert_eq!(world.partition("t", 0).elr, [NodeId(1)]);

    let crashed = world.registration(1, -1);
    world.register(crashed);
    assert_eq!(world.partition("t", 0).elr, []);
}

#[test]
fn unregistering_the_only_eligible_broker_elects_no_other() {
    let mut world = World::new();
    for broker in 1..=2 {
        world.start(broker);
    }

    let minimum = [("min.insync.replicas", Some("2"))];
    world.create(vec![with_config(assigned("t", &[(0, &[1, 2])]), &minimum)]);

    for broker in [2, 1] {
        let fence = BrokerHeartbeatRequest {
            want_fence: true,
            ..world.heartbeat(broker)
        };
        world.beat(fence);
    }

    world.pass(SESSION + Duration::from_millis(1));
    let crashed = world.registration(1, -1);
    world.register(crashed);
    assert_eq!(
        world.partition("t", 0).elr,
        [NodeId(2)],
        "only 2 surely has all records"
    );
    assert_eq!(world.unregister(2), 0);
    world.beat(world.heartbeat(1));
    assert_eq!(world.partition("t", 0).leader, None);

    assert_eq!(world.elect_code(1, "t", 0), 0);
    let partition = world.partition("t", 0);
    assert_eq!(
        (partition.leader, is_recovering(partition)),
        (Some(NodeId(1)), true),
        "1 was the last leader"
    );
}

#[test]
fn a_replica_on_a_replaced_disk_does_not_lead() {
    let mut world = World::new();
    world.start(1);
    world.create(vec![topic("t", 1, 1)]);
    world.pass(SESSION + Duration::from_millis(1));

    let replaced = BrokerRegistrationRequest {
        log_dirs: vec![directory_of(77)],
        ..world.registration(1, -1)
    };
    assert_eq!(world.register(replaced).error_code, 0);

    let beat = world.heartbeat(1);
    assert!(!world.beat(beat).is_fenced);
    assert_eq!(world.partition("t", 0).leader, None);
}

#[test]
fn after_a_failover_a_silent_broker_gets_a_whole_session() {
    let mut world = World::new();
    world.start(1);
    world.now = world.now.after(Duration::from_secs(3600));

    let mut successor = Metadata::new(settings(), world.replayed.clone());
    successor.activate(world.time());
    let deadline = successor.next_deadline().expect("there is a session");
    assert_eq!(deadline.since(world.now), SESSION + Duration::from_nanos(1));
}

#[test]
fn cordoned_directories_get_no_partitions() {
    let mut world = World::new();
    world.start(1);
    let cordon = |world: &World, dirs: Vec<Uuid>| BrokerHeartbeatRequest {
        cordoned_log_dirs: Some(dirs),
        ..world.heartbeat(1)
    };
    let request = cordon(&world, vec![directory_of(1)]);
    world.beat(request);

    let results = world.create(vec![topic("t", 1, 1)]);
    assert_eq!(
        results[0].error_code,
        code(ErrorCode::InvalidReplicationFactor)
    );

    let request = cordon(&world, vec![]);
    world.beat(request);
    assert_eq!(world.create(vec![topic("t", 1, 1)])[0].error_code, 0);
}

impl World {
    /// `broker` reports that it has partitions of `topic` in `directory`. Returns the error of each
    /// partition, or of the request.
    pub(super) fn assign(
        &mut self,
        broker: i32,
        directory: Uuid,
        topic: &str,
        partitions: &[i32],
    ) -> Vec<i16> {
        let topic_id = self
            .controller
            .image()
            .topic(topic)
            .map_or(Uuid::ONE, |topic| topic.id);
        let partition = |index: &i32| PartitionData {
            partition_index: *index,
            ..Default::default()
        };
        let topic = TopicData {
            topic_id,
            partitions: partitions.iter().map(partition).collect(),
            ..Default::default()
        };

        let request = AssignReplicasToDirsRequest {
            broker_id: broker,
            broker_epoch: self.heartbeat(broker).broker_epoch,
            directories: vec![DirectoryData {
                id: directory,
                topics: vec![topic],
                ..Default::default()
            }],
            ..Default::default()
        };
        let Reply::AssignDirectories(reply) = self.ask(Request::AssignDirectories(request)) else {
            panic!("the reply is for another request")
        };
        if reply.error_code != 0 {
            return vec![reply.error_code];
        }

        reply.directories[0].topics[0]
            .partitions
            .iter()
            .map(|partition| partition.error_code)
            .collect()
    }
}

/// A second directory of a broker.
fn second_directory_of(broker: i32) -> Uuid {
    Uuid::from_entropy(8, broker as u64)
}

#[test]
fn a_directory_that_failed_and_returned_has_its_replicas() {
    let mut world = World::new();
    let both = |world: &mut World, broker| {
        let log_dirs = vec![directory_of(broker), second_directory_of(broker)];
        BrokerRegistrationRequest {
            log_dirs,
            ..syncing(world.registration(broker, -1))
        }
    };

    for broker in 1..=2 {
        let request = both(&mut world, broker);
        world.register(request);
        let beat = world.heartbeat(broker);
        world.beat(beat);
    }

    world.create(vec![with_config(
        assigned("t", &[(0, &[1, 2])]),
        &[("min.insync.replicas", Some("2"))],
    )]);
    for broker in 1..=2 {
        assert_eq!(world.assign(broker, directory_of(broker), "t", &[0]), [0]);
    }

    let failed = BrokerHeartbeatRequest {
        offline_log_dirs: vec![directory_of(2)],
        ..world.heartbeat(2)
    };
    world.beat(failed);
    assert_eq!(world.partition("t", 0).elr, [NodeId(2)]);
    world.pass(SESSION + Duration::from_millis(1));

    let back = both(&mut world, 2);
    assert_eq!(world.register(back).error_code, 0);
    assert!(
        world.partition("t", 0).elr.contains(&NodeId(2)),
        "nothing was committed without 2"
    );
    world.pass(SESSION + Duration::from_millis(1));

    let without = BrokerRegistrationRequest {
        log_dirs: vec![second_directory_of(2)],
        ..both(&mut world, 2)
    };
    assert_eq!(world.register(without).error_code, 0);
    assert!(
        world.partition("t", 0).elr.contains(&NodeId(2)),
        "the directory may return again"
    );

    let beat = world.heartbeat(2);
    world.beat(beat);
    assert_eq!(
        world.partition("t", 0).leader,
        None,
        "2 cannot lead without the directory"
    );
    assert_eq!(world.assign(2, second_directory_of(2), "t", &[0]), [0]);
    assert!(
        !world.partition("t", 0).elr.contains(&NodeId(2)),
        "the log in the other directory is new"
    );
}

#[test]
fn replicas_in_a_failed_directory_lose_their_leaderships() {
    let mut world = World::new();
    for broker in 1..=3 {
        let mut request = world.registration(broker, -1);
        request.log_dirs = vec![directory_of(broker), second_directory_of(broker)];
        world.register(request);
        let beat = world.heartbeat(broker);
        world.beat(beat);
    }

    world.create(vec![assigned(
        "a",
        &[(0, &[1, 2, 3]), (1, &[1, 2, 3]), (2, &[2, 3, 1])],
    )]);

    // the first partition of broker 1 is in the directory that will fail
    assert_eq!(world.assign(1, directory_of(1), "a", &[0]), [0]);
    assert_eq!(
        world.assign(1, second_directory_of(1), "a", &[1, 2]),
        [0, 0]
    );

    for broker in [2, 3] {
        assert_eq!(
            world.assign(broker, directory_of(broker), "a", &[0, 1, 2]),
            [0, 0, 0]
        );
    }

    world.take_fresh();
    let failed = BrokerHeartbeatRequest {
        offline_log_dirs: vec![directory_of(1)],
        ..world.heartbeat(1)
    };
    assert!(
        !world.beat(failed.clone()).is_fenced,
        "the broker has another directory"
    );
    assert_eq!(
        changes(&world.take_fresh()),
        ["isr [2, 3] leader 2", "fenced 0 shutdown 0"]
    );
    assert_eq!(world.partition("a", 1).leader, Some(NodeId(1)));

    assert_eq!(
        world
            .controller
            .image()
            .broker(NodeId(1))
            .expect("registered")
            .log_dirs,
        [second_directory_of(1)]
    );

    // each heartbeat repeats the failed directories, which changes nothing; unknown directories are
    // ignored
    world.beat(BrokerHeartbeatRequest {
        offline_log_dirs: vec![directory_of(1), directory_of(2)],
        ..failed
    });
    assert_eq!(changes(&world.take_fresh()), Vec::<String>::new());

    // broker 2 has no directory left, so it is fenced
    let failed = BrokerHeartbeatRequest {
        offline_log_dirs: vec![directory_of(2), second_directory_of(2)],
        ..world.heartbeat(2)
    };
    assert!(world.beat(failed).is_fenced);

    for (index, leader, isr) in [(0, 3, vec![3]), (1, 1, vec![1, 3]), (2, 3, vec![3, 1])] {
        let partition = world.partition("a", index);
        let led: Vec<i32> = partition.isr.iter().map(|replica| replica.get()).collect();
        assert_eq!(
            (partition.leader, led),
            (Some(NodeId(leader)), isr),
            "partition {index}"
        );
    }
}

#[test]
fn brokers_report_the_directories_of_their_replicas() {
    let mut world = World::new();
    for broker in 1..=3 {
        let mut request = world.registration(broker, -1);
        request.log_dirs.push(second_directory_of(broker));
        world.register(request);
        let beat = world.heartbeat(broker);
        world.beat(beat);
    }

    world.create(vec![assigned("a", &[(0, &[1, 2])])]);
    assert_eq!(
        world.partition("a", 0).directories,
        [directory::UNASSIGNED; 2]
    );
    world.take_fresh();
    assert_eq!(
        world.assign(1, directory_of(1), "a", &[0, 0]),
        [0, code(ErrorCode::InvalidRequest)]
    );
    assert_eq!(
        world.partition("a", 0).directories,
        [directory_of(1), directory::UNASSIGNED]
    );
    assert_eq!(
        world.partition("a", 0).leader_epoch,
        LeaderEpoch(0),
        "no election is needed"
    );
    world.take_fresh();
    assert_eq!(world.assign(1, directory_of(1), "a", &[0]), [0]);
    assert_eq!(world.take_fresh(), [], "a repeated report changes nothing");

    let rejected = [
        (
            world.assign(3, directory_of(3), "a", &[0]),
            ErrorCode::NotLeaderOrFollower,
        ),
        (
            world.assign(1, directory_of(1), "a", &[1]),
            ErrorCode::UnknownTopicOrPartition,
        ),
        (
            world.assign(1, directory_of(1), "none", &[0]),
            ErrorCode::UnknownTopicId,
        ),
    ];

    assert!(
        rejected
            .iter()
            .all(|(codes, expected)| *codes == [code(*expected)]),
        "{rejected:?}"
    );

    // the directory failed before the controller knew its replicas
    let failed = BrokerHeartbeatRequest {
        offline_log_dirs: vec![second_directory_of(1)],
        ..world.heartbeat(1)
    };
    world.beat(failed);
    assert_eq!(world.partition("a", 0).leader, Some(NodeId(1)));
    assert_eq!(world.assign(1, second_directory_of(1), "a", &[0]), [0]);

    let partition = world.partition("a", 0);
    assert_eq!(
        (partition.leader, &partition.isr[..]),
        (Some(NodeId(2)), &[NodeId(2)][..])
    );
    assert_eq!(
        world.assign(7, directory_of(7), "a", &[0]),
        [code(ErrorCode::StaleBrokerEpoch)]
    );
}

#[test]
fn a_replica_on_a_new_disk_leads_after_its_broker_reported_the_directory() {
    let mut world = World::new();
    world.start(1);
    world.create(vec![topic("a", 1, 1)]);
    assert_eq!(world.partition("a", 0).directories, [directory_of(1)]);

    let request = BrokerRegistrationRequest {
        log_dirs: vec![second_directory_of(1)],
        ..world.registration(1, world.heartbeat(1).broker_epoch)
    };
    world.pass(SESSION + Duration::from_millis(1));
    assert_eq!(world.register(request).error_code, 0);

    let beat = world.heartbeat(1);
    assert!(!world.beat(beat).is_fenced);
    assert_eq!(
        world.partition("a", 0).leader,
        None,
        "the new disk is empty (KAFKA-15495)"
    );
    assert_eq!(world.assign(1, second_directory_of(1), "a", &[0]), [0]);
    assert_eq!(world.partition("a", 0).leader, Some(NodeId(1)));
}

#[test]
fn an_operator_can_elect_a_replica_on_a_new_disk() {
    let mut world = World::new();
    for broker in 1..=2 {
        world.start(broker);
    }

    world.create(vec![assigned("a", &[(0, &[1, 2])])]);
    let mut replace = |broker: i32| {
        let request = BrokerRegistrationRequest {
            log_dirs: vec![second_directory_of(broker)],
            ..world.registration(broker, world.heartbeat(broker).broker_epoch)
        };
        world.pass(SESSION + Duration::from_millis(1));
        assert_eq!(world.register(request).error_code, 0);
        let beat = world.heartbeat(broker);
        assert!(!world.beat(beat).is_fenced);
    };
    replace(2);
    replace(1);

    let beat = world.heartbeat(2);
    world.beat(beat);
    assert_eq!(world.partition("a", 0).leader, None);
    let elected = world.elect(1, Some(("a", 0))).replica_election_results;
    assert_eq!(elected[0].partition_result[0].error_code, 0);

    let leader = world
        .partition("a", 0)
        .leader
        .expect("an empty replica leads")
        .get();
    assert_eq!(
        world.assign(leader, second_directory_of(leader), "a", &[0]),
        [0]
    );
    assert_eq!(world.partition("a", 0).leader, Some(NodeId(leader)));
}

#[test]
fn heartbeats_keep_a_broker_alive_that_the_controller_cannot_reach() {
    let mut world = World::new();
    world.start(1);
    let epoch = world
        .controller
        .image()
        .broker(NodeId(1))
        .expect("registered")
        .epoch;

    for _ in 0..20 {
        world.pass(Duration::from_millis(1400));
        assert!(world.controller.process_ended(NodeId(1), epoch, world.now));
        world.pass(Duration::from_millis(600));
        let beat = world.heartbeat(1);
        world.beat(beat);
    }

    assert!(
        !world
            .controller
            .image()
            .broker(NodeId(1))
            .expect("registered")
            .fenced
    );
}

#[test]
fn a_broker_whose_process_ended_is_fenced_early() {
    let mut world = World::new();
    for broker in 1..=2 {
        world.start(broker);
    }

    world.create(vec![assigned("t", &[(0, &[1, 2])])]);
    let epoch = |world: &World| {
        world
            .controller
            .image()
            .broker(NodeId(1))
            .expect("registered")
            .epoch
    };
    let first = epoch(&world);
    world.pass(Duration::from_millis(500));

    let before_heartbeat = world.now;
    world.pass(Duration::from_millis(500));
    let beat = world.heartbeat(1);
    world.beat(beat);
    assert!(
        !world
            .controller
            .process_ended(NodeId(1), first, before_heartbeat),
        "a later heartbeat proves it wrong"
    );
    world.pass(Duration::from_millis(1));
    assert!(world.controller.process_ended(NodeId(1), first, world.now));
    assert!(
        !world.controller.process_ended(NodeId(1), first, world.now),
        "the report is not new"
    );

    // Its heartbeats were a second apart.
    world.pass(Duration::from_millis(1499));
    assert_eq!(
        world.partition("t", 0).leader,
        Some(NodeId(1)),
        "a heartbeat may still arrive"
    );
    world.pass(Duration::from_nanos(1));
    assert_eq!(world.partition("t", 0).leader, Some(NodeId(2)));

    // the next incarnation need not wait for the session either
    let restarted = world.registration(1, -1);
    assert_eq!(world.register(restarted).error_code, 0);
    let beat = world.heartbeat(1);
    world.beat(beat);
    assert!(
        !world.controller.process_ended(NodeId(1), first, world.now),
        "the report is for the old incarnation"
    );

    assert!(
        !world
            .controller
            .image()
            .broker(NodeId(1))
            .expect("registered")
            .fenced
    );

    // a new controller has no heartbeats yet, so it accepts the report
    let second = epoch(&world);
    let since = world.now;
    world.pass(Duration::from_millis(100));
    let mut next = Metadata::new(settings(), world.controller.image().clone());
    next.activate(world.time());
    assert!(next.process_ended(NodeId(1), second, since));
}
