//! Tests of the controller on a log that each test controls: it commits, rejects appends and
//! changes the leader. Tasks run and time passes only when a test says so.

#![allow(clippy::disallowed_types, reason = "a test world may hold a bare lock")]

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use milena_metadata::{
    CommittedReply, Image, NoRules, Reply, Request, Settings, supported_features,
};
use milena_metalog::{AppendError, Leadership, MetaEvent, NotLeader, SnapshotId};
use milena_runtime::BoxFuture;
use milena_runtime::sync::mpsc;
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset, Timestamp, Uuid};
use milena_wire::Str;
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_registration_request::{BrokerRegistrationRequest, Feature};
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use milena_wire::metadata_record::MetadataRecord;
use milena_world::SteppedWorld;

use crate::port::{Log, Subscription};
use crate::{Answer, Controller, NotController};

const CLUSTER: &str = "AAAAAAAAAAAAAAAAAAAABQ";
const SESSION: Duration = Duration::from_secs(9);

fn settings() -> Settings {
    Settings {
        cluster_id: CLUSTER.to_owned(),
        session_timeout: SESSION,
        default_partitions: 1,
        default_replication_factor: 1,
        min_insync_replicas: 1,
        unclean_leader_election: false,
        unclean_election_interval: Duration::from_secs(300),
        balance_interval: None,
        no_op_interval: None,
        initial_levels: milena_metadata::initial_levels(),
        delete_topics: true,
        rules: Arc::new(NoRules),
        security: Default::default(),
    }
}

struct State {
    /// The uncommitted batches with their offsets.
    appended: Vec<(Offset, Vec<MetadataRecord>)>,
    /// All records that were ever appended.
    all: Vec<MetadataRecord>,
    /// The log end offset.
    end: Offset,
    epoch: LeaderEpoch,
    leads: bool,
    records_max: usize,
    /// A record that is too large for any batch.
    too_large: Option<&'static str>,
    /// Whether appends hang, as on a hanging disk.
    hangs: bool,
    follower: Option<mpsc::UnboundedReceiver<MetaEvent>>,
}

/// A log that the test controls.
struct TestLog(Mutex<State>);

impl TestLog {
    fn with<R>(&self, enter: impl FnOnce(&mut State) -> R) -> R {
        enter(&mut self.0.lock().expect("the lock is not poisoned"))
    }
}

/// The surroundings of a controller.
struct World {
    stepped: SteppedWorld,
    log: Arc<TestLog>,
    events: mpsc::UnboundedSender<MetaEvent>,
}

impl World {
    fn new() -> (World, Controller) {
        let (events, follower) = mpsc::unbounded_channel();
        let state = State {
            appended: Vec::new(),
            all: Vec::new(),
            end: Offset(1),
            epoch: LeaderEpoch(0),
            leads: false,
            records_max: usize::MAX,
            too_large: None,
            hangs: false,
            follower: Some(follower),
        };

        let stepped = SteppedWorld::new();
        let log = Arc::new(TestLog(Mutex::new(state)));
        let controller = Controller::start_on(
            &stepped.runtime(),
            NodeId(1),
            log.clone(),
            settings(),
            false,
        );
        (
            World {
                stepped,
                log,
                events,
            },
            controller,
        )
    }

    fn with<R>(&self, enter: impl FnOnce(&mut State) -> R) -> R {
        self.log.with(enter)
    }

    fn settle(&self) {
        self.stepped.settle();
    }

    fn set_leader(&self, epoch: i32, leader: Option<i32>) {
        let leadership = Leadership {
            epoch: LeaderEpoch(epoch),
            leader: leader.map(NodeId),
            is_self: leader == Some(1),
        };
        self.with(|state| {
            state.epoch = leadership.epoch;
            state.leads = leadership.is_self;
        });
        self.events
            .send(MetaEvent::Leadership(leadership))
            .expect("the controller is subscribed");
        self.settle();
    }

    /// Commits all appended batches.
    fn commit(&self) {
        for (base_offset, records) in self.with(|state| std::mem::take(&mut state.appended)) {
            let last_offset = base_offset.plus(records.len() as i64 - 1);
            let epoch = LeaderEpoch(0);
            let append_time = Timestamp(0);
            let event = MetaEvent::Committed {
                base_offset,
                last_offset,
                epoch,
                records,
                append_time,
            };
            self.events
                .send(event)
                .expect("the controller is subscribed");
        }

        self.settle();
    }

    /// Commits all appended batches, but shows only a snapshot of `epoch` with the whole log.
    fn commit_as_snapshot(&self, epoch: i32) {
        let (end, records) = self.with(|state| {
            state.appended.clear();
            (state.end, state.all.clone())
        });
        let epoch = LeaderEpoch(epoch);
        let event = MetaEvent::Snapshot {
            id: SnapshotId { end, epoch },
            records,
            append_time: Timestamp(0),
        };
        self.events
            .send(event)
            .expect("the controller is subscribed");
        self.settle();
    }

    fn names(&self) -> Vec<&'static str> {
        self.with(|state| {
            state
                .appended
                .iter()
                .flat_map(|(_, batch)| batch.iter().map(MetadataRecord::name))
                .collect()
        })
    }

    fn pass(&self, span: Duration) {
        self.stepped.advance(span);
        self.settle();
    }

    fn call(&self, controller: &Controller, request: Request) -> BoxFuture<'static, Answer> {
        let controller = controller.clone();
        let mut answer: BoxFuture<'static, Answer> =
            Box::pin(async move { controller.call(request, None).await });
        assert!(
            poll(answer.as_mut()).is_pending(),
            "the controller has not run yet"
        );
        self.settle();
        answer
    }

    /// A world whose controller is active, with its first records committed.
    fn with_active_controller() -> (World, Controller) {
        let (world, controller) = World::new();
        world.set_leader(1, Some(1));
        world.commit();
        (world, controller)
    }

    /// Registers and unfences broker 1, and commits that. Returns its epoch.
    fn serve(&self, controller: &Controller) -> i64 {
        let mut answer = self.call(controller, registration(1));
        self.commit();

        let Poll::Ready(Ok(CommittedReply {
            reply: Reply::RegisterBroker(reply),
            ..
        })) = poll(answer.as_mut())
        else {
            panic!("no reply")
        };

        assert_eq!(reply.error_code, 0);
        let mut answer = self.call(controller, heartbeat(reply.broker_epoch));
        self.commit();

        let Poll::Ready(Ok(CommittedReply {
            reply: Reply::Heartbeat(beat),
            ..
        })) = poll(answer.as_mut())
        else {
            panic!("no reply")
        };

        assert!(!beat.is_fenced);
        reply.broker_epoch
    }
}

fn poll<T>(future: Pin<&mut (impl Future<Output = T> + ?Sized)>) -> Poll<T> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

fn registration(incarnation: u64) -> Request {
    let features = supported_features().iter().map(|(name, levels)| Feature {
        name: Str::from(*name),
        min_supported_version: *levels.start(),
        max_supported_version: *levels.end(),
        ..Default::default()
    });

    Request::RegisterBroker(BrokerRegistrationRequest {
        broker_id: 1,
        cluster_id: Str::from(CLUSTER),
        incarnation_id: Uuid::from_entropy(1, incarnation),
        features: features.collect(),
        log_dirs: vec![Uuid::from_entropy(2, 2)],
        ..Default::default()
    })
}

fn heartbeat(broker_epoch: i64) -> Request {
    Request::Heartbeat(BrokerHeartbeatRequest {
        broker_id: 1,
        broker_epoch,
        current_metadata_offset: i64::MAX,
        ..Default::default()
    })
}

fn create(name: &'static str, num_partitions: i32) -> Request {
    let topic = CreatableTopic {
        name: Str::from(name),
        num_partitions,
        replication_factor: 1,
        ..Default::default()
    };
    Request::CreateTopics(CreateTopicsRequest {
        topics: vec![topic],
        ..Default::default()
    })
}

fn created(answer: Poll<Answer>) -> i16 {
    match answer {
        Poll::Ready(Ok(CommittedReply {
            reply: Reply::CreateTopics(reply),
            ..
        })) => reply.topics[0].error_code,
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_inactive_controller_rejects_requests_and_names_the_active_one() {
    let (world, controller) = World::new();
    let mut answer = world.call(&controller, create("t", 1));
    assert_eq!(
        poll(answer.as_mut()),
        Poll::Ready(Err(NotController { leader: None }))
    );
    world.set_leader(3, Some(7));

    let mut answer = world.call(&controller, create("t", 1));
    assert_eq!(
        poll(answer.as_mut()),
        Poll::Ready(Err(NotController {
            leader: Some(NodeId(7))
        }))
    );
    assert!(world.names().is_empty());
}

#[test]
fn only_the_first_active_controller_writes_the_first_records() {
    let (world, _controller) = World::new();
    world.set_leader(1, Some(1));
    assert_eq!(world.names().first(), Some(&"BeginTransactionRecord"));
    world.commit();
    world.set_leader(2, Some(7));
    world.set_leader(3, Some(1));
    assert!(
        world.names().is_empty(),
        "the log already has the first records"
    );
}

#[test]
fn a_reply_waits_until_everything_that_it_depends_on_is_committed() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    let mut first = world.call(&controller, create("t", 2));
    assert_eq!(
        world.names(),
        ["TopicRecord", "PartitionRecord", "PartitionRecord"]
    );

    // this error depends on the first topic, which is not committed
    let mut second = world.call(&controller, create("t", 2));
    assert!(poll(first.as_mut()).is_pending() && poll(second.as_mut()).is_pending());
    world.commit();
    let first = poll(first.as_mut());
    let Poll::Ready(Ok(CommittedReply { visible_at, .. })) = &first else {
        panic!("no reply")
    };

    assert_eq!(
        *visible_at,
        world.with(|state| state.end),
        "the reply is visible at the log end"
    );
    assert_eq!(created(first), 0);
    assert_eq!(
        created(poll(second.as_mut())),
        ErrorCode::TopicAlreadyExists.code()
    );

    // a reply that depends only on committed records is sent at once
    let mut third = world.call(&controller, create("t", 2));
    assert_eq!(
        created(poll(third.as_mut())),
        ErrorCode::TopicAlreadyExists.code()
    );
}

#[test]
fn the_active_controller_goes_on_after_a_snapshot_of_its_own_decisions() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    let mut covered = world.call(&controller, create("t", 1));
    world.commit_as_snapshot(1);
    assert_eq!(created(poll(covered.as_mut())), 0);

    let mut next = world.call(&controller, create("u", 1));
    world.commit();
    assert_eq!(created(poll(next.as_mut())), 0);
}

#[test]
fn a_snapshot_of_a_later_epoch_confirms_no_decision() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    let mut answer = world.call(&controller, create("t", 1));
    world.commit_as_snapshot(2);
    assert!(matches!(poll(answer.as_mut()), Poll::Ready(Err(_))));
}

#[test]
fn a_rejected_append_discards_everything_uncommitted() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    let mut uncommitted = world.call(&controller, create("ahead", 1));
    world.with(|state| {
        state.leads = false;
        state.epoch = LeaderEpoch(2);
    });

    let mut rejected = world.call(&controller, create("rejected", 1));
    let lost = Poll::Ready(Err(NotController {
        leader: Some(NodeId(7)),
    }));
    assert_eq!(
        poll(uncommitted.as_mut()),
        lost,
        "it is unknown whether the request took effect"
    );
    assert_eq!(poll(rejected.as_mut()), lost);

    // the new leader truncated the uncommitted records
    world.with(|state| state.appended.clear());
    world.set_leader(3, Some(1));
    let mut again = world.call(&controller, create("ahead", 1));
    world.commit();
    assert_eq!(
        created(poll(again.as_mut())),
        0,
        "the first request had no effect"
    );
}

#[test]
fn records_that_the_next_leader_committed_are_in_the_image() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    let mut uncommitted = world.call(&controller, create("t", 1));
    world.set_leader(2, Some(7));
    assert_eq!(
        poll(uncommitted.as_mut()),
        Poll::Ready(Err(NotController {
            leader: Some(NodeId(7))
        }))
    );

    // the other leader had the records and committed them
    world.commit();
    world.set_leader(3, Some(1));
    let mut again = world.call(&controller, create("t", 1));
    assert_eq!(
        created(poll(again.as_mut())),
        ErrorCode::TopicAlreadyExists.code()
    );
}

#[test]
fn a_heartbeat_that_arrived_before_the_deadline_counts() {
    let (world, controller) = World::with_active_controller();
    let epoch = world.serve(&controller);
    world.pass(SESSION);
    assert!(world.names().is_empty());

    // the heartbeat is in the queue when the deadline passes
    let call = controller.clone();
    let mut beat: BoxFuture<'static, Answer> =
        Box::pin(async move { call.call(heartbeat(epoch), None).await });
    assert!(poll(beat.as_mut()).is_pending());
    world.stepped.jump(Duration::from_millis(1));
    assert!(
        matches!(poll(beat.as_mut()), Poll::Ready(Ok(CommittedReply { reply: Reply::Heartbeat(reply), .. })) if !reply.is_fenced)
    );
    assert!(world.names().is_empty());
    world.pass(SESSION + Duration::from_millis(1));
    assert_eq!(world.names(), ["BrokerRegistrationChangeRecord"]);
}

#[test]
fn the_controllers_own_pause_does_not_count_against_a_broker() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);

    world.stepped.jump(10 * SESSION);
    world.pass(SESSION / 2);
    assert!(world.names().is_empty());
    world.pass(SESSION);
    assert_eq!(world.names(), ["BrokerRegistrationChangeRecord"]);
}

#[test]
fn decisions_that_exceed_a_batch_are_rejected_or_split() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    let mut small = world.call(&controller, create("t", 6));
    world.commit();
    assert_eq!(created(poll(small.as_mut())), 0);
    world.with(|state| state.records_max = 3);

    let mut large = world.call(&controller, create("large", 6));
    assert_eq!(
        created(poll(large.as_mut())),
        ErrorCode::PolicyViolation.code()
    );

    // six partitions lose their leader, in batches of at most three records
    world.pass(SESSION + Duration::from_millis(1));
    let batches = world.with(|state| {
        state
            .appended
            .iter()
            .map(|(_, batch)| batch.len())
            .collect::<Vec<_>>()
    });

    assert_eq!(
        batches.iter().sum::<usize>(),
        7 + 2,
        "seven changes, and the start and end of their transaction"
    );
    assert!(batches.iter().all(|records| *records <= 3), "{batches:?}");
    world.commit();

    let mut ok = world.call(&controller, create("t", 1));
    assert_eq!(
        created(poll(ok.as_mut())),
        ErrorCode::TopicAlreadyExists.code()
    );
}

#[test]
fn a_split_decision_that_cannot_be_completed_is_aborted() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    let _created = world.call(&controller, create("t", 6));
    world.commit();
    world.with(|state| {
        (state.records_max, state.too_large) = (3, Some("BrokerRegistrationChangeRecord"))
    });
    world.pass(SESSION + Duration::from_millis(1));

    let names = world.names();
    let is_aborted = names.first() == Some(&"BeginTransactionRecord")
        && names.last() == Some(&"AbortTransactionRecord");
    assert!(is_aborted, "{names:?}");
    world.with(|state| (state.records_max, state.too_large) = (usize::MAX, None));
    world.commit();

    // the next active controller decides again
    world.set_leader(2, Some(1));
    world.pass(SESSION + Duration::from_millis(1));

    assert_eq!(
        world
            .names()
            .iter()
            .filter(|name| **name == "PartitionChangeRecord")
            .count(),
        6
    );
}

#[test]
fn waiting_requests_fail_when_the_log_ends() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    let mut waits = world.call(&controller, create("t", 1));
    world
        .events
        .send(END)
        .expect("the controller is subscribed");
    world.settle();
    assert_eq!(
        poll(waits.as_mut()),
        Poll::Ready(Err(NotController { leader: None }))
    );

    let mut late: BoxFuture<'static, Answer> =
        Box::pin(async move { controller.call(create("u", 1), None).await });
    assert_eq!(
        poll(late.as_mut()),
        Poll::Ready(Err(NotController { leader: None }))
    );
}

#[test]
fn the_same_entropy_gives_the_same_log() {
    let run = || {
        let (world, controller) = World::with_active_controller();
        world.serve(&controller);
        let mut answer = world.call(&controller, create("t", 3));
        let records = world.with(|state| state.appended.clone());
        world.commit();
        assert_eq!(created(poll(answer.as_mut())), 0);

        let mut image = Image::new();
        for (base, batch) in &records {
            batch
                .iter()
                .zip(base.0..)
                .for_each(|(record, offset)| image.apply(record, Offset(offset)));
        }

        (records, image.topic("t").expect("created").id)
    };
    assert_eq!(run(), run());
}

/// Stands for the end of the log.
const END: MetaEvent = MetaEvent::Leadership(Leadership {
    epoch: LeaderEpoch(i32::MAX),
    leader: None,
    is_self: false,
});

struct Reader(mpsc::UnboundedReceiver<MetaEvent>);

impl Subscription for Reader {
    fn next(&mut self) -> BoxFuture<'_, Option<MetaEvent>> {
        Box::pin(async { self.0.recv().await.filter(|event| *event != END) })
    }
}

impl Log for TestLog {
    fn append(
        &self,
        epoch: LeaderEpoch,
        records: Vec<MetadataRecord>,
    ) -> BoxFuture<'_, Result<Offset, AppendError>> {
        Box::pin(async move {
            if self.with(|state| state.hangs) {
                std::future::pending::<()>().await;
            }

            self.with(|state| {
                if !state.leads || epoch != state.epoch {
                    let leadership = Leadership {
                        epoch: state.epoch,
                        leader: Some(NodeId(7)),
                        is_self: false,
                    };
                    return Err(AppendError::NotLeader(NotLeader {
                        asked: epoch,
                        leadership,
                    }));
                }

                let is_too_large = records
                    .iter()
                    .any(|record| Some(record.name()) == state.too_large);
                if records.len() > state.records_max || is_too_large {
                    return Err(AppendError::TooLarge {
                        bytes: records.len(),
                        max: state.records_max,
                    });
                }

                let base = state.end;
                state.end = base.plus(records.len() as i64);
                state.all.extend(records.iter().cloned());
                state.appended.push((base, records));
                Ok(state.end.plus(-1))
            })
        })
    }

    fn offer_snapshot(&self, _: &Image, _: Timestamp) {}
    fn quorum(&self) -> BoxFuture<'_, Option<milena_metadata::Quorum>> {
        Box::pin(std::future::ready(None))
    }
    fn subscribe(&self) -> Box<dyn Subscription> {
        Box::new(Reader(
            self.with(|state| state.follower.take())
                .expect("there is one subscriber"),
        ))
    }
}

#[test]
fn features_can_be_read_while_the_disk_hangs() {
    let (world, controller) = World::with_active_controller();
    world.serve(&controller);
    world.with(|state| state.hangs = true);
    let mut answer = world.call(&controller, create("t", 1));
    let more: Vec<_> = (0..3)
        .map(|_| world.call(&controller, create("u", 1)))
        .collect();
    assert!(poll(answer.as_mut()).is_pending());

    let mut look = Box::pin(controller.read_summary(|image| image.feature("metadata.version")));
    assert!(matches!(poll(look.as_mut()), Poll::Ready(level) if level > 0));
    drop(more);
}
