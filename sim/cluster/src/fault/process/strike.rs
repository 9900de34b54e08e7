//! A fault that aims. It waits for a step of the cluster, strikes the node that has a role at that
//! moment, and ends just before or just after the others react. Each node has the same fault in the
//! plan, and only the one with the role is struck. So replay and shrinking need nothing else.

use std::time::Duration;

use milena_runtime::select;
use milena_world::Node;

use super::quorum_timing::cut_off_until;
use crate::cluster::Cluster;
use crate::fault::impact::{Impact, RETRANSMISSION};
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::plan::typed::{arguments, words};
use crate::plan::{Args, DataLoss, Plan};
use crate::probes::METADATA_WRITTEN;

/// The kind.
const NAME: &str = "strike";

/// How many strikes a run has.
const STRIKES: u64 = 7;

/// How often it looks whether the others have reacted.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a leader, a follower or the active controller fails at a step of the cluster, until just \
           before or after the others react",
    counter: "did: strike",
    chance: Chance::Aimed,
    draw,
    kinds: &[Kind {
        data_loss: DataLoss::Unsynced,
        target: crate::fault::Target::PartOfPlan,
        impact: |_| Impact::Brief(RETRANSMISSION),
        ..kind!(NAME, Strike, strike)
    }],
};

arguments! {
    struct Strike {
        /// How long it lasts at most, in tenths of a broker's session. It ends `delay_us` after the
        /// others have taken the role from the node.
        tenths: u32,
        delay_us: Duration,
        role: Role,
        after: After,
        how: How,
    }
}

words! {
    /// Who is struck. Replicas are those of the first partition of the first topic.
    Role {
        Leader = "leader",
        /// The first one that is in sync.
        Follower = "follower",
        Controller = "controller",
    }
}

words! {
    /// The step that it waits for, for one session at most.
    After {
        Roll = "roll",
        Truncation = "truncation",
        Handover = "handover",
        Shrink = "shrink",
        Proposal = "proposal",
        Growth = "growth",
        Activation = "activation",
        /// The active controller then mostly has a record that no other voter has.
        Decision = "decision",
    }
}

words! {
    /// What happens to the node.
    How {
        Kill = "kill",
        Power = "power",
        Cut = "cut",
        Pause = "pause",
    }
}

/// Strikes come about a session apart, so each meets the one before or the recovery from it.
fn draw(schedule: &mut FaultSchedule<'_>) {
    let gap_us = schedule.duration_us / STRIKES;

    for number in 0..STRIKES {
        let is_noticed = schedule.random.below(3) > 0;
        let role = schedule.pick(&[Role::Leader, Role::Leader, Role::Follower, Role::Controller]);
        let any_step = schedule.pick(After::ALL);
        let after = match role {
            Role::Controller => schedule.pick(&[any_step, After::Decision]),
            Role::Leader | Role::Follower => any_step,
        };

        let strike = Strike {
            tenths: if is_noticed {
                40
            } else {
                schedule.random.between(5, 10) as u32
            },
            delay_us: Duration::from_micros(schedule.span(100, 100_000)),
            role,
            after,
            how: schedule.pick(How::ALL),
        };

        let at_us = number * gap_us + schedule.random.below(gap_us);
        for node in 0..schedule.nodes {
            schedule.add(at_us, NAME, Args::from(strike).with("node", node));
        }
    }
}

async fn strike(cluster: Cluster, args: Strike) {
    let world = &cluster.world;
    let session = cluster.plan().session();
    let mark = match args.after {
        After::Roll => "log: a segment was rolled",
        After::Truncation => "a follower cut its log",
        After::Handover => "a leader became a follower",
        After::Shrink => "an ISR shrank",
        After::Proposal => "a leader proposed to add a follower to the ISR",
        After::Growth => "an ISR grew",
        After::Activation => "a controller became active",
        After::Decision => METADATA_WRITTEN,
    };
    let step = async {
        // Followers write the metadata log too, but only what their leader already has.
        let mut writer = world.next_mark(mark).await;
        while args.after == After::Decision && !is_active_controller(&cluster, &writer) {
            writer = world.next_mark(mark).await;
        }
    };
    let is_at_step = select! {
        () = step => true,
        () = world.sleep(session) => false,
    };
    if cluster.is_healed() || !cluster.is_up() || !has_role(&cluster, args.role) {
        return;
    }

    let name = cluster.node.name();
    world.note(
        "fault",
        format_args!("{NAME} hits {name}, the {}", args.role),
    );
    cluster.did(NAME);
    if is_at_step && args.after == After::Decision && args.role == Role::Controller {
        cluster.did("strike: after a decision");
    }

    let longest = session * args.tenths / 10;
    let reaction = async {
        while !has_lost_role(&cluster, args.role) {
            world.sleep(POLL_INTERVAL).await;
        }
        world.sleep(args.delay_us).await;
        cluster.did("strike: the others reacted");
    };
    let end = async {
        select! {
            () = reaction => {}
            () = world.sleep(longest) => {}
        }
    };

    match args.how {
        How::Kill => cluster.kill(longest),
        How::Power => cluster.power_loss(longest),
        How::Pause => cluster.node.pause(),
        How::Cut => return cut_off_until(&cluster, 0, end).await,
    }
    end.await;
    match args.how {
        How::Pause => cluster.node.resume(),
        _ => cluster.end_downtime(),
    }
}

fn has_role(cluster: &Cluster, role: Role) -> bool {
    let own = Some(cluster.node_id());
    let partition = cluster
        .metadata()
        .partition(&Plan::topic_name(0), Default::default());

    match (role, partition) {
        (Role::Controller, _) => leads_quorum(cluster),
        (Role::Leader, Some(partition)) => partition.leader == own,
        (Role::Follower, Some(partition)) => {
            let mut in_sync = partition.isr.iter().copied();
            in_sync.find(|id| Some(*id) != partition.leader) == own
        }
        (_, None) => false,
    }
}

/// A controller that is cut off believes for a while that it leads, so the others are asked.
fn has_lost_role(cluster: &Cluster, role: Role) -> bool {
    if role != Role::Controller {
        return !has_role(cluster, role);
    }
    let mut others = cluster
        .nodes()
        .filter(|one| one.node_id() != cluster.node_id());
    others.any(|other| leads_quorum(&other))
}

fn is_active_controller(cluster: &Cluster, machine: &Node) -> bool {
    let mut nodes = cluster.nodes();
    nodes.any(|one| one.node.index() == machine.index() && leads_quorum(&one))
}

fn leads_quorum(node: &Cluster) -> bool {
    node.voters().is_some_and(|(_, leads)| leads)
}
