//! A client machine breaks and is never repaired: it is dead, has no power, is cut off in one
//! direction, or has a very slow link. Everything else must go on. Faults that always end never
//! find code that waits for such a client.

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, Target, kind};
use crate::plan::Args;
use crate::plan::typed::{Arguments, arguments, words};

words! {
    /// How the machine breaks.
    How {
        Dead = "dead",
        Dark = "dark",
        Mute = "mute",
        Deaf = "deaf",
        Slow = "slow",
    }
}

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "outcast",
    what: "a client machine is dead, without power, unable to send or receive, or very slow \
           forever",
    counter: "did: outcast",
    chance: Chance::Usual,
    draw: |schedule| {
        // client 0 must make progress
        if schedule.clients < 2 {
            return;
        }

        let at = schedule.moment();
        let client = schedule.random.between(1, u64::from(schedule.clients) - 1);
        let how = schedule.pick(How::ALL);
        let args = Args::new().with("client", client).with("how", how);
        schedule.add(at, "outcast", args);
    },
    kinds: &[Kind {
        may_be_silent: false,
        target: Target::PartOfPlan,
        impact: |args| Impact::Client(Outcast::of(args).client, None),
        ..kind!("outcast", Outcast, break_forever)
    }],
};

arguments! {
    struct Outcast {
        client: i64,
        how: How,
    }
}

async fn break_forever(cluster: Cluster, args: Outcast) {
    cluster.break_forever(args.client, args.how.word());
}
