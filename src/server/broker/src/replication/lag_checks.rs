//! The timer that lets leaders look for followers that are too far behind.

use std::time::Duration;

use milena_runtime::{Lane, Runtime};

use crate::metadata_view::MetadataView;
use crate::snapshot::Hosted;

/// Lets the leaders on this node check at regular intervals whether followers are too far behind
/// for the ISR, as often as Kafka does.
pub(crate) fn start(runtime: &Runtime, metadata: &MetadataView, lag_time_max: Duration) {
    let timer = runtime.clone();
    let metadata = metadata.clone();
    let interval = (lag_time_max / 2).max(Duration::from_millis(1));
    runtime.spawn(Lane::Data, "isr-expiration", async move {
        loop {
            let began = timer.clock.now();
            timer.sleep(interval).await;

            // While this process was paused, no follower could fetch from it.
            if timer.clock.now().since(began) > interval * 3 / 2 {
                timer.sleep(interval).await;
            }

            for hosted in metadata.snapshot().await.hosted.values() {
                if let Hosted::Online(partition) = hosted {
                    partition.check_follower_lag().await;
                }
            }
        }
    });
}
