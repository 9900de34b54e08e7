//! A streams group while its brokers fail. A coordinator that takes over must judge the topology by
//! the topics of the cluster, not by what it knew when it began to load the group: else the members
//! lose all tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_client::{
    Client, ClientConfig, GroupState, HostPort, InternalTopic, StreamsMember, StreamsMemberConfig,
    Subtopology, Tasks,
};
use milena_sim::plan::PORT;

use super::operator::{Operator, TOPIC};
use super::sweep;

const GROUP: &str = "counter";
/// No session ends during a fault, so every change of tasks has another cause.
const SETTINGS: &str = "offsets.topic.num.partitions=1 group.streams.num.standby.replicas=1 \
    group.streams.min.heartbeat.interval.ms=200 group.streams.heartbeat.interval.ms=200 \
    group.streams.max.session.timeout.ms=200000 group.streams.session.timeout.ms=200000";
const SETTLING: Duration = Duration::from_secs(30);

/// What the members have been told.
#[derive(Clone, Default, PartialEq, Debug)]
struct Told {
    tasks: BTreeMap<&'static str, Tasks>,
    changes: usize,
}

fn start_member(operator: &Operator, process: &'static str, told: Arc<Mutex<Told>>) {
    let mut first = Subtopology::default();
    let mut second = Subtopology::default();
    first.sources.insert(TOPIC.to_owned());
    first.repartition_sinks.insert("keyed".to_owned());
    second
        .repartition_sources
        .insert("keyed".to_owned(), InternalTopic::default());
    second
        .changelogs
        .insert("counts".to_owned(), InternalTopic::default());

    let config = StreamsMemberConfig::new(
        GROUP,
        process,
        [("0".into(), first), ("1".into(), second)].into(),
    );

    let cluster = operator.run.cluster();
    let addresses = (0..3).map(|index| HostPort {
        host: cluster.host(index),
        port: PORT,
    });
    let patient = ClientConfig {
        request_timeout: Duration::from_secs(5),
        api_timeout: Duration::from_secs(300),
        ..ClientConfig::default()
    };
    let client = Client::new(&cluster.spare_runtime(), addresses.collect(), patient);

    let world = operator.world.clone();
    cluster.spawn("streams-member", async move {
        let mut member = StreamsMember::new(&client, config);
        let mut running = Tasks::default();
        loop {
            let answer = member
                .heartbeat(&running)
                .await
                .expect("a member is never fenced");

            // it starts new tasks at once, and takes its time to stop the others
            running.active.extend(answer.tasks.active.iter().cloned());
            record(&told, process, &running);
            world.sleep(answer.heartbeat_interval).await;
            running = answer.tasks;
            record(&told, process, &running);
        }
    });
}

fn record(told: &Mutex<Told>, process: &'static str, running: &Tasks) {
    let mut told = told.lock().expect("unpoisoned");
    if told.tasks.insert(process, running.clone()).as_ref() != Some(running) {
        told.changes += 1;
    }

    let mut active = BTreeSet::new();
    assert!(
        told.tasks
            .values()
            .flat_map(|of| &of.active)
            .all(|task| active.insert(task)),
        "G1: {told:?}"
    );
}

/// The epoch of the group, which must be stable.
async fn stable_epoch(operator: &Operator) -> Option<i32> {
    operator.world.sleep(SETTLING).await;
    let all = operator.run.client().describe_groups(&[GROUP]).await;
    let group = all
        .expect("an answer")
        .remove(GROUP)
        .expect("a result")
        .expect("a group");
    assert_eq!(group.state, GroupState::Stable);
    group.epoch
}

#[test]
fn a_streams_group_forms_under_faults_and_keeps_its_tasks_when_all_brokers_restart() {
    let faults = [
        "kill down_us",
        "power down_us",
        "pause us",
        "node-cut other=-1 way=both us",
        "node-cut other=3 way=both us",
    ];

    sweep(4, SETTINGS, &[], async move |operator| {
        operator.create_topic().await;
        let told = Arc::default();
        for process in ["a", "b", "c"] {
            start_member(operator, process, Arc::clone(&told));
            operator.sleep_ms(operator.random.below(500)).await;
            operator.strike(&faults).await;
        }

        let now = || told.lock().expect("unpoisoned").clone();
        let epoch = stable_epoch(operator).await;
        let before: Told = now();
        assert!(
            before.tasks.values().all(|tasks| tasks.active.len() == 2),
            "{before:?}"
        );
        assert_eq!(
            before
                .tasks
                .values()
                .map(|tasks| tasks.standby.len())
                .sum::<usize>(),
            3
        );

        // while a broker stays down, no later change of the metadata corrects what a
        // coordinator has loaded
        for broker in &operator.brokers {
            broker.kill(SETTLING / 3);
            operator.world.sleep(SETTLING * 2 / 3).await;
        }
        for broker in &operator.brokers {
            broker.power_loss(Duration::from_secs(1));
        }
        assert_eq!((stable_epoch(operator).await, now()), (epoch, before));
    });
}
