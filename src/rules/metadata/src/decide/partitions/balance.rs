//! Periodic election of preferred leaders (`auto.leader.rebalance.enable`): the first replica of a
//! partition becomes its leader again if it is in sync. It must never replace a leader by another
//! replica than the preferred one.

use milena_probe::sometimes;
use milena_wire::metadata_record::MetadataRecord;

use super::elect_leaders::elect;
use super::partition_change::Election;
use crate::decide::Decision;
use crate::image::Image;
use crate::sickness::{Sidelines, is_cut_off};

/// The maximum number of elections in one decision. The remaining ones follow immediately.
pub(crate) const ELECTIONS_MAX: usize = 1_000;

/// Elects the preferred leaders of partitions that have other leaders.
pub(crate) fn balance_leaders(image: &Image, sidelines: &Sidelines) -> Decision {
    let mut decision = Decision::nothing();
    'topics: for topic in image.topics() {
        for (index, partition) in &topic.partitions {
            let preferred = partition.replicas.first().copied();
            if partition.leader.is_none() || partition.leader == preferred {
                continue;
            }

            // Its followers may lack many acknowledged records, and only a handover waits for those.
            if partition
                .leader
                .is_some_and(|leader| is_cut_off(sidelines.current(), leader))
            {
                continue;
            }

            if let Ok(record) = elect(
                image,
                sidelines.current(),
                Election::Preferred,
                topic,
                *index,
            ) {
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
        sometimes!("leadership returned to preferred replicas");
        decision.note(format!(
            "{} partitions are led by their preferred replicas again",
            decision.records.len()
        ));
    }

    decision
}
