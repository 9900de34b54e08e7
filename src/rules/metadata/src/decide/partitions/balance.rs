//! Periodic election of preferred leaders (`auto.leader.rebalance.enable`): the first replica of a
//! partition becomes its leader again if it is in sync. It must never replace a leader by another
//! replica than the preferred one.

use milena_probe::sometimes;
use milena_wire::metadata_record::MetadataRecord;

use super::elect_leaders::elect;
use super::partition_change::Election;
use crate::decide::Decision;
use crate::image::Image;

/// The maximum number of elections in one decision. The remaining ones follow immediately.
pub(crate) const ELECTIONS_MAX: usize = 1_000;

/// Elects the preferred leaders of partitions that have other leaders.
pub(crate) fn balance_leaders(image: &Image) -> Decision {
    let mut decision = Decision::nothing();
    let candidates = image.topics().flat_map(|topic| {
        let led = topic.partitions.iter().filter(|(_, partition)| {
            partition.leader.is_some() && partition.leader != partition.replicas.first().copied()
        });
        led.map(move |(index, _)| (topic, *index))
    });
    let elected = candidates
        .filter_map(|(topic, index)| elect(image, Election::Preferred, topic, index).ok());
    decision.records.extend(
        elected
            .take(ELECTIONS_MAX)
            .map(MetadataRecord::PartitionChange),
    );

    if !decision.records.is_empty() {
        sometimes!("leadership returned to preferred replicas");
        decision.note(format!(
            "{} partitions are led by their preferred replicas again",
            decision.records.len()
        ));
    }

    decision
}
