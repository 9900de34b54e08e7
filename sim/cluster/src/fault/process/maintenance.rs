//! An operator rolls or balances the cluster while other faults go on, by the rules of
//! `milena cluster roll` and `milena cluster balance`.

use std::time::Duration;

use milena_client::{ClientConfig, HostPort, Move};
use milena_maintenance::{Broker, PartitionState, Placed, Voter, check_stop, plan_balance};
use milena_metadata::Image;
use milena_types::{NodeId, TopicPartition};

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Outage, Target, kind};
use crate::plan::{Args, PORT, Plan};

/// The name of the fault that balances the brokers.
pub const BALANCE: &str = "balance";

/// The time between two looks at the cluster.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long the operator tries to start the moves.
const REQUEST: Duration = Duration::from_secs(3);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "maintenance",
    what: "an operator restarts each node as soon as it may stop, or balances the brokers",
    counter: "did: roll",
    chance: Chance::Between,
    draw: |schedule| {
        // A roll fills much of a run, so few seeds have one.
        if schedule.random.below(4) == 0 {
            let at = schedule.moment() / 2;
            let down = schedule.span(1_000, 2_000_000);
            schedule.add(at, "roll", Args::new().with("down_us", down));

            let at = schedule.moment();
            schedule.add(at, BALANCE, Args::new());
        }
    },
    kinds: &[
        Kind {
            may_be_silent: false,
            target: Target::Cluster,
            ..kind!("roll", Outage, roll)
        },
        Kind {
            may_be_silent: false,
            target: Target::Cluster,
            ..Kind::new(BALANCE, |cluster, _| Box::pin(balance(cluster)))
        },
    ],
};

/// Restarts one node after the other, the active controller last, until the faults end.
async fn roll(cluster: Cluster, args: Outage) {
    let mut members: Vec<(NodeId, Cluster)> = (1..).map(NodeId).zip(cluster.nodes()).collect();
    members.sort_by_key(|(_, member)| member.voters().is_some_and(|(_, leads)| leads));

    for (id, member) in members {
        if !until(&cluster, || may_stop(&member, id)).await {
            return;
        }

        let incarnation = member.node.incarnation();
        member.stop(args.down_us);
        let is_back = || member.is_up() && member.node.incarnation() != incarnation;
        if !until(&cluster, is_back).await {
            return;
        }
        cluster.did("roll");
    }
}

/// Waits until `is_done`. Returns false if the time for faults ends first.
async fn until(cluster: &Cluster, is_done: impl Fn() -> bool) -> bool {
    while cluster.world.now() < cluster.plan().safety() && !cluster.is_healed() {
        if is_done() {
            return true;
        }
        cluster.world.sleep(POLL_INTERVAL).await;
    }
    false
}

fn may_stop(member: &Cluster, id: NodeId) -> bool {
    let Some((numbers, _)) = member.voters() else {
        return false;
    };

    // A voter is caught up if it knows the latest epoch and high watermark.
    let states: Vec<_> = member.nodes().map(|other| other.quorum()).collect();
    let latest = states.iter().max();
    let voters = numbers.into_iter().map(|number| Voter {
        id: NodeId(number as i32 + 1),
        is_caught_up: states.get(number) == latest,
    });
    let voters: Vec<Voter> = voters.collect();

    member.metadata().with_image(|image| {
        let mut partitions = Vec::new();
        for topic in image.topics() {
            for (index, partition) in &topic.partitions {
                partitions.push(PartitionState {
                    topic: &topic.name,
                    index: *index,
                    replicas: &partition.replicas,
                    isr: &partition.isr,
                    min_insync_replicas: member.plan().min_insync_replicas().into(),
                });
            }
        }
        check_stop(id, partitions, &voters).temporary.is_empty()
    })
}

/// Starts the moves of a balance. An operator who reaches no broker gives up.
async fn balance(cluster: Cluster) {
    let plan = cluster.plan();
    let moves = cluster
        .metadata()
        .with_image(|image| balancing_moves(image, &cluster));
    if moves.is_empty() || cluster.is_healed() {
        return;
    }

    let addresses = (0..plan.nodes).map(|index| HostPort {
        host: Plan::node_name(index),
        port: PORT,
    });
    let config = ClientConfig {
        api_timeout: REQUEST,
        request_timeout: REQUEST,
        ..ClientConfig::default()
    };
    let client = cluster.open_client(&cluster.spare_runtime(), addresses.collect(), config);

    if client.reassign(&moves).await.is_ok() {
        cluster.did(BALANCE);
    }
}

fn balancing_moves(image: &Image, cluster: &Cluster) -> Vec<Move> {
    let brokers = image.brokers().map(|broker| Broker {
        id: broker.id,
        is_open: broker.is_active(),
        rack: broker.rack.clone(),
    });
    let brokers: Vec<Broker> = brokers.collect();

    let mut partitions = Vec::new();
    for topic in image.topics() {
        for (index, state) in &topic.partitions {
            let partition = TopicPartition {
                topic: topic.name.clone(),
                partition: *index,
            };
            let is_settled = state.leader.is_some() && !state.is_reassigning();
            partitions.push(Placed {
                is_pinned: !is_settled || !cluster.may_move(&partition),
                partition,
                replicas: state.replicas.clone(),
                bytes: 0,
            });
        }
    }

    let planned = plan_balance(&brokers, &partitions).moves.into_iter();
    let moves = planned.map(|planned| Move {
        partition: planned.partition,
        to: Some(planned.to),
    });
    moves.collect()
}
