//! Requests with several parts. A node must decide on each part by itself, whatever stands before or
//! after it. So a user adds parts about other resources to its request, which it may or may not be
//! allowed. Only the result of the first subject is judged, and that takes any place among them.

use milena_types::Uuid;
use milena_wire::ApiKey;
use milena_world::Stream;

use super::marks::next_mark;
use super::probe::Probe;
use crate::observation::Form;
use crate::plan::security::{GROUPS, TOPICS};
use crate::workload::RunContext;

const USUAL: &[Form] = &[Form::Usual];
const OF_CONFIGS: &[Form] = &[Form::Usual, Form::AboutGroup, Form::AboutCluster];

/// The APIs whose requests can have several parts, with the forms of such requests. Produce has the
/// most ways to mix, so it is sent more often.
pub(super) const IN_PARTS: &[(ApiKey, &[Form])] = &[
    (ApiKey::Produce, USUAL),
    (ApiKey::Produce, &[Form::Transactional]),
    (ApiKey::Fetch, USUAL),
    (ApiKey::ListOffsets, USUAL),
    (ApiKey::OffsetForLeaderEpoch, USUAL),
    (ApiKey::DeleteRecords, USUAL),
    (ApiKey::DescribeProducers, USUAL),
    (ApiKey::Metadata, USUAL),
    (ApiKey::DescribeConfigs, OF_CONFIGS),
    (ApiKey::AlterConfigs, OF_CONFIGS),
    (ApiKey::IncrementalAlterConfigs, OF_CONFIGS),
    (ApiKey::DescribeGroups, USUAL),
    (ApiKey::DeleteGroups, USUAL),
    (ApiKey::OffsetCommit, USUAL),
    (ApiKey::OffsetDelete, USUAL),
    (ApiKey::TxnOffsetCommit, USUAL),
];

/// The name of a topic and of a group that ACLs can be about, and that do not exist.
const ABSENT: &str = "t500";

/// Adds one or two parts to the request of `probe`. No two parts are about the same resource.
pub(super) fn add_parts(probe: &mut Probe, context: &RunContext, random: &mut Stream) {
    let own = probe.clone();
    let topics = [TOPICS[0], TOPICS[1], ABSENT].into_iter();
    let topics = topics.filter(|topic| *topic != own.asked.topic);
    let groups = [GROUPS[0], GROUPS[1], ABSENT].into_iter();
    let groups = groups.filter(|group| *group != own.asked.group);

    let count = random.between(1, 2) as usize;
    for (topic, group) in topics.zip(groups).take(count) {
        let mut part = own.clone();
        part.is_harmful = false;
        part.asked.topic = topic.to_owned();
        part.asked.group = group.to_owned();
        part.asked.mark = next_mark(context);
        part.asked.form = form_beside(&own, random);

        let metadata = context.cluster.metadata();
        let known_id = metadata.with_image(|image| Some(image.topic(topic)?.id));
        part.topic_id = known_id.unwrap_or(Uuid::from_entropy(2, part.asked.mark as u64));

        let place = random.between(0, probe.others.len() as u64) as usize;
        probe.others.insert(place, part);
    }
    probe.place = random.between(0, probe.others.len() as u64) as usize;
}

/// The form of another part, which does not change what `own` needs.
fn form_beside(own: &Probe, random: &mut Stream) -> Form {
    let other = match own.asked.api {
        // One transactional batch makes the whole request need the transactional id.
        ApiKey::Produce => own.asked.form,
        ApiKey::DescribeConfigs | ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs => {
            Form::AboutGroup
        }
        _ => Form::Usual,
    };
    [Form::Usual, other][random.below(2) as usize]
}
