//! Takes the partitions that this broker leads through the steps of their cut-over.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use milena_log::producers::producer_reset;
use milena_mirror_rules::cut_over::{Facts, Step, abort_markers, next_step};
use milena_mirror_rules::{CopyError, PartitionState, Phase};

use crate::leader::{LeaderPartition, not_written};
use crate::run::Run;

const STEP_INTERVAL: Duration = Duration::from_millis(50);

/// Waves, new partitions and unclean elections can bring new work at any time.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn work(run: Arc<Run>) {
    // The leader epoch in which this broker has appended the reset of each partition.
    let mut resets = BTreeMap::new();

    while run.goes_on() {
        let mut closed = run.led_partitions(Phase::CutOver);
        closed.retain(|_, leader| {
            !leader
                .position()
                .is_ok_and(|position| leader.gate.is_open(position.end))
        });

        let mut steps = Vec::new();
        for (id, leader) in &closed {
            steps.push(advance(&run, leader, resets.get(id) == Some(&leader.epoch)));
        }
        let steps = join_all(steps).await;

        let mut updates = Vec::new();
        for ((id, leader), step) in closed.iter().zip(steps) {
            match step {
                Ok(Step::Store(cut)) => updates.push(leader.update(PartitionState {
                    cut: Some(cut),
                    ..leader.state.clone()
                })),
                Ok(Step::Reset) => {
                    resets.insert(*id, leader.epoch);
                }
                Ok(Step::Wait | Step::Abort) => {}
                Err(error) => run.status.set_error(leader, &error),
            }
        }
        run.store(&updates).await;

        let pause = if closed.is_empty() {
            IDLE_INTERVAL
        } else {
            STEP_INTERVAL
        };
        run.runtime.sleep(pause).await;
    }
}

/// Decides the next step, and does it if it is an append.
async fn advance(run: &Run, leader: &LeaderPartition, has_reset: bool) -> Result<Step, CopyError> {
    let position = leader.position()?;
    let expected = leader.ending_at(position.end);
    let open = leader
        .partition
        .open_transactions(expected)
        .await
        .map_err(not_written)?;

    let step = next_step(Facts {
        cut: leader.state.cut.as_ref(),
        position,
        open: &open,
        has_reset,
        source_end: run.status.entry(leader, |entry| entry.progress.source_end),
    });

    let now = run.runtime.clock.wall();
    let batches = match step {
        Step::Abort => abort_markers(&open, position.end, now),
        Step::Reset => vec![producer_reset(position.end, now)],
        Step::Wait | Step::Store(_) => return Ok(step),
    };
    leader
        .partition
        .append_copied(expected, &batches)
        .await
        .map_err(not_written)?;
    Ok(step)
}
