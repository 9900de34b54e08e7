//! Something happens to a member of a consumer group: its process is paused, its application takes
//! long for a record, or it is cut off from the brokers. `draw/groups.rs` draws it.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_world::Node;

use crate::fault::impact::RETRANSMISSION;
use crate::observation::Observation;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::act::DISTURB_MEMBER;
use crate::plan::typed::{arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{MemberKey, RunContext};

/// How often it looks whether all faults were repaired.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: DISTURB_MEMBER,
    what: "pauses a member of a consumer group, keeps its application busy, or cuts it off from \
           the brokers",
    guarantees: &["G1", "G7", "G10"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct DisturbMemberArgs {
        group: u16,
        member: u16,
        us: u64,
        how: Disturbance,
    }
}

words! {
    /// What happens to the member.
    Disturbance {
        Frozen = "frozen",
        Busy = "busy",
        Cut = "cut",
        Mute = "mute",
        Deaf = "deaf",
    }
}

async fn run(context: RunContext, _: Runtime, args: DisturbMemberArgs) {
    let cluster = context.cluster.clone();
    cluster.spawn(
        "disturb-member",
        async move { disturb(&context, args).await },
    );
}

async fn disturb(context: &RunContext, args: DisturbMemberArgs) {
    let member = MemberKey {
        group: args.group,
        member: args.member,
    };
    let running = context
        .members
        .machines()
        .into_iter()
        .find(|(key, node)| *key == member && node.is_up());
    let Some((_, machine)) = running else { return };

    let world = &context.cluster.world;
    let until = world.now() + Duration::from_micros(args.us);
    context.observe(&Observation::Did {
        what: DISTURB_MEMBER,
    });
    context.disrupt(Scope::Groups, until - world.now() + RETRANSMISSION);

    match args.how {
        Disturbance::Busy => return context.members.keep_busy(member, until),
        Disturbance::Frozen => machine.pause(),
        Disturbance::Cut | Disturbance::Mute | Disturbance::Deaf => {
            cut(context, &machine, args.how, true)
        }
    }

    while world.now() < until && !context.cluster.is_healed() {
        world.sleep(LOOK_INTERVAL).await;
    }

    machine.resume();
    if args.how != Disturbance::Frozen {
        cut(context, &machine, args.how, false);
    }
}

/// Blocks or unblocks the links between a member and all nodes: what it sends, what it receives, or
/// both.
fn cut(context: &RunContext, machine: &Node, how: Disturbance, blocked: bool) {
    let cluster = &context.cluster;
    for node in cluster.members().map(|member| member.node) {
        if how != Disturbance::Deaf {
            cluster
                .world
                .link(machine, &node, |link| link.blocked = blocked);
        }

        if how != Disturbance::Mute {
            cluster
                .world
                .link(&node, machine, |link| link.blocked = blocked);
        }
    }
}
