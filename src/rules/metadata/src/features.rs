//! The feature levels that this version supports and that a new cluster starts with (KIP-584,
//! KIP-1022). The list must equal that of Kafka 4.4.

use std::ops::RangeInclusive;

/// The feature that defines the format of metadata records.
pub const METADATA_VERSION: &str = "metadata.version";

/// The first level of [`METADATA_VERSION`] at which partitions store the log directories of their
/// replicas (KIP-858).
pub(crate) const DIRECTORIES_SINCE: i16 = 17;

/// At level 1 an ISR may become empty, and its last members are remembered (KIP-966).
pub const ELIGIBLE_LEADER_REPLICAS: &str = "eligible.leader.replicas.version";

/// A feature with which a broker declares that it syncs records before it acknowledges them, except
/// for topics with another `flush.messages`. Such a broker loses no acknowledged records in a crash
/// (decision 0015). Kafka's controllers store it as an unknown feature.
pub const SYNCS_BEFORE_ACK: &str = "milena.syncs.first";

/// A feature with which a broker declares that its heartbeats carry [`LogEnds`](crate::LogEnds).
/// Without it, a controller would wait for them in vain. A controller declares that it reads them.
pub const REPORTS_LOG_ENDS: &str = "milena.reports.log.ends";

/// The first level of [`METADATA_VERSION`] that can store eligible leader replicas.
pub(crate) const ELIGIBLE_SINCE: i16 = 23;

/// The first level of [`METADATA_VERSION`] with metadata transactions (KIP-868).
pub(crate) const TRANSACTIONS_SINCE: i16 = 13;

/// The first level of [`METADATA_VERSION`] with SCRAM credentials (KIP-900).
pub(crate) const SCRAM_SINCE: i16 = 11;

/// The first level of [`METADATA_VERSION`] with delegation tokens.
pub(crate) const TOKENS_SINCE: i16 = 14;

/// The first level of [`METADATA_VERSION`] at which controllers register (KIP-919).
pub(crate) const CONTROLLERS_SINCE: i16 = 15;

/// The first level of [`METADATA_VERSION`] at which the host of an ACL can be a CIDR range
/// (KIP-1276).
pub(crate) const CIDR_ACLS_SINCE: i16 = 32;

/// The first level of [`METADATA_VERSION`] with cordoned log directories (KIP-1066).
pub const CORDONED_SINCE: i16 = 30;

/// The first level of [`METADATA_VERSION`] at which controllers can be unregistered (KIP-1312).
pub const UNREGISTER_CONTROLLER_SINCE: i16 = 33;

/// The levels of [`METADATA_VERSION`] that added records or fields that older levels cannot read.
const CHANGED_METADATA: [i16; 10] = [8, 11, 13, 14, 15, 17, 23, 30, 32, 33];

/// The feature whose level is stored in the quorum's control records, not in metadata records.
pub const KRAFT_VERSION: &str = "kraft.version";

/// All features of Kafka 4.4 with the levels that this version supports, in the order of a new
/// cluster's log. A new cluster starts at the highest levels.
static SUPPORTED: &[(&str, RangeInclusive<i16>)] = &[
    (METADATA_VERSION, 7..=33),
    (ELIGIBLE_LEADER_REPLICAS, 0..=1),
    ("group.version", 0..=1),
    ("share.version", 0..=2),
    ("streams.version", 0..=1),
    ("transaction.version", 0..=2),
    (KRAFT_VERSION, 0..=1),
];

/// Milena's feature for mirrors. Only the first mirror of a cluster turns it on.
static MIRRORS: (&str, RangeInclusive<i16>) = (
    milena_mirror_rules::protocol::FEATURE,
    0..=milena_mirror_rules::protocol::WAVES_LEVEL,
);

/// The features that every node names when it registers.
pub fn registered_features<'a>() -> impl Iterator<Item = &'a (&'static str, RangeInclusive<i16>)> {
    SUPPORTED.iter().chain([&MIRRORS])
}

/// Kafka's features with their supported levels, as in ApiVersions.
pub fn supported_features() -> &'static [(&'static str, RangeInclusive<i16>)] {
    SUPPORTED
}

/// The supported levels of a feature; `None` if the feature is unknown.
pub(crate) fn supported_levels(name: &str) -> Option<RangeInclusive<i16>> {
    registered_features()
        .find(|(known, _)| *known == name)
        .map(|(_, levels)| levels.clone())
}

/// Whether `newer` may have written records that the level `older` of [`METADATA_VERSION`] cannot
/// read.
pub(crate) fn changes_metadata(older: i16, newer: i16) -> bool {
    CHANGED_METADATA
        .iter()
        .any(|level| older < *level && *level <= newer)
}

/// The Kafka releases with which a new cluster can start, with the levels that differ from the
/// newest ones (`kafka-storage version-mapping`). Older releases cannot read the metadata that this
/// version writes.
const RELEASES: [(&str, &[(&str, i16)]); 5] = [
    ("4.4", &[]),
    ("4.3", &[(METADATA_VERSION, 30), ("share.version", 1)]),
    ("4.2", &[(METADATA_VERSION, 29), ("share.version", 1)]),
    (
        "4.1",
        &[
            (METADATA_VERSION, 27),
            ("share.version", 0),
            ("streams.version", 0),
        ],
    ),
    (
        "4.0",
        &[
            (METADATA_VERSION, 25),
            (ELIGIBLE_LEADER_REPLICAS, 0),
            ("share.version", 0),
            ("streams.version", 0),
        ],
    ),
];

/// The feature levels in a new cluster's log: the newest level of each.
pub fn initial_levels() -> Vec<(String, i16)> {
    let named = SUPPORTED.iter().filter(|(name, _)| *name != KRAFT_VERSION);
    named
        .map(|(name, levels)| ((*name).to_owned(), *levels.end()))
        .collect()
}

/// The lowest feature levels with which this version can write the first records of a cluster.
pub fn lowest_levels() -> Vec<(String, i16)> {
    vec![(METADATA_VERSION.to_owned(), TRANSACTIONS_SINCE)]
}

/// The feature levels of a Kafka release. The error lists the known releases.
pub fn levels_of_release(release: &str) -> Result<Vec<(String, i16)>, String> {
    let Some((_, differences)) = RELEASES.iter().find(|(name, _)| *name == release) else {
        let names = RELEASES.map(|(name, _)| name).join(", ");
        return Err(format!(
            "a cluster cannot start with the feature levels of release `{release}`; \
             known are {names}"
        ));
    };

    let mut levels = initial_levels();
    for (name, level) in &mut levels {
        if let Some((_, older)) = differences.iter().find(|(feature, _)| feature == name) {
            *level = *older;
        }
    }
    Ok(levels)
}

/// Checks the feature levels that formatting chose for a new cluster, with this version or with
/// Kafka's tool.
pub fn check_initial_levels(levels: &[(String, i16)]) -> Result<(), String> {
    for (name, level) in levels {
        let known = supported_levels(name).unwrap_or(0..=0);
        if !known.contains(level) {
            let (min, max) = known.into_inner();
            return Err(format!(
                "{name} has the initial level {level}, but this version supports only {min} to \
                 {max}"
            ));
        }
    }

    let level_of = |wanted: &str| {
        levels
            .iter()
            .find(|(name, _)| name == wanted)
            .map(|(_, level)| *level)
    };

    let Some(metadata_version) = level_of(METADATA_VERSION) else {
        return Err(format!("the initial features lack {METADATA_VERSION}"));
    };
    let has_elr = level_of(ELIGIBLE_LEADER_REPLICAS).is_some_and(|level| level > 0);
    if has_elr && metadata_version < ELIGIBLE_SINCE {
        return Err(format!(
            "{ELIGIBLE_LEADER_REPLICAS} cannot start at level 1 with {METADATA_VERSION} \
             {metadata_version}: it needs {ELIGIBLE_SINCE}"
        ));
    }

    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_levels_of_all_releases_are_supported_and_rise() {
        let mut before = i16::MAX;
        for (release, _) in RELEASES {
            let levels = levels_of_release(release).unwrap();
            assert_eq!(check_initial_levels(&levels), Ok(()), "{release}");
            assert_eq!(
                levels[0].0, METADATA_VERSION,
                "metadata.version comes first"
            );
            assert!(levels[0].1 < before, "{release}");
            before = levels[0].1;
        }

        assert!(
            levels_of_release("3.9")
                .unwrap_err()
                .contains("known are 4.4, 4.3")
        );
    }

    #[test]
    fn unsupported_initial_levels_are_rejected() {
        let error = |levels: &[(&str, i16)]| {
            let levels: Vec<_> = levels
                .iter()
                .map(|(name, level)| ((*name).to_owned(), *level))
                .collect();
            check_initial_levels(&levels).unwrap_err()
        };
        assert!(error(&[(METADATA_VERSION, 99)]).contains("only 7 to 33"));
        assert!(error(&[(METADATA_VERSION, 33), ("taste.version", 1)]).contains("taste.version"));
        assert!(error(&[("group.version", 1)]).contains(METADATA_VERSION));
        assert!(
            error(&[(METADATA_VERSION, 20), (ELIGIBLE_LEADER_REPLICAS, 1)]).contains("needs 23")
        );
    }
}
