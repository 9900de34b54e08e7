//! Derives the broker's configuration from its dynamic settings (KIP-226), and logs those that it
//! does not follow.

use std::sync::Arc;

use milena_config::{GroupConfig, RunningConfig, ServerConfig};
use milena_metadata::{ConfigResource, Image, dynamic, unmet_feature_needs};
use milena_probe::sometimes;
use milena_security::SharedMap;

use crate::snapshot::Snapshot;

/// The configuration in `image`. It is the very value of `before` if no dynamic setting changed.
pub(crate) fn after(server: &ServerConfig, before: &Snapshot, image: &Image) -> Arc<RunningConfig> {
    let config = with_dynamic_settings(server, before, image);

    // With other feature levels, settings that have not changed may lose their effect too.
    let nothing = Image::new();
    let checked = if image.has_same_features(&before.image) {
        &before.image
    } else {
        &nothing
    };
    let resources = image.changed_configs(checked);

    let unmet = unmet_feature_needs(image, &config.settings, &resources);
    if !unmet.is_empty() {
        let reported = unmet_feature_needs(&before.image, &before.config.settings, &resources);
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
) -> SharedMap<Arc<str>, Arc<GroupConfig>> {
    let mut changed = Vec::new();
    for resource in image.changed_configs(&before.image) {
        if resource.kind == ConfigResource::GROUP {
            changed.push(resource.name.as_str());
        }
    }
    if !Arc::ptr_eq(config, &before.config) {
        changed.extend(image.configured(ConfigResource::GROUP));
    }

    let mut groups = before.group_settings.clone();
    for group_id in changed {
        let own = image.overrides(&ConfigResource::group(group_id));
        if own.is_empty() {
            groups.remove(group_id);
        } else {
            groups.insert(
                group_id.into(),
                Arc::new(GroupConfig::new(&config.settings, own)),
            );
        }
    }
    groups
}
