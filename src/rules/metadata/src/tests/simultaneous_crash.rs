//! Brokers that crash or return at the same time.

use super::brokers::changes;
use super::*;

#[test]
fn brokers_whose_sessions_end_together_are_fenced_together() {
    let mut world = World::new();
    for broker in 1..=3 {
        world.start(broker);
    }

    world.create(vec![assigned("t", &[(0, &[1, 2, 3])])]);
    world.take_fresh();
    world.pass(SESSION + Duration::from_millis(1));

    assert_eq!(
        changes(&world.take_fresh()),
        [
            "isr [] leader -1 elr [1, 2, 3] last [1]",
            "fenced 1 shutdown 0",
            "fenced 1 shutdown 0",
            "fenced 1 shutdown 0",
        ]
    );
}

#[test]
fn the_history_names_the_partitions_that_lost_all_their_brokers() {
    let mut world = World::new();
    world.start(1);
    world.start(2);
    world.create(vec![topic("t", 2, 2)]);
    let mut image = world.controller.image().clone();
    world.take_fresh();
    world.pass(SESSION + Duration::from_millis(1));

    let mut events = crate::events::DecisionEvents::default();
    for record in world.take_fresh() {
        events.observe(&image, &record);
        image.apply(&record, image.next_offset());
    }
    assert_eq!(
        Vec::from_iter(events.finish().into_iter().map(|event| event.text)),
        [
            "broker 1 was fenced",
            "broker 2 was fenced",
            "broker 1 left the ISR of partitions 0, 1, because it was fenced",
            "broker 2 left the ISR of partitions 0, 1, because it was fenced",
            "no replica could lead partitions 0, 1",
        ]
    );
}

#[test]
fn brokers_with_nearly_equal_last_heartbeats_are_fenced_together() {
    let mut world = World::new();
    for broker in 1..=4 {
        world.start(broker);
    }

    world.create(vec![assigned("t", &[(0, &[1, 2, 3, 4])])]);
    for (broker, pause) in [
        (1, SESSION / 10),
        (2, SESSION / 10),
        (3, SESSION / 2),
        (4, Duration::ZERO),
    ] {
        let beat = world.heartbeat(broker);
        world.beat(beat);
        world.now = world.now.after(pause);
    }

    world.pass(SESSION * 4 / 10);
    assert_eq!(
        world.partition("t", 0).isr.len(),
        4,
        "the first session is over, and two others end soon"
    );
    world.pass(SESSION / 10 + Duration::from_nanos(1));
    assert_eq!(world.partition("t", 0).isr, [NodeId(4)]);
}

#[test]
fn brokers_whose_processes_end_together_are_fenced_together() {
    let mut world = World::new();
    for broker in 1..=3 {
        world.start(broker);
    }

    world.create(vec![assigned("t", &[(0, &[1, 2, 3])])]);
    for broker in 1..=3 {
        world.pass(SESSION / 18);
        let beat = world.heartbeat(broker);
        world.beat(beat);
    }

    for broker in [1, 2] {
        let epoch = world
            .controller
            .image()
            .broker(NodeId(broker))
            .expect("registered")
            .epoch;
        assert!(
            world
                .controller
                .process_ended(NodeId(broker), epoch, world.now)
        );
    }

    world.take_fresh();
    world.pass(SESSION / 4);

    assert_eq!(
        changes(&world.take_fresh()),
        [
            "isr [3] leader 3",
            "fenced 1 shutdown 0",
            "fenced 1 shutdown 0"
        ]
    );
}

/// A partition on three brokers with `min.insync.replicas` 1, after all lost power and another
/// controller became active.
fn after_a_power_loss() -> World {
    let mut world = World::new();
    for broker in 1..=3 {
        let request = syncing(world.registration(broker, -1));
        assert_eq!(world.register(request).error_code, 0);
        let beat = world.heartbeat(broker);
        world.beat(beat);
    }

    world.create(vec![assigned("t", &[(0, &[1, 2, 3])])]);
    world.now = world.now.after(Duration::from_secs(3600));
    world.controller = Metadata::new(settings(), world.replayed.clone());
    world.controller.activate(world.time());
    world
}

impl World {
    fn comes_back(&mut self, broker: i32) -> i16 {
        let request = syncing(self.registration(broker, -1));
        self.register(request).error_code
    }
}

#[test]
fn brokers_stay_eligible_if_another_one_that_crashed_with_them_does_not_return() {
    let mut world = after_a_power_loss();
    let waits = code(ErrorCode::RequestTimedOut);
    assert_eq!(
        (world.comes_back(1), world.comes_back(2)),
        (waits, waits),
        "3 may be alive and continue alone"
    );
    world.pass(SESSION + Duration::from_millis(1));
    assert_eq!((world.comes_back(1), world.comes_back(2)), (0, 0));
    assert_eq!(
        world.partition("t", 0).elr,
        [NodeId(1), NodeId(2), NodeId(3)]
    );

    let beat = world.heartbeat(2);
    world.beat(beat);
    assert_eq!(world.partition("t", 0).leader, Some(NodeId(2)));
}

#[test]
fn brokers_that_crashed_together_wait_only_until_all_are_back() {
    let mut world = after_a_power_loss();
    (1..=3).for_each(|broker| assert_ne!(world.comes_back(broker), 0));
    world.pass(Duration::from_nanos(1));
    (1..=3).for_each(|broker| assert_eq!(world.comes_back(broker), 0));
    assert_eq!(world.partition("t", 0).elr.len(), 3);
}

#[test]
fn a_broker_waits_even_if_it_shares_no_partition_with_the_missing_one() {
    let mut world = after_a_power_loss();
    let beat = world.heartbeat(1);
    world.beat(beat);
    world.create(vec![assigned("u", &[(0, &[1, 2]), (1, &[1, 3])])]);
    world.controller = Metadata::new(settings(), world.replayed.clone());
    world.controller.activate(world.time());

    let waits = code(ErrorCode::RequestTimedOut);
    assert_eq!((world.comes_back(1), world.comes_back(2)), (waits, waits));
    world.pass(Duration::from_nanos(1));
    assert_eq!(
        world.partition("u", 1).isr.len(),
        2,
        "1 stays in the ISR of a partition that 3 may continue"
    );
    world.pass(SESSION);
    assert_eq!((world.comes_back(1), world.comes_back(2)), (0, 0));
    assert_eq!(world.partition("u", 1).elr, [NodeId(1), NodeId(3)]);
}

#[test]
fn a_broker_that_crashed_alone_does_not_wait() {
    let mut world = after_a_power_loss();
    let beat = world.heartbeat(3);
    world.beat(beat);
    assert_eq!(
        world.comes_back(1),
        0,
        "3 is alive and may have continued without 1"
    );
    assert_eq!(world.partition("t", 0).isr, [NodeId(2), NodeId(3)]);
}
