//! Unclean elections for partitions without a leader whose topics allow them
//! (`unclean.leader.election.enable`): periodic, as in Kafka's controller, and immediately after
//! the configuration changed. It must never change a partition that has a leader.

use milena_probe::sometimes;
use milena_wire::metadata_record::MetadataRecord;

use super::balance::ELECTIONS_MAX;
use super::elect_leaders::elect;
use super::partition_change::Election;
use crate::decide::Decision;
use crate::image::{Image, UNCLEAN_LEADER_ELECTION};
use crate::settings::Settings;

/// Elects a leader for each partition that has none and allows an unclean election.
pub(crate) fn elect_uncleanly(image: &Image, settings: &Settings) -> Decision {
    let mut decision = Decision::nothing();
    'topics: for topic in image.topics() {
        for (index, partition) in &topic.partitions {
            if partition.leader.is_some()
                || !image.unclean_leader_election(topic.name.as_str(), settings)
            {
                continue;
            }

            if let Ok(record) = elect(image, &[], Election::Unclean, topic, *index) {
                decision
                    .records
                    .push(MetadataRecord::PartitionChange(record));
            }
            if decision.records.len() == ELECTIONS_MAX {
                break 'topics;
            }
        }
    }

    if !decision.records.is_empty() {
        sometimes!("an unclean election was allowed for a leaderless partition");
        let count = decision.records.len();
        decision.warn(format!(
            "{count} partitions without a leader got one that may lack records, as their topics \
             allow"
        ));
    }

    decision
}

/// Whether `decision` changes the configuration of unclean elections, so that they should run
/// immediately.
pub(crate) fn may_allow_unclean(decision: &Decision) -> bool {
    decision.records.iter().any(|record| match record {
        MetadataRecord::Config(config) => config.name == UNCLEAN_LEADER_ELECTION,
        _ => false,
    })
}
