//! A client that sends a request byte by byte, or only half of it, and keeps its connection as long
//! as possible. No other client may have to wait for it.

use std::time::Duration;

use super::raw;
use milena_runtime::Runtime;

use crate::observation::Observation;
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// How long it waits for a reply after its last byte.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "drip",
    what: "sends a request or a part of it byte by byte, and keeps the connection",
    guarantees: &["D3"],
    draw: |work| {
        for _ in 0..work.times() {
            let bytes = work.random.between(1, 21) as usize;
            let pause_us = work.pick(&[100, 10_000, 500_000, 4_000_000]);
            let args = DripArgs { bytes, pause_us };
            work.add("drip", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct DripArgs {
        bytes: usize,
        pause_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: DripArgs) {
    let frame = raw::request(raw::API_VERSIONS, 7);
    let bytes = args.bytes.min(frame.len());
    let pause = Duration::from_micros(args.pause_us);
    let Ok(mut connection) = raw::connect(&runtime).await else {
        return;
    };

    for byte in &frame[..bytes] {
        if raw::send(&mut connection, &[*byte]).await.is_err() {
            return;
        }
        runtime.sleep(pause).await;
    }

    context.observe(&Observation::Did { what: "drip" });
    if bytes == frame.len() {
        if let Ok(Ok(got)) = runtime.timeout(TIMEOUT, raw::reply(&mut connection)).await {
            context.observe(&Observation::Replied { asked: 7, got });
        }
    } else {
        let _ = runtime
            .timeout(TIMEOUT, raw::until_closed(&mut connection))
            .await;
    }
}
