//! Something happens to a member of a consumer group: its process is paused, its application takes
//! long for a record, or it is cut off from the brokers. `draw/groups.rs` draws it.

use std::time::Duration;

use milena_world::Node;

use crate::fault::impact::RETRANSMISSION;
use crate::observation::Observation;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::Args;
use crate::plan::act::DISTURB_MEMBER;
use crate::workload::operation::Operation;
use crate::workload::{MemberKey, RunContext};

/// How often it looks whether all faults were repaired.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: DISTURB_MEMBER,
    what: "pauses a member of a consumer group, keeps its application busy, or cuts it off from \
           the brokers",
    guarantees: &["G1", "G7", "G10"],
    numbers: &["group", "member", "us"],
    words: &[("how", &["frozen", "busy", "cut", "mute", "deaf"])],
    draw: |_| {},
    act: |context, _, args| {
        Box::pin(async move {
            let cluster = context.cluster.clone();
            cluster.spawn(
                "disturb-member",
                async move { disturb(&context, &args).await },
            );
        })
    },
};

async fn disturb(context: &RunContext, args: &Args) {
    let number = |key: &str| args.get::<u64>(key).unwrap_or(0);
    let member = MemberKey {
        group: number("group") as u16,
        member: number("member") as u16,
    };
    let running = context
        .members
        .machines()
        .into_iter()
        .find(|(key, node)| *key == member && node.is_up());
    let Some((_, machine)) = running else { return };

    let world = &context.cluster.world;
    let until = world.now() + Duration::from_micros(number("us"));
    let how: String = args.get("how").unwrap_or_default();
    context.observe(&Observation::Did {
        what: DISTURB_MEMBER,
    });
    context.disrupt(Scope::Groups, until - world.now() + RETRANSMISSION);

    match how.as_str() {
        "busy" => return context.members.keep_busy(member, until),
        "frozen" => machine.pause(),
        how => cut(context, &machine, how, true),
    }

    while world.now() < until && !context.cluster.is_healed() {
        world.sleep(LOOK_INTERVAL).await;
    }

    machine.resume();
    if how != "frozen" {
        cut(context, &machine, &how, false);
    }
}

/// Blocks or unblocks the links between a member and all nodes: what it sends, what it receives, or
/// both.
fn cut(context: &RunContext, machine: &Node, how: &str, blocked: bool) {
    let cluster = &context.cluster;
    for node in cluster.members().map(|member| member.node) {
        if how != "deaf" {
            cluster
                .world
                .link(machine, &node, |link| link.blocked = blocked);
        }

        if how != "mute" {
            cluster
                .world
                .link(&node, machine, |link| link.blocked = blocked);
        }
    }
}
