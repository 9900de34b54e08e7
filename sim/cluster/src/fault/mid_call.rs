//! A fault between a node's request to another node and the response. The caller must then decide
//! without knowing whether its request took effect, or gets an answer from an earlier state.
//!
//! Fetches and heartbeats are nearly all such requests, so chance seldom hits another one. The fault
//! waits for a kind of request that has been rare in its run. That needs no list of APIs.

use std::time::Duration;

use milena_runtime::select;
use milena_wire::ApiKey;

use crate::cluster::{Aim, Cluster, Hindered};
use crate::fault::impact::{Impact, RETRANSMISSION};
use crate::fault::process::quorum_timing::cut_off;
use crate::fault::{Chance, Family, FaultSchedule, Kind, Target, kind};
use crate::plan::DataLoss;
use crate::plan::typed::{arguments, words};

/// The family and its kind.
const NAME: &str = "mid-call";

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a request between nodes or its response is late or lost, or one of the two nodes fails \
           while it is on its way",
    counter: "did: mid-call",
    chance: Chance::Aimed,
    draw,
    kinds: &[Kind {
        data_loss: DataLoss::Unsynced,
        target: Target::PartOfPlan,
        impact: |_| Impact::Nothing,
        ..kind!(NAME, MidCall, strike)
    }],
};

arguments! {
    struct MidCall {
        /// The key of the API, or -1 for any.
        api: i16,
        /// At most one in so many requests between nodes so far may be of that kind.
        one_in: u64,
        us: Duration,
        side: Side,
        during: During,
        how: How,
    }
}

words! {
    /// The part of the fault's node in the call.
    Side {
        Caller = "caller",
        Callee = "callee",
    }
}

words! {
    /// What is on its way.
    During {
        Request = "request",
        Response = "response",
    }
}

words! {
    /// What happens, for `us` microseconds.
    How {
        /// It arrives late.
        Delay = "delay",
        /// Its connection is reset.
        Reset = "reset",
        Kill = "kill",
        Power = "power",
        Pause = "pause",
        /// The node is cut off from the others.
        Cut = "cut",
    }
}

fn draw(schedule: &mut FaultSchedule<'_>) {
    for _ in 0..=schedule.times() {
        let how = match schedule.random.below(2) {
            0 => schedule.pick(&[How::Delay, How::Delay, How::Reset]),
            _ => schedule.pick(How::ALL),
        };
        let us = match how {
            How::Kill | How::Power => schedule.span(1_000, 2_000_000),
            _ => schedule
                .random
                .between(50_000, schedule.duration_us / 3 + 50_000),
        };
        let args = MidCall {
            api: -1,
            one_in: schedule.pick(&[1, 4, 40, 40, 40, 150]),
            us: Duration::from_micros(us),
            side: schedule.pick(Side::ALL),
            during: schedule.pick(During::ALL),
            how,
        };

        // It needs time to wait for its call.
        let at = schedule.moment() * 3 / 4;
        schedule.add(at, NAME, args.into());
    }
}

async fn strike(cluster: Cluster, args: MidCall) {
    let Cluster { world, node, .. } = &cluster;
    let is_request = args.during == During::Request;
    let aim = Aim {
        machine: node.index(),
        is_sender: is_request == (args.side == Side::Caller),
        is_request,
        api: ApiKey::from_wire(args.api),
        one_in: args.one_in,
    };
    let end = cluster.plan().safety();
    let (call, frame) = select! {
        found = cluster.node_calls.next(aim) => found,
        () = world.sleep_until(end) => return,
    };
    if cluster.is_healed() {
        return;
    }

    let MidCall { during, how, .. } = args;
    let (from, to) = (frame.from.name(), frame.to.name());
    world.note(
        "fault",
        format_args!("{NAME} hits the {during} of {call}, from {from} to {to}: {how}"),
    );
    cluster.did(NAME);

    // The repair could not end a delay.
    let span = args.us.min(end.saturating_sub(world.now()));
    match how {
        How::Delay => {
            cluster.hinder(Hindered::Everybody, span + RETRANSMISSION);
            if is_request {
                world.hold_requests(frame.connection, world.now() + span);
            } else {
                world.hold_responses(frame.connection, world.now() + span);
            }
        }
        How::Reset => world.reset_connection(frame.connection),
        How::Kill => cluster.kill(span),
        How::Power => cluster.power_loss(span),
        How::Pause => {
            node.pause();
            world.sleep(span).await;
            node.resume();
        }
        How::Cut => {
            cluster.hinder(Hindered::Everybody, RETRANSMISSION);
            cut_off(&cluster, 0, span).await;
        }
    }
}
