//! Faults of processes, machines, links and clocks, several at a time. Disks are correct, except
//! that a power loss takes unsynced data.

use std::time::Duration;

use milena_world::{Random, Salt};

use super::known_state::KnownState;
use super::nodes::Nodes;
use crate::fault::process::quorum_timing::MOMENTS;

/// The longest time between two faults.
const PAUSE_MAX: Duration = Duration::from_secs(3);
/// The longest duration of a fault.
const DURATION_MAX: Duration = Duration::from_secs(8);
/// How far wall clocks jump, in milliseconds.
const JUMP_MS: u64 = 600_000;

/// Injects faults for `span`. Returns how many.
pub(crate) async fn inject_faults(nodes: &Nodes, span: Duration) -> u64 {
    let world = nodes.world.clone();
    let random = nodes.world.random(Salt::Faults);
    let until = world.now() + span;

    let mut faults = 0;
    loop {
        let pause = random.span(Duration::from_millis(20), PAUSE_MAX);
        world.sleep(pause).await;
        if world.now() >= until {
            return faults;
        }

        faults += 1;
        inject(nodes, &random);
    }
}

/// From now on, until clients stop, strikes some nodes right after a vote, a change of voters or a
/// truncation.
pub(super) fn aim(nodes: &Nodes, known: &KnownState) {
    for (_, mark) in MOMENTS {
        let this = nodes.clone();
        let known = known.clone();
        let random = nodes.world.random(Salt::Faults);
        nodes.later(async move {
            loop {
                let machine = this.world.next_mark(mark).await;
                if known.is_over() {
                    return;
                }

                let victim =
                    (0..this.count()).find(|index| this.node(*index).index() == machine.index());

                // if every vote were followed by a fault, no leader would stay
                if let Some(victim) = victim
                    && random.below(3) == 0
                {
                    known.count(|counts| counts.aimed += 1);
                    strike(&this, &random, victim);
                }
            }
        });
    }
}

fn strike(nodes: &Nodes, random: &Random, victim: u16) {
    let short = random.span(Duration::ZERO, Duration::from_millis(50));
    let long = random.span(PAUSE_MAX, DURATION_MAX);
    match random.below(5) {
        0 => nodes.kill(victim, short),
        1 => nodes.power_loss(victim, short),
        2 | 3 => cut(nodes, random, victim, long),
        _ => cut(nodes, random, (victim + 1) % nodes.count(), long),
    }
}

fn inject(nodes: &Nodes, random: &Random) {
    let victim = random.below(u64::from(nodes.count())) as u16;
    let duration = random.span(Duration::from_millis(1), DURATION_MAX);

    match random.below(12) {
        0 | 1 => nodes.kill(victim, duration),
        2 | 3 => nodes.power_loss(victim, duration),
        4 => nodes.stop(victim, duration),
        5 => (0..nodes.count()).for_each(|index| nodes.power_loss(index, duration)),
        6 => pause(nodes, victim, duration),
        7 | 8 => cut(nodes, random, victim, duration),
        9 => slow(nodes, random, victim, duration),
        10 => {
            let other = (victim + 1) % nodes.count();
            nodes
                .world
                .reset_connections(&nodes.node(victim), &nodes.node(other));
        }
        _ => {
            let by = random.between(0, 2 * JUMP_MS) as i64 - JUMP_MS as i64;
            let node = nodes.node(victim);
            // several jumps do not add up to more
            node.jump_wall(by - node.jumped_ms());
        }
    }
}

fn pause(nodes: &Nodes, victim: u16, duration: Duration) {
    let world = nodes.world.clone();
    let node = nodes.node(victim);
    node.pause();
    nodes.later(async move {
        world.sleep(duration).await;
        node.resume();
    });
}

/// Blocks the links between a node and the others: to it, from it, or both.
fn cut(nodes: &Nodes, random: &Random, victim: u16, duration: Duration) {
    let way = random.below(3);
    let affects_outgoing = way != 1;
    let affects_incoming = way != 2;

    let this = nodes.clone();
    let block = move |blocked: bool| {
        let node = this.node(victim);
        for other in this.others(victim) {
            if affects_outgoing {
                this.world
                    .link(&node, &other, |link| link.blocked = blocked);
            }
            if affects_incoming {
                this.world
                    .link(&other, &node, |link| link.blocked = blocked);
            }
        }
    };
    block(true);

    let world = nodes.world.clone();
    nodes.later(async move {
        world.sleep(duration).await;
        block(false);
    });
}

/// Makes the links of a node slow.
fn slow(nodes: &Nodes, random: &Random, victim: u16, duration: Duration) {
    let latency_ns = (1_000_000, random.between(1_000_001, 1_500_000_000));
    let this = nodes.clone();
    let world = nodes.world.clone();

    let set = move |latency_ns: (u64, u64)| {
        let node = this.node(victim);
        for other in this.others(victim) {
            this.world
                .link(&node, &other, |link| link.latency_ns = latency_ns);
            this.world
                .link(&other, &node, |link| link.latency_ns = latency_ns);
        }
    };
    set(latency_ns);

    nodes.later(async move {
        world.sleep(duration).await;
        set(milena_world::Link::default().latency_ns);
    });
}
