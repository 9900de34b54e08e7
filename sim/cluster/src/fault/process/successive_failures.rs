//! Nodes fail one after the other, each soon after the one before, which comes back in the
//! meantime. So a leader that was just elected is lost before it has written anything, or with
//! records that no other node has (KIP-279, KAFKA-7128, KAFKA-7415, KAFKA-12619).

use std::time::Duration;

use milena_world::Node;

use crate::cluster::Cluster;
use crate::fault::impact::{Impact, RETRANSMISSION};
use crate::fault::network::Way;
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::plan::typed::{arguments, words};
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
        data_loss: DataLoss::Unclean,
        impact: |_| Impact::Brief(RETRANSMISSION),
        ..kind!(NAME, Relay, fail)
    }],
};

/// The time between two failures may have any magnitude, since the duration of an election is
/// unknown here.
fn draw(schedule: &mut FaultSchedule<'_>) {
    let mut at = schedule.moment();
    let mut node = schedule.node();
    let gap = schedule.span(500, 2_000_000);
    let how = schedule.pick(&[How::Kill, How::Kill, How::Cut]);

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

words! {
    /// How each node fails.
    How {
        Kill = "kill",
        Cut = "cut",
    }
}

arguments! {
    struct Relay {
        down_us: Duration,
        how: How,
    }
}

async fn fail(cluster: Cluster, args: Relay) {
    let down = args.down_us;
    if args.how == How::Kill {
        cluster.kill(down);
        return cluster.did("relay");
    }

    let index = cluster.node.index();
    let others: Vec<Node> = cluster.supervised().map(|other| other.node).collect();
    let block = |blocked: bool| {
        for other in others.iter().filter(|other| other.index() != index) {
            Way::Both.set_blocked(&cluster.world, &cluster.node, other, blocked);
        }
    };

    block(true);
    cluster.did("relay");
    cluster.world.sleep(down).await;
    block(false);
}
