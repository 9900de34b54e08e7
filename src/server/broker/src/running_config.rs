//! Derives the broker's configuration from its dynamic settings (KIP-226), and logs those that it
//! does not follow.

use std::sync::Arc;

use milena_config::{RunningConfig, ServerConfig};
use milena_metadata::{Image, dynamic};
use milena_probe::sometimes;

use crate::snapshot::Snapshot;

/// The configuration in `image`. It is the very value of `before` if no dynamic setting changed.
pub(crate) fn after(server: &ServerConfig, before: &Snapshot, image: &Image) -> Arc<RunningConfig> {
    let earlier = dynamic(&before.image, server.node_id);
    let now = dynamic(image, server.node_id);
    if earlier == now {
        return before.config.clone();
    }

    for problem in now.unreadable() {
        tracing::warn!(
            %problem,
            "a broker setting cannot be read; topics that would delete records by it keep all of \
             them"
        );
    }
    for sentence in server.without_effect(earlier, now) {
        tracing::warn!("{sentence}");
    }

    let config = RunningConfig::new(server.settings.under(now));
    sometimes!(
        "the number of replica fetchers was changed",
        config.replica_fetchers != before.config.replica_fetchers
    );
    Arc::new(config)
}
