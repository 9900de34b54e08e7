//! Faults of tiered storage: of the store itself, and of a broker right after one of its steps.

use std::time::Duration;

use milena_world::{Ratio, StoreFaults};

use super::coordinator::{Aimed, How, after_step, step_names};
use super::process::quorum_timing::cut_off;
use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::plan::fault::{STORE, TIER_STEP};
use crate::plan::typed::{Argument, Arguments, words};
use crate::plan::{Args, DataLoss, PlanError};
use crate::probes::{COPY_FINISHED, TIER_STEPS};

words! {
    /// What goes wrong with calls to the store.
    Trouble {
        /// None gets an answer.
        Away = "away",
        /// All are refused.
        Keys = "keys",
        /// `percent` of them fail.
        Errors = "errors",
        /// `percent` of the writes and deletions time out, and take effect.
        Late = "late",
        /// `percent` of the bodies are cut short.
        Cut = "cut",
        /// They take up to [`SLOWDOWN`] longer.
        Slow = "slow",
        /// From the next finished copy on, they reach an empty place.
        Unmounted = "unmounted",
    }
}

words! {
    /// Whose calls have the trouble.
    Callers {
        All = "all",
        Node = "node",
    }
}

struct StoreTrouble {
    us: Duration,
    percent: u32,
    trouble: Trouble,
    callers: Callers,
}

// `arguments!` cannot declare these, because no field can have the name `for`.
impl Arguments for StoreTrouble {
    const NUMBERS: &[&str] = &["us", "percent"];
    const WORDS: &[(&str, &[&str])] = &[("trouble", Trouble::WORDS), ("for", Callers::WORDS)];

    fn read(args: &Args) -> Result<StoreTrouble, PlanError> {
        Ok(StoreTrouble {
            us: Argument::read(args, "us")?,
            percent: Argument::read(args, "percent")?,
            trouble: Argument::read(args, "trouble")?,
            callers: Argument::read(args, "for")?,
        })
    }
}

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
                .with("trouble", schedule.pick(Trouble::ALL))
                .with("for", schedule.pick(&["all", "all", "node"]))
                .with("percent", schedule.pick(&[10, 30, 100]))
                .with("us", schedule.random.between(100_000, 6_000_000));
            let at = schedule.moment();
            schedule.add(at, STORE, args);
        }
    },
    kinds: &[Kind {
        may_be_silent: false,
        impact: |_| Impact::Nothing,
        ..kind!(STORE, StoreTrouble, trouble_store)
    }],
};

/// The family for brokers.
pub(crate) const STEP_FAULTS: Family = Family {
    name: TIER_STEP,
    what: "a broker crashes or is cut off inside a copy, a deletion, a restore, a start from \
           the store or any call to it",
    counter: "did: tier-step",
    chance: Chance::Aimed,
    draw: draw_steps,
    kinds: &[Kind {
        words: &[("after", &step_names(TIER_STEPS)), ("how", HOW)],
        data_loss: DataLoss::Unsynced,
        ..Kind::new(TIER_STEP, |cluster, args| Box::pin(strike(cluster, args))).taking::<Aimed>()
    }],
};

async fn trouble_store(cluster: Cluster, args: StoreTrouble) {
    let share = Ratio::percent(args.percent);
    let mut faults = StoreFaults::default();
    match args.trouble {
        Trouble::Away => faults.is_away = true,
        Trouble::Keys => faults.refuses_keys = true,
        Trouble::Errors => faults.errors = share,
        Trouble::Late => faults.late_writes = share,
        Trouble::Cut => faults.cut_bodies = share,
        Trouble::Unmounted => faults.is_unmounted = true,
        Trouble::Slow => faults.slowdown = SLOWDOWN,
    }

    // Before the first copy, nothing tells a mount point from a new store.
    if faults.is_unmounted {
        cluster.world.next_mark(COPY_FINISHED).await;
        if cluster.is_healed() {
            return;
        }
    }

    let bucket = cluster.bucket();
    let set = |faults: Option<StoreFaults>| {
        if args.callers == Callers::All {
            bucket.set_faults(|current| *current = faults.unwrap_or_default());
        } else {
            bucket.set_node_faults(&cluster.node, faults);
        }
    };

    set(Some(faults));
    cluster.did(STORE);
    cluster.world.sleep(args.us).await;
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
    let aimed = after_step(&cluster, &args, TIER_STEP, &TIER_STEPS).await;
    let Some(Aimed { us: span, how, .. }) = aimed else {
        return;
    };

    match how {
        How::Kill => cluster.kill(span),
        How::Power => cluster.power_loss(span),
        _ => cut_off(&cluster, 0, span).await,
    }
}
