//! Reads return fewer bytes than asked for.

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp, Ratio};

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::Args;
use crate::plan::typed::arguments;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "short-reads",
    what: "reads return fewer bytes than asked for",
    counter: "disk: short reads",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let percent = schedule.pick(&[5, 20, 60]);
            let us = schedule.span(100_000, 10_000_000);
            let args = Args::new().with("percent", percent).with("us", us);
            schedule.add(at, "short-reads", args);
        }
    },
    kinds: &[Kind {
        affects_disk: true,
        may_be_silent: false,
        ..kind!("short-reads", ShortReads, shorten)
    }],
};

arguments! {
    struct ShortReads {
        percent: u32,
        us: Duration,
    }
}

async fn shorten(cluster: Cluster, args: ShortReads) {
    let rate = Ratio::percent(args.percent);
    let short = DiskFault::rate(DiskOp::Read, DiskEffect::Short, rate);
    cluster.disk().inject(short.clone());
    cluster.world.sleep(args.us).await;
    cluster.disk().withdraw(&short);
}
