//! Faults that replace a coordinator or the leader of a queue right after one of its steps. The
//! time until such a step is committed, or its markers are written, is too short to be hit by chance.
//!
//! The fault waits until its node takes the step. It strikes all partitions of the coordinators'
//! topic that the node leads, and so the one with that step.

use std::time::Duration;

use milena_client::{Client, ClientConfig, HostPort, Move};
use milena_types::{NodeId, TopicPartition};

use super::process::quorum_timing::{cut_off, until_step};
use crate::cluster::Cluster;
use crate::fault::{Act, Chance, Family, FaultSchedule, Kind, Target};
use crate::plan::topics::GROUPS_TOPIC;
use crate::plan::transactions::STATE_TOPIC;
use crate::plan::typed::{Argument, Arguments, arguments, words};
use crate::plan::{Args, DataLoss, PORT, Plan, queues};
use crate::probes::{
    GROUP_STEPS, SHARE_GROUP_STEPS, SHARE_LEADER_STEPS, SHARE_STATE_STEPS, Step, TRANSACTION_STEPS,
};

const GROUP_COORDINATOR: &str = "group-coordinator";
const TRANSACTION_COORDINATOR: &str = "transaction-coordinator";
const SHARE_COORDINATOR: &str = "share-coordinator";
const SHARE_GROUP_COORDINATOR: &str = "share-group-coordinator";
const SHARE_LEADER: &str = "share-leader";

words! {
    /// What happens to the coordinator, for `us` microseconds.
    How {
        Kill = "kill",
        Power = "power",
        /// Its node is cut off from the others, and goes on as if it led.
        Cut = "cut",
        /// Another replica leads.
        Elect = "elect",
        /// Its node has no replica.
        Move = "move",
        /// A follower is frozen and loses its replica. The same broker leads in a new epoch, while
        /// the markers of the old one wait for that follower (KAFKA-16352).
        Epoch = "epoch",
    }
}

arguments! {
    /// The arguments beside `after`, whose words differ between the kinds.
    pub(super) struct Aimed {
        delay_us: Duration,
        us: Duration,
        how: How,
    }
}

/// The time limit of the operator's requests.
const REQUEST: Duration = Duration::from_secs(1);
/// How long the operator waits before it looks at the replicas again.
const AGAIN: Duration = Duration::from_millis(250);
/// For so long after the repair, a request that the operator has given up may still arrive.
const LATE: Duration = Duration::from_secs(15);

/// The family for group coordinators.
pub const GROUPS: Family = Family {
    name: GROUP_COORDINATOR,
    what: "a group coordinator crashes, is cut off, moved or elected again right after it has \
           loaded or written a record",
    counter: "did: group-coordinator",
    chance: Chance::Aimed,
    draw: |schedule| draw(schedule, GROUP_COORDINATOR, &GROUP_STEPS),
    kinds: &[Kind {
        words: &[("after", &step_names(GROUP_STEPS)), ("how", How::WORDS)],
        ..aimed(GROUP_COORDINATOR, |cluster, args| {
            Box::pin(strike(cluster, args, GROUP_COORDINATOR))
        })
    }],
};

/// The family for transaction coordinators.
pub(crate) const TRANSACTIONS: Family = Family {
    name: TRANSACTION_COORDINATOR,
    what: "a transaction coordinator crashes, is cut off, moved or elected again right after a \
           step of a transaction",
    counter: "did: transaction-coordinator",
    chance: Chance::Aimed,
    draw: |schedule| draw(schedule, TRANSACTION_COORDINATOR, &TRANSACTION_STEPS),
    kinds: &[Kind {
        words: &[
            ("after", &step_names(TRANSACTION_STEPS)),
            ("how", How::WORDS),
        ],
        ..aimed(TRANSACTION_COORDINATOR, |cluster, args| {
            Box::pin(strike(cluster, args, TRANSACTION_COORDINATOR))
        })
    }],
};

/// The family for share coordinators.
pub(crate) const SHARE_STATE: Family = Family {
    name: SHARE_COORDINATOR,
    what: "a share coordinator crashes, is cut off, moved or elected again right after it has \
           loaded, written a snapshot or pruned its log",
    counter: "did: share-coordinator",
    chance: Chance::Aimed,
    draw: |schedule| draw(schedule, SHARE_COORDINATOR, &SHARE_STATE_STEPS),
    kinds: &[Kind {
        words: &[
            ("after", &step_names(SHARE_STATE_STEPS)),
            ("how", How::WORDS),
        ],
        ..aimed(SHARE_COORDINATOR, |cluster, args| {
            Box::pin(strike(cluster, args, SHARE_COORDINATOR))
        })
    }],
};

/// The family for the coordinators of share groups.
pub(crate) const SHARE_GROUPS: Family = Family {
    name: SHARE_GROUP_COORDINATOR,
    what: "the same happens to the coordinator of a share group while it changes share state",
    counter: "did: share-group-coordinator",
    chance: Chance::Aimed,
    draw: |schedule| draw(schedule, SHARE_GROUP_COORDINATOR, &SHARE_GROUP_STEPS),
    kinds: &[Kind {
        words: &[
            ("after", &step_names(SHARE_GROUP_STEPS)),
            ("how", How::WORDS),
        ],
        ..aimed(SHARE_GROUP_COORDINATOR, |cluster, args| {
            Box::pin(strike(cluster, args, SHARE_GROUP_COORDINATOR))
        })
    }],
};

/// The family for the leaders of queues.
pub(crate) const SHARE_LEADERS: Family = Family {
    name: SHARE_LEADER,
    what: "the leader of a queue crashes, is cut off, moved or elected again right after it has \
           loaded, released or given up records",
    counter: "did: share-leader",
    chance: Chance::Aimed,
    draw: |schedule| draw(schedule, SHARE_LEADER, &SHARE_LEADER_STEPS),
    kinds: &[Kind {
        words: &[
            ("after", &step_names(SHARE_LEADER_STEPS)),
            ("how", How::WORDS),
        ],
        target: Target::PartOfPlan,
        ..aimed(SHARE_LEADER, |cluster, args| {
            Box::pin(strike(cluster, args, SHARE_LEADER))
        })
    }],
};

const fn aimed(name: &'static str, act: Act) -> Kind {
    Kind {
        data_loss: DataLoss::Unsynced,
        moves_coordinators: true,
        ..Kind::new(name, act).taking::<Aimed>()
    }
}

/// The names of `steps` in plans.
pub(super) const fn step_names<const N: usize>(steps: [Step; N]) -> [&'static str; N] {
    let mut words = [""; N];
    let mut index = 0;
    while index < N {
        words[index] = steps[index].word;
        index += 1;
    }
    words
}

fn draw(schedule: &mut FaultSchedule<'_>, kind: &str, steps: &[Step]) {
    for _ in 0..=schedule.times() {
        // an election is over sooner than a restart, so a run has room for more of them
        let how = if schedule.nodes == 1 {
            schedule.pick(&[How::Kill, How::Power])
        } else if schedule.random.below(2) == 0 {
            schedule.pick(How::ALL)
        } else {
            schedule.pick(&[How::Elect, How::Epoch])
        };
        let us = match how {
            How::Cut => schedule.random.between(500_000, 5_000_000),
            How::Epoch => schedule.random.between(50_000, 400_000),
            _ => schedule.span(1_000, 500_000),
        };

        let args = Args::new()
            .with("after", schedule.pick(steps).word)
            .with("how", how)
            .with(
                "delay_us",
                schedule.random.below(2) * schedule.span(10, 5_000),
            )
            .with("us", us);

        // it is unknown here which node takes the step
        let at = schedule.moment();
        for node in 0..schedule.nodes {
            schedule.add(at, kind, args.clone().with("node", node));
        }
    }
}

async fn strike(cluster: Cluster, args: Args, kind: &'static str) {
    let (topic, steps) = match kind {
        GROUP_COORDINATOR => (GROUPS_TOPIC.to_owned(), &GROUP_STEPS[..]),
        TRANSACTION_COORDINATOR => (STATE_TOPIC.to_owned(), &TRANSACTION_STEPS[..]),
        SHARE_COORDINATOR => (queues::STATE_TOPIC.to_owned(), &SHARE_STATE_STEPS[..]),
        SHARE_GROUP_COORDINATOR => (GROUPS_TOPIC.to_owned(), &SHARE_GROUP_STEPS[..]),
        _ => {
            // A mark does not tell its queue, so an operator moves the first one.
            let Some(queue) = cluster.plan().queues().into_iter().next() else {
                return;
            };
            (Plan::topic_name(queue.topic()), &SHARE_LEADER_STEPS[..])
        }
    };
    let Some(Aimed { us: span, how, .. }) = after_step(&cluster, &args, kind, steps).await else {
        return;
    };

    match how {
        How::Kill => cluster.kill(span),
        How::Power => cluster.power_loss(span),
        How::Cut => cut_off(&cluster, 0, span).await,
        How::Elect | How::Move | How::Epoch => {
            let Some(operator) = Operator::new(cluster, &topic) else {
                return;
            };

            match how {
                How::Elect => operator.elect_another(span).await,
                How::Move => operator.move_away(span).await,
                _ => operator.raise_epoch(span).await,
            }
            operator.keep_replicas().await;
        }
    }
}

/// Waits until the fault's node has taken the step that `after` names, and then for `delay_us`.
/// Returns how to strike, or `None` once the faults have ended.
pub(super) async fn after_step(
    cluster: &Cluster,
    args: &Args,
    kind: &'static str,
    steps: &[Step],
) -> Option<Aimed> {
    let aimed = Aimed::of(args);
    let names: Vec<&str> = steps.iter().map(|step| step.word).collect();
    let step = steps[args.position("after", &names).expect("a known step")];
    if !until_step(cluster, step.mark, aimed.delay_us).await {
        return None;
    }

    cluster.world.note("fault", format_args!("{kind}{args}"));
    cluster.did(kind);
    Some(aimed)
}

/// Changes the partitions of a coordinator, as an operator does.
struct Operator {
    cluster: Cluster,
    /// The coordinator's broker.
    leader: NodeId,
    /// The partitions that it leads, each with all replicas, its own first.
    partitions: Vec<(TopicPartition, Vec<NodeId>)>,
}

impl Operator {
    /// `None` if the node leads no partition of `topic` that has all its replicas.
    fn new(cluster: Cluster, topic: &str) -> Option<Operator> {
        let plan = cluster.plan();
        let leader = cluster.node_id();

        let mut partitions = Vec::new();
        cluster.metadata().with_image(|image| {
            let topic = image.topic(topic)?;
            for (index, state) in &topic.partitions {
                let partition = TopicPartition {
                    topic: topic.name.clone(),
                    partition: *index,
                };
                let is_whole =
                    state.replicas.len() == usize::from(plan.replicas()) && !state.is_reassigning();
                let may_move = cluster.may_move(&partition);

                if state.leader == Some(leader) && is_whole && may_move {
                    let mut replicas = state.replicas.clone();
                    replicas.sort_by_key(|replica| *replica != leader);
                    partitions.push((partition, replicas));
                }
            }
            Some(())
        })?;

        (!partitions.is_empty()).then_some(Operator {
            cluster,
            leader,
            partitions,
        })
    }

    /// Lets the next replica lead for `span`.
    async fn elect_another(&self, span: Duration) {
        let rotated = |replicas: &[NodeId]| [&replicas[1..], &replicas[..1]].concat();
        if self.assign(rotated).await && self.elect().await {
            self.cluster.did("coordinator: another one was elected");
        }

        self.cluster.world.sleep(span).await;
        if self.assign(<[NodeId]>::to_vec).await {
            self.elect().await;
        }
    }

    /// Takes the replicas from the coordinator's broker for `span`.
    async fn move_away(&self, span: Duration) {
        if self.remove(self.leader).await {
            self.cluster.did("coordinator: its partition was moved");
        }
        self.cluster.world.sleep(span).await;
    }

    /// Freezes a follower for `span` and takes its replicas, which begins a new leader epoch.
    async fn raise_epoch(&self, span: Duration) {
        // the active controller must go on, since it decides the new epoch
        let (_, replicas) = &self.partitions[0];
        let can_be_frozen = |member: &Cluster| {
            let is_active_controller = member.voters().is_some_and(|(_, leads)| leads);
            replicas[1..].contains(&member.node_id()) && !is_active_controller
        };
        let Some(follower) = self.cluster.members().find(can_be_frozen) else {
            return;
        };

        let world = self.cluster.world.clone();
        let frozen = follower.node.clone();
        frozen.pause();
        self.cluster.spawn("fault", async move {
            world.sleep(span).await;
            frozen.resume();
        });

        if self.remove(follower.node_id()).await && follower.node.is_silent() {
            self.cluster.did("coordinator: a new epoch on its broker");
        }
        self.cluster.world.sleep(span).await;
    }

    /// Gives the partitions their replicas back whenever they lack one, since the last checks of a
    /// run may take a node away.
    async fn keep_replicas(&self) {
        let world = &self.cluster.world;
        let lacks_replicas = |(tp, replicas): &(TopicPartition, Vec<NodeId>)| {
            let metadata = self.cluster.metadata();
            let state = metadata.partition(tp.topic.as_str(), tp.partition);
            state.is_some_and(|state| state.replicas.len() - state.removing.len() < replicas.len())
        };

        loop {
            if self.partitions.iter().any(lacks_replicas) {
                self.assign(<[NodeId]>::to_vec).await;
            } else if world.now() >= self.cluster.plan().safety() + LATE {
                return;
            }
            world.sleep(AGAIN).await;
        }
    }

    /// Removes the replicas of `broker`, if enough others are left to acknowledge.
    async fn remove(&self, broker: NodeId) -> bool {
        let without = |replicas: &[NodeId]| {
            let others = replicas.iter().filter(|replica| **replica != broker);
            others.copied().collect()
        };
        self.cluster.plan().replicas() > 2 && self.assign(without).await
    }

    /// Reassigns each partition to the `target` of its replicas. Returns whether that was accepted.
    async fn assign(&self, target: impl Fn(&[NodeId]) -> Vec<NodeId>) -> bool {
        let mut moves = Vec::new();
        for (partition, replicas) in &self.partitions {
            moves.push(Move {
                partition: partition.clone(),
                to: Some(target(replicas)),
            });
        }

        let rejected = self.client().reassign(&moves).await;
        rejected.is_ok_and(|rejected| rejected.is_empty())
    }

    /// Elects the preferred leaders. Returns whether a leader has changed.
    async fn elect(&self) -> bool {
        let partitions: Vec<_> = self.partitions.iter().map(|(tp, _)| tp.clone()).collect();
        let elected = self.client().elect_leaders(Some(&partitions), false).await;
        elected.is_ok_and(|count| count > 0)
    }

    /// A new client that knows only brokers that answer, so that it does not miss the moment.
    fn client(&self) -> Client {
        let away = self.cluster.away();
        let mut addresses = Vec::new();
        for (index, member) in (0..).zip(self.cluster.members()) {
            let answers = member.is_up() && !member.node.is_silent() && !away.contains(&index);
            if answers || member.node_id() == self.leader {
                addresses.push(HostPort {
                    host: self.cluster.host(index),
                    port: PORT,
                });
            }
        }

        let config = ClientConfig {
            api_timeout: REQUEST,
            request_timeout: REQUEST,
            ..ClientConfig::default()
        };
        let runtime = self.cluster.spare_runtime();
        self.cluster.open_client(&runtime, addresses, config)
    }
}
