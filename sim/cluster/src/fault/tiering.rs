//! Faults of tiered storage: of the store itself, and of a broker right after one of its steps.

use std::time::Duration;

use milena_world::{Ratio, StoreFaults};

use super::coordinator::{after_step, words};
use super::process::quorum_timing::cut_off;
use super::{Chance, Family, FaultSchedule, Kind};
use crate::cluster::Cluster;
use crate::plan::fault::{STORE, TIER_STEP};
use crate::plan::{Args, DataLoss};
use crate::probes::{COPY_FINISHED, TIER_STEPS};

/// What goes wrong with calls to the store, for `us` microseconds:
///
/// - `away`: none gets an answer.
/// - `keys`: all are refused.
/// - `errors`: `percent` of them fail.
/// - `late`: `percent` of the writes and deletions time out, and take effect.
/// - `cut`: `percent` of the bodies are cut short.
/// - `slow`: they take up to [`SLOWDOWN`] longer.
/// - `unmounted`: from the next finished copy on, they reach an empty place.
const TROUBLES: &[&str] = &["away", "keys", "errors", "late", "cut", "slow", "unmounted"];
const SLOWDOWN: Duration = Duration::from_secs(2);

/// What happens to a broker after a step. One that is `cut` off from the other nodes still reaches
/// the store, and goes on as if it led.
const HOW: &[&str] = &["kill", "power", "cut"];

/// The family for the store.
pub(crate) const STORE_FAULTS: Family = Family {
    name: STORE,
    what: "the object store is away, unmounted, slow, refuses its keys, fails calls, cuts bodies, or writes \
           after the timeout, for all brokers or for one",
    counter: "did: tier-store",
    chance: Chance::Aimed,
    draw: |schedule| {
        for _ in 0..=schedule.times() {
            let args = Args::new()
                .with("trouble", schedule.pick(TROUBLES))
                .with("for", schedule.pick(&["all", "all", "node"]))
                .with("percent", schedule.pick(&[10, 30, 100]))
                .with("us", schedule.random.between(100_000, 6_000_000));
            let at = schedule.moment();
            schedule.add(at, STORE, args);
        }
    },
    kinds: &[Kind {
        name: STORE,
        numbers: &["us", "percent"],
        words: &[("trouble", TROUBLES), ("for", &["all", "node"])],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| Box::pin(trouble_store(cluster, args)),
    }],
};

/// The family for brokers.
pub(crate) const STEP_FAULTS: Family = Family {
    name: TIER_STEP,
    what: "a broker crashes or is cut off inside a copy, a deletion, a restore or a start from \
           the store",
    counter: "did: tier-step",
    chance: Chance::Aimed,
    draw: draw_steps,
    kinds: &[Kind {
        name: TIER_STEP,
        numbers: &["delay_us", "us"],
        words: &[("after", &words(TIER_STEPS)), ("how", HOW)],
        data_loss: DataLoss::Unsynced,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| Box::pin(strike(cluster, args)),
    }],
};

async fn trouble_store(cluster: Cluster, args: Args) {
    let share = Ratio::percent(args.number("percent").clamp(0, 100) as u32);
    let mut faults = StoreFaults::default();
    match args.word("trouble").as_str() {
        "away" => faults.is_away = true,
        "keys" => faults.refuses_keys = true,
        "errors" => faults.errors = share,
        "late" => faults.late_writes = share,
        "cut" => faults.cut_bodies = share,
        "unmounted" => faults.is_unmounted = true,
        _ => faults.slowdown = SLOWDOWN,
    }

    // Before the first copy, nothing tells a mount point from a new store.
    if faults.is_unmounted {
        cluster.world.next_mark(COPY_FINISHED).await;
        if cluster.is_healed() {
            return;
        }
    }

    let bucket = cluster.bucket();
    let is_for_all = args.word("for") == "all";
    let set = |faults: Option<StoreFaults>| {
        if is_for_all {
            bucket.set_faults(|current| *current = faults.unwrap_or_default());
        } else {
            bucket.set_node_faults(&cluster.node, faults);
        }
    };

    set(Some(faults));
    cluster.did(STORE);
    cluster.world.sleep(args.span("us")).await;
    set(None);
}

fn draw_steps(schedule: &mut FaultSchedule<'_>) {
    for _ in 0..schedule.times().min(4) {
        let how = match schedule.nodes {
            1 => schedule.pick(&["kill", "power"]),
            _ => schedule.pick(HOW),
        };
        let us = match how {
            "cut" => schedule.random.between(500_000, 5_000_000),
            _ => schedule.span(1_000, 3_000_000),
        };
        let delay_us = schedule.random.below(2) * schedule.span(10, 30_000);
        let args = Args::new()
            .with("after", schedule.pick(&TIER_STEPS).word)
            .with("how", how)
            .with("delay_us", delay_us)
            .with("us", us);

        // It is unknown here which node takes the step.
        let at = schedule.moment();
        for node in 0..schedule.nodes {
            schedule.add(at, TIER_STEP, args.clone().with("node", node));
        }
    }
}

async fn strike(cluster: Cluster, args: Args) {
    if !after_step(&cluster, &args, TIER_STEP, &TIER_STEPS).await {
        return;
    }

    let span = args.span("us");
    match args.word("how").as_str() {
        "kill" => cluster.kill(span),
        "power" => cluster.power_loss(span),
        _ => cut_off(&cluster, 0, span).await,
    }
}
