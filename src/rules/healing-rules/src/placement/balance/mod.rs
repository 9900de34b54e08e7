//! Plans the moves that balance a cluster. Each goal gives way to those before it:
//!
//! 1. The replicas of a partition are spread over the racks (`racks`).
//! 2. Brokers have the same number of replicas (`counts`).
//! 3. Brokers have about the same number of bytes (`bytes`).
//! 4. Brokers are the preferred leader of the same number of partitions (`leaders`). This changes
//!    only the order of replicas, and copies nothing.
//!
//! The steps change a model of the cluster. The plan is the difference between its first and its
//! last state, so a replica that several steps pass on is copied only once.

mod bytes;
mod counts;
pub(crate) mod healing;
mod layout;
mod leaders;
mod racks;
mod terms;
#[cfg(test)]
mod tests;

use milena_types::NodeId;

use layout::Layout;
pub use terms::{BalancePlan, Broker, Load, Placed, PlannedMove};

/// Plans the balance of `partitions` over `brokers`. A second plan for the result has no moves.
pub fn plan_balance(brokers: &[Broker], partitions: &[Placed]) -> BalancePlan {
    let mut layout = Layout::new(brokers, partitions);
    let before = layout.loads();

    // A step for a later goal can make room for one of an earlier goal. The loop ends, because each
    // step improves its own goal and harms none of those before it.
    loop {
        let steps = racks::spread(&mut layout)
            + counts::even_out(&mut layout)
            + bytes::even_out(&mut layout);
        if steps == 0 {
            break;
        }
    }

    layout.restore_order();
    leaders::even_out(&mut layout);

    BalancePlan {
        moves: moves_to(&layout, partitions),
        before,
        after: layout.loads(),
    }
}

/// Plans the moves that empty the broker `drained`, and moves no other replica. Fails with a
/// partition that no other open broker can take.
pub fn plan_drain<'a>(
    brokers: &[Broker],
    partitions: &'a [Placed],
    drained: NodeId,
) -> Result<Vec<PlannedMove>, &'a Placed> {
    let mut layout = Layout::new(brokers, partitions);
    for (partition, placed) in partitions.iter().enumerate() {
        if !racks::replace(&mut layout, partition, |id| id == drained) {
            return Err(placed);
        }
    }
    Ok(moves_to(&layout, partitions))
}

/// The moves that take `partitions` to their places in `layout`.
fn moves_to(layout: &Layout, partitions: &[Placed]) -> Vec<PlannedMove> {
    let mut moves = Vec::new();
    for (partition, placed) in partitions.iter().enumerate() {
        let to = layout.replica_ids(partition);
        if to != placed.replicas {
            moves.push(PlannedMove {
                partition: placed.partition.clone(),
                from: placed.replicas.clone(),
                to,
                bytes: placed.bytes,
            });
        }
    }
    moves
}
