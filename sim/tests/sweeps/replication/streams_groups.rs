//! A streams group while its brokers fail. A coordinator that takes over must judge the topology by
//! the topics of the cluster, not by what it knew when it began to load the group: else the members
//! lose all tasks.

use std::collections::BTreeSet;

use milena_client::{
    GroupState, InternalTopic, StreamsMember, StreamsMemberConfig, Subtopology, Tasks,
};

use super::*;

const GROUP: &str = "counter";
/// No session ends during a fault, so every change of tasks has another cause.
const SETTINGS: &str = "offsets.topic.num.partitions=1\ngroup.streams.num.standby.replicas=1\n\
    group.streams.min.heartbeat.interval.ms=200\ngroup.streams.heartbeat.interval.ms=200\n\
    group.streams.max.session.timeout.ms=200000\ngroup.streams.session.timeout.ms=200000";
const SETTLING: Duration = Duration::from_secs(30);

/// What the members have been told.
#[derive(Clone, Default, PartialEq, Debug)]
struct Told {
    tasks: BTreeMap<&'static str, Tasks>,
    changes: usize,
}

fn start_member(cluster: &Cluster, process: &'static str, told: Arc<Mutex<Told>>) {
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

    let client = cluster.client();
    let world = cluster.world.clone();
    cluster.clients.spawn("streams-member", async move {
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
async fn stable_epoch(cluster: &Cluster) -> Option<i32> {
    cluster.world.sleep(SETTLING).await;
    let client = cluster.client();
    let all = cluster
        .clients
        .run(|_| async move { client.describe_groups(&[GROUP]).await })
        .await;
    let group = all
        .expect("it runs")
        .expect("an answer")
        .remove(GROUP)
        .expect("a result")
        .expect("a group");
    assert_eq!(group.state, GroupState::Stable);
    group.epoch
}

#[test]
fn a_streams_group_forms_under_faults_and_keeps_its_tasks_when_all_brokers_restart() {
    for seed in 0..SEEDS / 3 {
        let result = run(seed, LIMIT, |world| async move {
            let cluster = Cluster::start(&world, SETTINGS).await;
            let told = Arc::default();
            for process in ["a", "b", "c"] {
                start_member(&cluster, process, Arc::clone(&told));
                world
                    .sleep(Duration::from_millis(world.random(Salt::Faults).below(500)))
                    .await;
                inject_fault(&cluster).await;
            }
            let now = || told.lock().expect("unpoisoned").clone();
            let epoch = stable_epoch(&cluster).await;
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
            for member in &cluster.members {
                member.node.kill();
                world.sleep(SETTLING / 3).await;
                cluster.heal();
                world.sleep(SETTLING / 3).await;
            }
            cluster
                .members
                .iter()
                .for_each(|member| member.node.power_loss());
            world.sleep(Duration::from_secs(1)).await;
            cluster.heal();
            assert_eq!((stable_epoch(&cluster).await, now()), (epoch, before));
        });
        result.expect();
    }
}
