//! Reads while the high watermark is behind the end of the log.

use milena_machine::Decide;
use milena_types::{Offset, TopicId, TopicName};
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;

use super::consumer_groups::{join, world};
use super::transactions::{offset, transaction};
use super::{SETTINGS, World};
use crate::group::offsets::Committed;
use crate::unreplicated::REPLACED_BYTES_MAX;
use crate::{Groups, Record, Reply, Request};

/// The offset of group `g` in the reply, and whether that is sent at once.
fn fetch(world: &mut World, require_stable: bool) -> (Option<i64>, bool) {
    let group = OffsetFetchRequestGroup {
        group_id: "g".into(),
        topics: None,
        ..Default::default()
    };
    let request = Request::OffsetFetch {
        group,
        require_stable,
    };

    let is_at_once = world.groups.answers_at_once(&request);
    let Reply::OffsetFetch(group) = world.ask(request) else {
        panic!("another reply")
    };
    let topic = group.topics.first();
    (
        topic.map(|topic| topic.partitions[0].committed_offset),
        is_at_once,
    )
}

#[test]
fn a_fetch_shows_the_offset_at_the_high_watermark() {
    let world = &mut world();
    world.groups.set_high_watermark(Offset(0));
    world.append(Record::Plain(offset(Some(7))));
    world.append(Record::Transactional(transaction(1), offset(Some(8))));
    world.append(Record::End {
        transaction: transaction(1),
        is_committed: true,
        coordinator_epoch: 0,
    });
    world.append(Record::Plain(offset(None)));
    world.append(Record::Plain(offset(Some(9))));
    assert_eq!(fetch(world, true), (Some(9), false));

    for (high_watermark, shown) in (0..).zip([None, Some(7), Some(7), Some(8), None, Some(9)]) {
        world.groups.set_high_watermark(Offset(high_watermark));
        assert_eq!(fetch(world, false), (shown, true));
    }
}

#[test]
fn a_fetch_waits_for_a_commit_that_the_last_coordinator_may_have_acknowledged() {
    let world = &mut world();
    world.append(Record::Plain(offset(Some(7))));
    world.groups = Groups::new(SETTINGS);
    world.groups.set_high_watermark(Offset(0));
    world.groups.apply(&world.log[0], Offset(0));
    let outcome = world.groups.activate(world.now);
    world.take(outcome);
    assert_eq!(fetch(world, false), (Some(7), false));

    world.groups.set_high_watermark(Offset(1));
    assert_eq!(fetch(world, false), (Some(7), true));
}

#[test]
fn a_fetch_never_shows_the_offset_of_a_deleted_topic() {
    let world = &mut world();
    world.append(Record::Plain(offset(Some(7))));
    world.groups.set_high_watermark(Offset(1));

    let orders = (TopicName::new("orders").unwrap(), TopicId::default());
    world.ask(Request::TopicsDeleted(vec![orders]));
    world.groups.set_high_watermark(Offset(1));
    assert_eq!(fetch(world, false), (None, false));

    world.groups.set_high_watermark(Offset(2));
    world.append(Record::Plain(offset(Some(1))));
    assert_eq!(fetch(world, false), (None, true));
}

#[test]
fn a_fetch_waits_once_too_many_commits_are_unreplicated() {
    let world = &mut world();
    world.groups.set_high_watermark(Offset(0));
    for _ in 0..=REPLACED_BYTES_MAX / size_of::<Committed>() {
        world.append(Record::Plain(offset(Some(7))));
    }
    assert_eq!(fetch(world, false), (Some(7), false));

    world
        .groups
        .set_high_watermark(Offset(world.log.len() as i64));
    world.append(Record::Plain(offset(Some(8))));
    assert_eq!(fetch(world, false), (Some(7), true));
}

#[test]
fn a_description_waits_only_for_the_members_of_its_own_group() {
    let world = &mut world();
    world.groups.set_high_watermark(Offset(0));
    world.step(join("a")).unwrap();

    let [own, other] = ["g", "other"].map(|id| Request::DescribeConsumer(id.into()));
    assert!(!world.groups.answers_at_once(&own));
    assert!(world.groups.answers_at_once(&other));
    assert_eq!(fetch(world, false), (None, true));

    world
        .groups
        .set_high_watermark(Offset(world.log.len() as i64));
    assert!(world.groups.answers_at_once(&own));
}
