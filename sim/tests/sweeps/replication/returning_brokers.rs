//! Who may lead after all brokers were away: not one that has lost its logs, and not one for which
//! another process has fetched. The oracles notice if a wrong leader costs acknowledged records.

use std::time::Duration;

use milena_log::names::META_PROPERTIES;
use milena_log::partition_metadata;
use milena_node::{Format, Formatting};
use milena_sim::cluster::Cluster;
use milena_sim::plan::DATA;
use milena_types::Uuid;
use milena_world::start;

use super::operator::{FAILOVER_MS, PARTITIONS, power_off};
use super::{SEEDS, plan, run_script, sweep};

const WORKLOAD: &str =
    "\ntopic partitions=3 internal.segment.bytes=4000\nproducer records=600 pause_us=30000";

/// The third broker is paused while another process with its id tries to register. Then the others
/// lose power, and the third one becomes leader.
#[test]
fn a_broker_with_a_duplicate_id_is_not_registered() {
    for seed in 0..SEEDS {
        let result = run_script(plan(seed, WORKLOAD), async |operator| {
            let (third, others) = operator.brokers.split_last().unwrap();
            let duplicate = start_duplicate(third);
            operator.sleep_ms(operator.random.below(1_000)).await;

            // shorter than its session
            third.node.pause();
            operator.sleep_ms(operator.random.between(500, 1_500)).await;
            duplicate.kill();
            others.iter().for_each(power_off);
            third.node.resume();

            operator.sleep_ms(FAILOVER_MS).await;
            operator.run.finish().await;
        });

        let mark = "a second broker wanted the id of one that is alive";
        let was_refused = result.marks.contains_key(mark);
        result.expect();
        assert!(was_refused, "seed {seed}");
    }
}

/// Starts a machine with empty disks that has the settings of `broker` by mistake.
fn start_duplicate(broker: &Cluster) -> milena_world::Node {
    // These listeners fit either machine.
    broker.add_properties("listeners=PLAINTEXT://:9092,BROKERS://:9094");
    let machine = broker.world.node("duplicate");
    let broker = broker.clone();

    machine.boot(start(move |runtime| {
        let config = broker.config();
        let cluster_id = broker.stored_cluster_id().unwrap();
        async move {
            let formatting = Formatting::of_the_rest(&cluster_id, Format::Configured);
            milena_node::format(&runtime, &config, formatting)
                .await
                .unwrap();
            assert!(milena_node::Node::start(&runtime, config).await.is_err());
        }
    }));
    machine
}

/// All brokers lose power once their logs are `age_ms` old or older. One comes back first, after
/// `damage` to its disk.
fn first_back_does_not_lead(
    count: u64,
    age_ms: u64,
    damage: impl AsyncFnOnce(&Cluster) + Copy + Send + 'static,
) {
    let marks = ["a log that the metadata lists was missing"];
    sweep(count, WORKLOAD, &marks, async move |operator| {
        operator
            .sleep_ms(age_ms + operator.random.below(2_000))
            .await;
        operator.brokers.iter().for_each(power_off);

        // The recovery points of the damaged disk promise logs that are gone.
        operator.run.judge().suspend(&["witness-overclaims"]);
        let damaged = operator.random.pick(&operator.brokers);
        damage(damaged).await;
        damaged.let_start();

        operator.sleep_ms(FAILOVER_MS).await;
        operator.run.finish().await;
    });
}

#[test]
fn a_broker_with_an_empty_disk_of_the_same_id_does_not_lead() {
    first_back_does_not_lead(SEEDS, 500, async |broker| {
        let identity = broker.disk().contents(META_PROPERTIES).unwrap();
        broker.replace_disk();
        broker.disk().write_durable(META_PROPERTIES, &identity);
    });
}

#[test]
fn a_broker_whose_log_is_of_another_topic_does_not_lead() {
    first_back_does_not_lead(SEEDS, 500, async |broker| {
        let other_topic = partition_metadata::encode(Uuid([7; 16]));
        for partition in broker.plan().partitions() {
            let path = format!("{partition}/partition.metadata");
            broker.disk().write_durable(&path, other_topic.as_bytes());
        }
    });
}

/// Kafka would make it leader, and the others would truncate all their records.
#[test]
fn a_broker_with_a_missing_log_does_not_lead() {
    // Until a checkpoint names it, a removed log passes for one that was never made.
    first_back_does_not_lead(4, 3_000, async |broker| {
        broker.node.boot_idle();
        let renamed = broker.node.run(|runtime| async move {
            let disk = runtime.storage.mount(DATA).await?;
            disk.rename("t0-0", "elsewhere").await?;
            disk.sync_dir("").await
        });
        renamed.await.expect("it runs").expect("the disk is whole");
        broker.node.kill();
    });
}

/// All brokers lose power, in every other run the controller too, and one broker stays down. One
/// replica in the ISR is enough, so the others must not be ignored as if that broker had gone on
/// alone.
#[test]
fn partitions_get_a_leader_without_a_broker_that_stays_down() {
    for seed in 0..SEEDS {
        let restarts_controller = seed.is_multiple_of(2);
        let mut plan = plan(seed, WORKLOAD);
        plan.lone_acks = true;

        let result = run_script(plan, async move |operator| {
            operator.create_topic().await;
            operator.sleep_ms(operator.random.below(1_500)).await;
            operator.brokers.iter().for_each(power_off);

            if restarts_controller {
                operator.run.cluster().at(3).power_loss(Duration::ZERO);
                operator.sleep_ms(operator.random.below(1_000)).await;
            } else {
                operator
                    .sleep_ms(operator.random.between(4_000, 7_000))
                    .await;
            }

            operator.brokers.iter().for_each(Cluster::let_start);
            operator.random.pick(&operator.brokers).keep_down();
            for partition in 0..PARTITIONS {
                operator.write(partition, 5, 5).await;
            }
            operator.run.finish().await;
        });

        let mark = "a crashed broker's registration waited for others";
        let has_waited = result.marks.contains_key(mark);
        result.expect();
        assert_eq!(has_waited, restarts_controller, "seed {seed}");
    }
}
