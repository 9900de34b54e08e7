//! Faults that a seed draws, one after the other. The same seed gives the same faults in the same
//! order; when each begins depends on how long the cluster took to recover from the one before.

use std::time::Duration;

use milena_world::{Salt, Stream};

use super::Served;
use crate::fault::{Chance, FAMILIES, Family, FaultSchedule};
use crate::plan::{Fault, Machine};

/// The default for the mean time between a recovery and the next fault.
pub(super) const PAUSE: Duration = Duration::from_secs(2);
/// The shortest such time.
const PAUSE_MIN: Duration = Duration::from_millis(10);

/// The families whose faults end by themselves and lose no acknowledged record. Whatever goes wrong
/// under them is the application's to handle.
const DRAWN: [&str; 9] = [
    "kill",
    "power",
    "stop",
    "pause",
    "cut",
    "reset",
    "slow-network",
    "slow-disk",
    "between",
];

/// Draws faults from now on, in place of those that were drawn so far.
pub(super) fn begin(served: &Served, seed: u64, pause: Duration) {
    end(served);
    let task = served.spawn(keep_drawing(served.clone(), seed, pause));
    served.lock().drawing = Some(task);
}

/// Draws no more faults. One that has begun takes its course.
pub(super) fn end(served: &Served) {
    let drawing = served.lock().drawing.take();
    if let Some(task) = drawing {
        task.abort();
    }
}

async fn keep_drawing(served: Served, seed: u64, pause: Duration) {
    let mut random = Stream::new(seed, Salt::Faults, "served");
    let nodes = served.cluster.plan().nodes;

    loop {
        let percent = random.between(50, 150) as u32;
        let pause = (pause * percent / 100).max(PAUSE_MIN);
        served.cluster.world.sleep(pause).await;

        let fault = draw(&mut random, nodes);
        let node = served.cluster.at_disk(fault.machine(), 0).node;
        let process = node.incarnation();

        // The signal fails if the fault is aborted, which ends it as well.
        let (_, ended) = served.strike(&fault).await;
        let _ = ended.await;

        // A node that was told to stop looks healthy while it hands over its partitions.
        while fault.kind == "stop" && node.is_up() && node.incarnation() == process {
            served.cluster.world.sleep(PAUSE_MIN).await;
        }

        while let Err(problem) = served.until_healthy().await {
            served.note(format!("the next drawn fault waits: {problem}"));
        }
    }
}

fn draw(random: &mut Stream, nodes: u16) -> Fault {
    let is_possible = |family: &&Family| {
        DRAWN.contains(&family.name) && (nodes > 1 || family.chance != Chance::Between)
    };
    let families: Vec<&Family> = FAMILIES.iter().copied().filter(is_possible).collect();

    let mut faults = Vec::new();
    let mut schedule = FaultSchedule {
        random,
        // The moments are not used.
        duration_us: 1,
        clients: 1,
        nodes,
        intensity: 1,
        faults: &mut faults,
    };
    let family = schedule.pick(&families);
    (family.draw)(&mut schedule);

    let node = Machine::Node(schedule.node() as u16);
    faults.swap_remove(0).on_machine(node)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_seed_repeats_its_faults_and_they_need_no_operator() {
        let drawn = |seed| {
            let mut random = Stream::new(seed, Salt::Faults, "served");
            (0..300).map(|_| draw(&mut random, 3)).collect::<Vec<_>>()
        };
        let faults = drawn(7);
        assert_eq!(faults, drawn(7));
        assert_ne!(faults, drawn(8));

        let kinds: BTreeSet<&str> = faults.iter().map(|fault| fault.kind.as_str()).collect();
        assert!(kinds.len() >= DRAWN.len(), "{kinds:?}");
        assert!(!faults.iter().any(Fault::needs_restart));
    }
}
