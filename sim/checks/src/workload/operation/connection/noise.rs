//! A client that sends invalid data: random bytes, a frame with a huge, negative or zero length, or
//! a wrong header. Only its own connection may end.

use std::time::Duration;

use milena_world::{Salt, Stream};

use super::raw;
use crate::observation::Observation;
use crate::plan::Args;
use crate::workload::operation::Operation;

/// How long it waits for its connection to be closed.
const TIMEOUT: Duration = Duration::from_secs(40);
/// The number of bytes after an invalid length.
const SOME: usize = 40;

const KINDS: &[&str] = &["bytes", "huge", "negative", "empty", "unknown"];

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "noise",
    what: "sends invalid data: random bytes, a huge, negative or zero length, an unknown API",
    guarantees: &["D3"],
    numbers: &["seed"],
    words: &[("what", KINDS)],
    draw: |work| {
        for _ in 0..work.times() {
            let what = work.pick(KINDS);
            let seed = work.random.below(1 << 30);
            work.add("noise", Args::new().with("what", what).with("seed", seed));
        }
    },
    act: |context, runtime, args| {
        Box::pin(async move {
            let what: String = args
                .get("what")
                .expect("an operation has all its arguments");
            let mut random = Stream::new(args.get("seed").unwrap_or(0), Salt::Workload, "noise");
            let Ok(mut connection) = raw::connect(&runtime).await else {
                return;
            };

            let noise = bytes(&what, &mut random);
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
        })
    },
};

fn bytes(what: &str, random: &mut Stream) -> Vec<u8> {
    let body: Vec<u8> = (0..random.between(1, SOME as u64))
        .map(|_| random.below(256) as u8)
        .collect();
    let framed = |len: i32| [&len.to_be_bytes()[..], &body[..]].concat();

    match what {
        "huge" => framed(i32::MAX),
        "negative" => framed(-1),
        "empty" => framed(0),
        "unknown" => raw::request(999, 1),
        _ => framed(body.len() as i32),
    }
}
