//! A client machine breaks and is never repaired: it is dead, has no power, is cut off in one
//! direction, or has a very slow link. Everything else must go on. Faults that always end never
//! find code that waits for such a client.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss};

/// How it breaks.
const HOW: &[&str] = &["dead", "dark", "mute", "deaf", "slow"];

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
        let how = schedule.pick(HOW);
        let args = Args::new().with("client", client).with("how", how);
        schedule.add(at, "outcast", args);
    },
    kinds: &[Kind {
        name: "outcast",
        numbers: &["client"],
        words: &[("how", HOW)],
        data_loss: DataLoss::Nothing,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, args| {
            Box::pin(async move {
                let how: String = args.get("how").expect("a fault has all its arguments");
                cluster.break_forever(args.number("client"), &how);
            })
        },
    }],
};
