//! Faults that strike a node right after a step of the metadata quorum: a vote, a change of voters,
//! or a truncation of its log. The time until such a step is durable or replicated is too short to
//! be hit by chance.

use std::time::Duration;

use milena_runtime::select;
use milena_world::Node;

use crate::cluster::{Cluster, VOTE};
use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};
use crate::probes::{TRUNCATION, VOTERS_CHANGE};

/// The kind.
pub const NAME: &str = "quorum-timing";
/// The steps by their names in plans, with their marks.
const MOMENTS: [(&str, &str); 3] = [
    ("vote", VOTE),
    ("voters", VOTERS_CHANGE),
    ("truncation", TRUNCATION),
];
const AFTER: &[&str] = &[MOMENTS[0].0, MOMENTS[1].0, MOMENTS[2].0];
/// What happens: the node crashes or is cut off from the others, or the next node is cut off.
const HOW: &[&str] = &["kill", "power", "cut", "cut-next"];

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a node crashes or is cut off right after a vote, a change of voters or a truncation of \
           the metadata log",
    counter: "did: quorum-timing",
    chance: Chance::Between,
    draw: |schedule| {
        for after in AFTER {
            let at = if *after == "voters" {
                0
            } else {
                schedule.moment() / 2
            };
            let how = schedule.pick(HOW);

            // a cut lasts until the others have elected a leader, and often until the old one must
            // have resigned
            let us = if how.starts_with("cut") {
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
        name: NAME,
        numbers: &["delay_us", "down_us"],
        words: &[("after", AFTER), ("how", HOW)],
        data_loss: DataLoss::Unsynced,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| Box::pin(strike(cluster, args)),
    }],
};

async fn strike(cluster: Cluster, args: Args) {
    let word = |key| {
        args.get::<String>(key)
            .expect("a fault has all its arguments")
    };
    let after = word("after");
    let world = &cluster.world;
    let (_, mark) = MOMENTS
        .into_iter()
        .find(|(name, _)| *name == after)
        .expect("plans have known steps only");

    let reached = async { while world.next_mark(mark).await.index() != cluster.node.index() {} };
    select! {
        () = reached => world.sleep(args.span("delay_us")).await,
        () = world.sleep_until(cluster.plan().safety()) => return,
    }
    if cluster.is_healed() {
        return;
    }

    world.note(
        "fault",
        format_args!(
            "{NAME} down_us={} after={after} how={}",
            args.number("down_us"),
            word("how")
        ),
    );

    cluster.did(NAME);
    cluster.did(match mark {
        VOTE => "quorum-timing: after a vote",
        VOTERS_CHANGE => "quorum-timing: after a change of voters",
        _ => "quorum-timing: after a truncation",
    });

    let down = args.span("down_us");
    match word("how").as_str() {
        "kill" => cluster.kill(down),
        "power" => cluster.power_loss(down),
        how => cut_off(&cluster, usize::from(how == "cut-next"), down).await,
    }
}

/// Cuts off the node that comes `later` places after the fault's own.
pub(crate) async fn cut_off(cluster: &Cluster, later: usize, span: Duration) {
    let mut nodes: Vec<Node> = cluster.nodes().map(|member| member.node).collect();
    let own = nodes
        .iter()
        .position(|node| node.index() == cluster.node.index())
        .expect("only nodes take steps of the quorum");
    let victim = [nodes.remove((own + later) % nodes.len())];
    cluster.world.partition(&victim, &nodes);
    cluster.world.sleep(span).await;
    cluster.world.heal(&victim, &nodes);
}
