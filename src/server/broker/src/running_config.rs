//! Derives the broker's configuration from its dynamic settings (KIP-226), and logs those that it
//! does not follow.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_config::{GroupConfig, RunningConfig, ServerConfig};
use milena_metadata::{ConfigResource, Image, dynamic, unmet_feature_needs};
use milena_probe::sometimes;

use crate::snapshot::Snapshot;

/// The configuration in `image`. It is the very value of `before` if no dynamic setting changed.
pub(crate) fn after(server: &ServerConfig, before: &Snapshot, image: &Image) -> Arc<RunningConfig> {
    let config = with_dynamic_settings(server, before, image);

    let unmet = unmet_feature_needs(image, &config.settings);
    if !unmet.is_empty() {
        let reported = unmet_feature_needs(&before.image, &before.config.settings);
        for sentence in unmet.difference(&reported) {
            tracing::warn!("{sentence}");
        }
    }

    config
}

fn with_dynamic_settings(
    server: &ServerConfig,
    before: &Snapshot,
    image: &Image,
) -> Arc<RunningConfig> {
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

/// The configuration of each group that has settings of its own in `image`. Every share fetch needs
/// it, so it is parsed here, and only if it may have changed since `before`.
pub(crate) fn of_groups(
    before: &Snapshot,
    image: &Image,
    config: &Arc<RunningConfig>,
) -> BTreeMap<Arc<str>, Arc<GroupConfig>> {
    let has_same_defaults = Arc::ptr_eq(config, &before.config);

    let mut groups = BTreeMap::new();
    for group_id in image.configured(ConfigResource::GROUP) {
        let resource = ConfigResource::group(group_id);
        let own = image.overrides(&resource);
        let is_unchanged = has_same_defaults && own == before.image.overrides(&resource);

        let group = match before.group_settings.get(group_id) {
            Some(known) if is_unchanged => known.clone(),
            _ => Arc::new(GroupConfig::new(&config.settings, own)),
        };
        groups.insert(group_id.into(), group);
    }
    groups
}
