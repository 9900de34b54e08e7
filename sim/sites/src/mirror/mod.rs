//! The drill `mirror`. Under faults, the west mirrors the east and takes over. Then the east becomes
//! the copy, and takes over again. Commands are interrupted and repeated. With `waves=1` the
//! story is that of [`waves`].

mod admin;
#[cfg(test)]
mod audits;
pub(crate) mod checks;
mod claims;
pub(crate) mod lab;
#[cfg(test)]
mod stops;
mod users;
mod waves;

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join5;
use milena_client::{OffsetSpec, Record};
use milena_mirror_admin::{Outcome, failover, promote};
use milena_sim_cluster::plan::Args;
use milena_sim_cluster::plan::typed::{Arguments, arguments};
use milena_types::Isolation::ReadUncommitted;
use milena_world::Stream;

use self::checks::{EQUAL, GROUPS, TAIL, WRITES, write_as_producers_of};
use self::lab::{Lab, NAME, TERMS, everything, logs, say};
use crate::context::{CLAIMS, Context};
use crate::site::partition;
use crate::{Drill, Kind};

const KIND: Kind = Kind::taking::<Mirror>(
    "mirror",
    "a drill: a second cluster mirrors the first, takes over after `us`, and hands back",
);

pub(crate) const DRILL: Drill = Drill {
    kind: Kind {
        check: |args| (KIND.check)(&completed(args)),
        ..KIND
    },
    checks: &[EQUAL, GROUPS, WRITES, TAIL, CLAIMS],
    rounds: &[&[0, 1], &[0, 1], &[0, 1]],
    spared: &[],
    draw,
    story: |context, args| Box::pin(story(context, Mirror::of(&completed(&args)))),
};

const COMPACTED: [(&str, &str); 3] = [
    ("cleanup.policy", "compact"),
    ("segment.ms", "1000"),
    ("min.cleanable.dirty.ratio", "0.01"),
];

arguments! {
    struct Mirror {
        /// Whether the west has three nodes, or only one.
        replicated: bool,
        /// Whether the cut-over is `promote`, or `failover`.
        planned: bool,
        /// For how long the east is in use.
        us: Duration,
        /// Whether an operator changes things meanwhile, and promotes in waves.
        waves: bool,
    }
}

/// Older plans have no `waves=`.
fn completed(args: &Args) -> Args {
    if args.has("waves") {
        args.clone()
    } else {
        args.clone().with("waves", 0)
    }
}

fn draw(random: &mut Stream) -> Args {
    Args::from(Mirror {
        replicated: random.below(3) > 0,
        planned: random.below(2) == 0,
        us: Duration::from_micros(random.below(20_000_000)),
        waves: random.below(2) == 0,
    })
}

async fn story(context: Context, args: Mirror) {
    let lab = &Lab::start(context, if args.replicated { 3 } else { 1 });
    if args.waves {
        return Box::pin(waves::story(lab, args.us)).await;
    }

    let Lab {
        context,
        east,
        west,
    } = lab;
    set_up(lab).await;

    let (outcome, seen) = lab.under_faults(use_and_cut_over(lab, args)).await;
    let original = east.read(&partition("plain", 0), ReadUncommitted).await;
    for read in seen {
        let prefix = &original[..read.len().min(original.len())];
        context.require_equal(EQUAL, "a reader of plain-0", &read, prefix);
    }

    checks::after_cut_over(lab, &outcome.report, args.planned).await;
    if args.planned {
        checks::tables_are_equal(lab).await;
        context.confirm("promote", outcome.late.is_empty(), outcome.late.join("; "));
        context.require_equal(EQUAL, "verify", &lab.findings(lab.pair()).await, &[]);
    }

    lab.under_faults(write_as_producers_of(lab, east, west))
        .await;
    go_back(lab, args.planned).await;
    write_as_producers_of(lab, west, east).await;
}

async fn set_up(lab: &Lab) {
    let east = &lab.east;
    east.create("plain", 1, &[]).await;
    east.create("pairs", 2, &[]).await;
    east.create("table", 1, &COMPACTED).await;

    // The source may start inside a batch.
    let plain = partition("plain", 0);
    let start = lab.context.draw(4) as i64;
    east.produce(&plain, None, &["a", "b", "c"]).await.unwrap();
    east.delete_records(&plain, start).await.unwrap();

    lab.mirror(everything()).await;
    for topic in ["plain", "pairs", "table"] {
        lab.until(topic, |_| true).await;
    }
}

/// Also returns what a reader of the copy has seen.
async fn use_and_cut_over(lab: &Lab, args: Mirror) -> (Outcome, Vec<Vec<Record>>) {
    let is_in_use = &Cell::new(true);

    // A failover does not wait for the clients.
    let operator = async {
        lab.context.world.sleep(args.us).await;
        let mut outcome = None;
        if !args.planned {
            let command = async || failover(&lab.west.client, NAME, &say).await;
            outcome = Some(lab.interrupted(command).await);
            lab.context.did("mirror: failed over");
        }
        is_in_use.set(false);
        outcome
    };
    let (failed_over, seen, ..) = join5(
        operator,
        users::read_copy(lab, is_in_use),
        users::write(lab, is_in_use),
        users::transact(lab, is_in_use),
        users::consume(lab, is_in_use),
    )
    .await;
    if let Some(outcome) = failed_over {
        return (outcome, seen);
    }

    let command = async || promote(lab.pair(), TERMS, &say).await;
    let outcome = lab.interrupted(command).await;
    lab.context.did("mirror: promoted");
    (outcome, seen)
}

async fn go_back(lab: &Lab, is_planned: bool) {
    let mut before = Vec::new();
    for at in &logs() {
        before.push(lab.east.values(at).await);
    }

    // The group has moved to the west, and has read everything there.
    let plain = partition("plain", 0);
    let end = lab
        .west
        .offset(&plain, OffsetSpec::Latest, ReadUncommitted)
        .await;
    lab.west.commit(&plain, end).await;

    let turn = async || lab.reverse().await;
    let take_over = async || promote(lab.reversed(), TERMS, &say).await;
    lab.under_faults(async {
        lab.interrupted(turn).await;
        lab.interrupted(take_over).await;
    })
    .await;
    lab.context.did("mirror: went back");

    let back = lab.east.committed(&plain).await;
    lab.context.require(
        GROUPS,
        back == Some(end),
        format!("the group comes back at {back:?} instead of {end}"),
    );

    for (at, before) in logs().iter().zip(&before) {
        checks::after_way_back(lab, at, before, is_planned).await;
    }
    checks::tables_are_equal(lab).await;
}

#[test]
fn no_seed_loses_changes_or_skips_a_record() {
    crate::testing::assert_seeds_pass(&DRILL);
}
