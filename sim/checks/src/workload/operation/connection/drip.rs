//! A client that sends a request byte by byte, or only half of it, and keeps its connection as long
//! as possible. No other client may have to wait for it.

use std::time::Duration;

use super::raw;
use crate::observation::Observation;
use crate::plan::Args;
use crate::workload::operation::Operation;

/// How long it waits for a reply after its last byte.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "drip",
    what: "sends a request or a part of it byte by byte, and keeps the connection",
    guarantees: &["D3"],
    numbers: &["bytes", "pause_us"],
    words: &[],
    draw: |work| {
        for _ in 0..work.times() {
            let bytes = work.random.between(1, 21);
            let pause_us = work.pick(&[100, 10_000, 500_000, 4_000_000]);
            let args = Args::new().with("bytes", bytes).with("pause_us", pause_us);
            work.add("drip", args);
        }
    },
    act: |context, runtime, args| {
        Box::pin(async move {
            let frame = raw::request(raw::API_VERSIONS, 7);
            let bytes = args.get::<usize>("bytes").unwrap_or(1).min(frame.len());
            let pause = Duration::from_micros(args.get("pause_us").unwrap_or(1));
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
        })
    },
};
