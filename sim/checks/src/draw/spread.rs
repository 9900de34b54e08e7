//! Turns a plan that was drawn for one node into one for several: decides which node each fault
//! affects, and leaves out what is not promised or possible with several nodes.

use milena_world::{Ratio, Salt, Stream};

use super::SCRUB;
use super::machines::draw_quorum;
use crate::fault::disk::rot_vouched;
use crate::fault::process::maintenance::BALANCE;
use crate::plan::act::{REASSIGN, VOTERS};
use crate::plan::{Act, Args, DataLoss, Fault, Made, Plan};
use crate::workload::operation::placement::reassign::ReassignArgs;

/// Faults that sometimes affect all nodes at once.
const TOGETHER: [&str; 3] = ["kill", "power", "stop"];

/// The topic configurations for throttled replicas.
const THROTTLED: [&str; 2] = [
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
];

/// How many seeds leave `min.insync.replicas` at 1.
const LONE_ACKS: Ratio = Ratio::new(1, 4);

/// How many seeds have a listener that only brokers use.
const BROKER_LISTENER: Ratio = Ratio::new(1, 4);

/// How many partitions are moved to the same brokers before a balance.
const UNBALANCED_PARTITIONS: usize = 4;

/// Properties that must be equal on all nodes.
const AGREED: [&str; 2] = ["broker.heartbeat.interval.ms", "broker.session.timeout.ms"];

/// Distributes `plan` over all its nodes.
pub(super) fn spread(mut plan: Plan) -> Plan {
    let mut random = Stream::new(plan.seed, Salt::Faults, "nodes");

    // either all faults affect one node, or each any of them, since one fault may reveal the damage
    // of another
    let only = (random.below(4) == 0).then(|| random.below(u64::from(plan.nodes)) as u16);
    for fault in std::mem::take(&mut plan.faults) {
        plan.faults
            .extend(assign(fault, plan.nodes, only, &mut random));
    }

    draw_quorum(&mut plan);
    unbalance(&mut plan);
    corrupt_one_node(&mut plan);
    lone_acks(&mut plan);
    plan.broker_listener =
        Stream::new(plan.seed, Salt::Config, "listeners").chance(BROKER_LISTENER);
    if plan.misses_a_voter() {
        plan.acts.retain(|act| act.kind != VOTERS);
    }

    // the controller's session timeout must be longer than the heartbeat interval of every broker
    let knobs = std::mem::take(&mut plan.knobs);
    plan.knobs = knobs
        .iter()
        .map(|set| agree_with(&knobs[0], set.clone()))
        .collect();

    let mut random = Stream::new(plan.seed, Salt::Config, "balance");
    for set in &mut plan.knobs {
        let seconds = [1, 5, 300][random.below(3) as usize];
        let look_ms = [1, 5, 300][random.below(3) as usize] * 1_000;
        *set = std::mem::take(set)
            .with("leader.imbalance.check.interval.seconds", seconds)
            .with("unclean.leader.election.interval.ms", look_ms);
    }

    let is_throttled = Stream::new(plan.seed, Salt::Config, "throttle").below(2) == 0;
    for topic in &mut plan.topics {
        if is_throttled && topic.made == Made::Admin {
            for key in THROTTLED {
                topic.config = std::mem::take(&mut topic.config).with(key, "*");
            }
        }
    }

    plan
}

/// Gives a balance something to do. The controller spreads new partitions evenly, so an operator
/// first moves some to the same brokers, with the same preferred leader.
fn unbalance(plan: &mut Plan) {
    let Some(balance) = plan.faults.iter().find(|fault| fault.kind == BALANCE) else {
        return;
    };

    let at_us = balance.at_us / 2;
    for which in 0..plan.partitions().count().min(UNBALANCED_PARTITIONS) {
        let args = ReassignArgs {
            which: which as u64,
            order: 0,
            back_us: 0,
            rate: 0,
        };
        plan.acts.push(Act::new(at_us, 0, REASSIGN, args));
    }
    plan.acts.sort_by_key(|act| act.at_us);
}

/// Usually limits corruption to one node, so that the others have all data, and lets nodes search
/// for corrupted data.
fn corrupt_one_node(plan: &mut Plan) {
    let mut random = Stream::new(plan.seed, Salt::Faults, "rot at one");
    let node = random.below(u64::from(plan.nodes)) as u16;

    let has_rot = plan
        .faults
        .iter()
        .any(|fault| fault.kind == rot_vouched::NAME);
    if !has_rot {
        return;
    }

    // if all replicas are needed to acknowledge, none can be spared for a rebuild
    plan.acts.retain(|act| act.kind != REASSIGN);
    if random.below(4) > 0 {
        for fault in &mut plan.faults {
            if fault.kind == rot_vouched::NAME {
                *fault = fault.clone().on_node(node);
            }
        }
    }

    for set in &mut plan.knobs {
        let interval_ms = [300, 1_000, 5_000][random.below(3) as usize];
        *set = std::mem::take(set).without(SCRUB).with(SCRUB, interval_ms);
    }
}

/// In some plans the last replica in the ISR may acknowledge alone. Then every disk is needed, so
/// none is lost or corrupted.
fn lone_acks(plan: &mut Plan) {
    plan.lone_acks = Stream::new(plan.seed, Salt::Config, "min.insync.replicas").chance(LONE_ACKS);
    if plan.lone_acks {
        plan.faults
            .retain(|fault| fault.data_loss() < DataLoss::Corruption);
    }
}

/// `set` with the properties of `first` that must be equal on all nodes.
fn agree_with(first: &Args, mut set: Args) -> Args {
    for key in AGREED {
        if let Ok(value) = first.get::<u64>(key) {
            set = set.without(key).with(key, value);
        }
    }
    set
}

/// Gives `fault` its node: `only`, or else a random one. Some faults are repeated on all nodes.
fn assign(fault: Fault, nodes: u16, only: Option<u16>, random: &mut Stream) -> Vec<Fault> {
    let any = random.below(u64::from(nodes)) as u16;
    if TOGETHER.contains(&fault.kind.as_str()) && random.below(6) == 0 {
        return (0..nodes).map(|node| fault.clone().on_node(node)).collect();
    }
    if fault.has_node() {
        return vec![fault];
    }
    vec![fault.on_node(only.unwrap_or(any))]
}

#[cfg(test)]
mod tests {
    use milena_config::{ServerConfig, parse_properties};

    use super::*;
    use crate::draw::{Focus, draw_focused};

    #[test]
    fn every_node_has_faults_and_plans_are_valid() {
        let mut struck = [0_u32; 3];
        let mut together = 0;
        for seed in 0..200 {
            let plan = draw_focused(seed, 3, Focus::Unfocused);
            assert_eq!(
                plan.to_string().parse::<Plan>().as_ref(),
                Ok(&plan),
                "seed {seed}"
            );
            plan.faults
                .iter()
                .filter(|fault| plan.is_broker(fault.machine()))
                .for_each(|fault| struck[usize::from(fault.node())] += 1);

            let is_at = |fault: &Fault, node| plan.faults.contains(&fault.clone().on_node(node));
            let of_all = |fault: &&Fault| fault.node() == 0 && is_at(fault, 1) && is_at(fault, 2);
            together += plan.faults.iter().filter(of_all).count();
        }

        assert!(together > 30, "{together}");
        assert!(struck.iter().all(|times| *times > 300), "{struck:?}");
    }

    #[test]
    fn some_clusters_have_a_broker_listener() {
        let mut count = 0;
        for seed in 0..100 {
            let plan = draw_focused(seed, 3, Focus::Unfocused);
            let settings = parse_properties(&plan.properties(1, 0), "plan").expect("properties");
            let (config, _) = ServerConfig::new(settings).expect("a configuration");
            let between = config.inter_broker_listener_name.as_str();
            assert_eq!(
                between,
                if plan.broker_listener {
                    "BROKERS"
                } else {
                    "PLAINTEXT"
                }
            );

            count += u32::from(plan.broker_listener);
        }

        assert!((10..50).contains(&count), "{count}");
    }
}
