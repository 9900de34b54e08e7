//! A client that sends invalid data: random bytes, a frame with a huge, negative or zero length, or
//! a wrong header. Only its own connection may end.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_world::{Salt, Stream};

use super::raw;
use crate::observation::Observation;
use crate::plan::typed::{arguments, words};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// How long it waits for its connection to be closed.
const TIMEOUT: Duration = Duration::from_secs(40);
/// The number of bytes after an invalid length.
const SOME: usize = 40;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "noise",
    what: "sends invalid data: random bytes, a huge, negative or zero length, an unknown API",
    guarantees: &["D3"],
    draw: |work| {
        for _ in 0..work.times() {
            let what = work.pick(Noise::ALL);
            let seed = work.random.below(1 << 30);
            work.add("noise", NoiseArgs { what, seed }.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct NoiseArgs {
        seed: u64,
        what: Noise,
    }
}

words! {
    /// What is wrong with the frame: its bytes, its length or its API.
    Noise {
        Bytes = "bytes",
        Huge = "huge",
        Negative = "negative",
        Empty = "empty",
        Unknown = "unknown",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: NoiseArgs) {
    let mut random = Stream::new(args.seed, Salt::Workload, "noise");
    let Ok(mut connection) = raw::connect(&runtime).await else {
        return;
    };

    let noise = bytes(args.what, &mut random);
    if raw::send(&mut connection, &noise).await.is_err() {
        return;
    }

    context.observe(&Observation::Did { what: "noise" });

    let closed = runtime
        .timeout(TIMEOUT, raw::until_closed(&mut connection))
        .await;
    if closed.is_ok() {
        context.observe(&Observation::Did {
            what: "noise: the connection was ended",
        });
    }
}

fn bytes(what: Noise, random: &mut Stream) -> Vec<u8> {
    let body: Vec<u8> = (0..random.between(1, SOME as u64))
        .map(|_| random.below(256) as u8)
        .collect();
    let framed = |len: i32| [&len.to_be_bytes()[..], &body[..]].concat();

    match what {
        Noise::Huge => framed(i32::MAX),
        Noise::Negative => framed(-1),
        Noise::Empty => framed(0),
        Noise::Unknown => raw::request(999, 1),
        Noise::Bytes => framed(body.len() as i32),
    }
}
