//! Nodes fail one after the other, each soon after the one before, which comes back in the
//! meantime. So a leader that was just elected is lost before it has written anything, or with
//! records that no other node has (KIP-279, KAFKA-7128, KAFKA-7415, KAFKA-12619).

use milena_world::Node;

use crate::fault::network::set_blocked;
use crate::fault::{Chance, Family, FaultSchedule, Kind};
use crate::plan::{Args, DataLoss};

/// The kind.
const NAME: &str = "relay";

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "nodes are killed or cut off one after the other, in quick succession",
    counter: "did: relay",
    chance: Chance::Between,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            draw(schedule);
        }
    },
    kinds: &[Kind {
        name: NAME,
        numbers: &["down_us"],
        words: &[("how", &["kill", "cut"])],
        data_loss: DataLoss::Unclean,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                let how: String = args.get("how").expect("a fault has all its arguments");
                let down = args.span("down_us");
                if how == "kill" {
                    cluster.kill(down);
                    return cluster.did("relay");
                }

                let index = cluster.node.index();
                let others: Vec<Node> = cluster.supervised().map(|other| other.node).collect();
                let block = |blocked: bool| {
                    for other in others.iter().filter(|other| other.index() != index) {
                        set_blocked(&cluster, other, "both", blocked);
                    }
                };

                block(true);
                cluster.did("relay");
                cluster.world.sleep(down).await;
                block(false);
            })
        },
    }],
};

/// The time between two failures may have any magnitude, since the duration of an election is
/// unknown here.
fn draw(schedule: &mut FaultSchedule<'_>) {
    let mut at = schedule.moment();
    let mut node = schedule.node();
    let gap = schedule.span(500, 2_000_000);
    let how = schedule.pick(&["kill", "kill", "cut"]);

    for _ in 0..schedule.random.between(2, 2 * u64::from(schedule.nodes)) {
        let down = gap / 2 + schedule.random.below(gap * 2);
        let args = Args::new()
            .with("node", node)
            .with("how", how)
            .with("down_us", down);
        schedule.add(at, NAME, args);
        at += gap / 2 + schedule.random.below(gap);

        // always another node, which may have been elected since
        let nodes = u64::from(schedule.nodes);
        node = (node + schedule.random.between(1, nodes - 1)) % nodes;
    }
}
