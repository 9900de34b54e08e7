//! Faults that strike a node right after a step of the metadata quorum: a vote, a change of voters,
//! or a truncation of its log. The time until such a step is durable or replicated is too short to
//! be hit by chance.

use std::time::Duration;

use milena_runtime::select;
use milena_world::Node;

use crate::cluster::{Cluster, VOTE};
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::typed::{arguments, words};
use crate::plan::{Args, DataLoss};
use crate::probes::{TRUNCATION, VOTERS_CHANGE};

/// The kind.
pub const NAME: &str = "quorum-timing";

words! {
    /// The step after which the fault strikes.
    After {
        /// The node has voted.
        Vote = "vote",
        /// The voters have changed.
        Voters = "voters",
        /// The node has truncated its metadata log.
        Truncation = "truncation",
    }
}

words! {
    /// What happens after the step.
    How {
        /// The node is killed.
        Kill = "kill",
        /// The node loses power.
        Power = "power",
        /// The node is cut off from the others.
        Cut = "cut",
        /// The next node is cut off from the others.
        CutNext = "cut-next",
    }
}

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a node crashes or is cut off right after a vote, a change of voters or a truncation of \
           the metadata log",
    counter: "did: quorum-timing",
    chance: Chance::Between,
    draw: |schedule| {
        for after in After::ALL {
            let at = if *after == After::Voters {
                0
            } else {
                schedule.moment() / 2
            };
            let how = schedule.pick(How::ALL);

            // a cut lasts until the others have elected a leader, and often until the old one must
            // have resigned
            let us = if matches!(how, How::Cut | How::CutNext) {
                schedule.random.between(2_000_000, 9_000_000)
            } else {
                schedule.span(1_000, 200_000)
            };
            let delay_us = schedule.random.below(2) * schedule.span(10, 5_000);
            let args = Args::new()
                .with("after", after)
                .with("how", how)
                .with("delay_us", delay_us)
                .with("down_us", us);

            // it is unknown here which node takes the step
            for node in 0..schedule.nodes {
                schedule.add(at, NAME, args.clone().with("node", node));
            }
        }
    },
    kinds: &[Kind {
        data_loss: DataLoss::Unsynced,
        ..kind!(NAME, QuorumTiming, strike)
    }],
};

arguments! {
    struct QuorumTiming {
        delay_us: Duration,
        down_us: Duration,
        after: After,
        how: How,
    }
}

async fn strike(cluster: Cluster, args: QuorumTiming) {
    let QuorumTiming { after, how, .. } = args;
    let (mark, counter) = match after {
        After::Vote => (VOTE, "quorum-timing: after a vote"),
        After::Voters => (VOTERS_CHANGE, "quorum-timing: after a change of voters"),
        After::Truncation => (TRUNCATION, "quorum-timing: after a truncation"),
    };

    if !until_step(&cluster, mark, args.delay_us).await {
        return;
    }

    let down = args.down_us;
    let down_us = down.as_micros();
    cluster.world.note(
        "fault",
        format_args!("{NAME} down_us={down_us} after={after} how={how}"),
    );
    cluster.did(NAME);
    cluster.did(counter);

    match how {
        How::Kill => cluster.kill(down),
        How::Power => cluster.power_loss(down),
        How::Cut => cut_off(&cluster, 0, down).await,
        How::CutNext => cut_off(&cluster, 1, down).await,
    }
}

/// Waits until the fault's node has reached `mark`, and then for `delay`. Returns whether it is time
/// to strike, which it is not once the faults have ended.
pub(crate) async fn until_step(cluster: &Cluster, mark: &'static str, delay: Duration) -> bool {
    let Cluster { world, node, .. } = cluster;
    let reached = async { while world.next_mark(mark).await.index() != node.index() {} };
    select! {
        () = reached => world.sleep(delay).await,
        () = world.sleep_until(cluster.plan().safety()) => return false,
    }
    !cluster.is_healed()
}

/// Cuts off the node that comes `later` places after the fault's own.
pub(crate) async fn cut_off(cluster: &Cluster, later: usize, span: Duration) {
    cut_off_until(cluster, later, cluster.world.sleep(span)).await;
}

/// As [`cut_off`], until `end` is ready.
pub(crate) async fn cut_off_until(cluster: &Cluster, later: usize, end: impl Future<Output = ()>) {
    let mut nodes: Vec<Node> = cluster.nodes().map(|member| member.node).collect();
    let own = nodes
        .iter()
        .position(|node| node.index() == cluster.node.index())
        .expect("only nodes take steps of the quorum");
    let victim = [nodes.remove((own + later) % nodes.len())];
    cluster.world.partition(&victim, &nodes);
    end.await;
    cluster.world.heal(&victim, &nodes);
}
