//! Histories of one batch, for the tests of audits.

use std::any::Any;
use std::time::Duration;

use milena_batch::{Batch, BatchBuilder, Compression};
use milena_broker::{CoordinatorStep, Leadership};
use milena_types::{LeaderEpoch, Offset, PartitionIndex, Timestamp, TopicIdPartition, Uuid};
use milena_world::Node;

use super::Audit;
use super::written::{History, Written};
use crate::oracle::ORACLES;
use crate::oracle::history::plan;

pub(crate) const PARTITION: TopicIdPartition = TopicIdPartition {
    topic_id: Uuid([7; 16]),
    partition: PartitionIndex(0),
};

pub(crate) fn on_a_node(test: impl AsyncFnOnce(Node) + Send + 'static) {
    let run = milena_world::run(0, Duration::from_secs(60), |world| async move {
        let node = world.node("n1");
        node.boot_idle();
        test(node).await;
    });
    run.expect();
}

pub(crate) fn batch_of(builder: BatchBuilder, key: &[u8], value: &[u8]) -> Batch {
    let mut builder = builder.leader_epoch(LeaderEpoch(0));
    builder.append(Timestamp(0), Some(key), Some(value), &[]);
    Batch::split_first(&mut builder.build(Offset::ZERO))
        .unwrap()
        .unwrap()
}

pub(crate) fn plain(key: &[u8], value: &[u8]) -> Batch {
    batch_of(BatchBuilder::new(Compression::None), key, value)
}

/// [`PARTITION`] has this `name` and this `batch`.
pub(crate) fn written(name: &str, batch: Batch) -> Written {
    let mut history = History::new(name);
    history.append(None, batch);
    Written([(PARTITION, history)].into())
}

/// The coordinator of the partition `name` has loaded one record.
pub(crate) fn loaded(name: &str) -> (Leadership, CoordinatorStep) {
    let leadership = Leadership {
        partition: name.to_owned(),
        epoch: LeaderEpoch(1),
    };
    let step = CoordinatorStep::Loaded {
        end: Offset(1),
        last_epoch: Some(LeaderEpoch(0)),
        compare: Box::new(|_| Ok(())),
    };
    (leadership, step)
}

/// The rules that these states and steps break.
pub(crate) fn fires(
    node: &Node,
    written: &Written,
    shown: &[(&dyn Any, &dyn Any)],
) -> Vec<&'static str> {
    let mut fired = Vec::new();
    for registered in ORACLES {
        let mut oracle = (registered.watch)(&plan());
        for &(state, step) in shown {
            if let Some(Err(_)) = oracle.audit(&Audit {
                node,
                state,
                step,
                written,
            }) {
                fired.push(registered.rule.id);
            }
        }
    }
    fired
}
