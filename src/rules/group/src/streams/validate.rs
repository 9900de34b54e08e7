//! The checks of a heartbeat that need no group.

use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;

use super::layout::TASKS_MAX;
use super::topology::{SUBTOPOLOGY_ID_MAX, Topology};
use super::{AWAY, JOIN, Refusal};

/// The longest member id. An assignment repeats the ids of all members; clients use UUIDs.
const MEMBER_ID_MAX: usize = 255;
/// The most client tags of a member, and the most bytes of each. Kafka Streams allows 5 tags of 50
/// characters.
const TAGS_MAX: usize = 100;
const TAG_BYTES_MAX: usize = 1024;

/// Checks `request`, and returns its topology if it has one.
pub(crate) fn validate(
    request: &StreamsGroupHeartbeatRequest,
) -> Result<Option<Topology>, Refusal> {
    if let Some(problem) = malformed(request)
        .map(str::to_owned)
        .or_else(|| too_large(request))
    {
        return Err((ErrorCode::InvalidRequest, problem));
    }

    let topology = request
        .topology
        .as_ref()
        .map(Topology::from_request)
        .transpose();
    topology.map_err(|problem| (ErrorCode::StreamsInvalidTopology, problem))
}

fn malformed(request: &StreamsGroupHeartbeatRequest) -> Option<&'static str> {
    let is_blank = |text: &Str| text.trim().is_empty();
    let lists = [
        &request.active_tasks,
        &request.standby_tasks,
        &request.warmup_tasks,
    ];
    let epoch = request.member_epoch;
    let joins = request.member_epoch == JOIN;
    let mut parts = request
        .topology
        .iter()
        .flat_map(|topology| &topology.subtopologies);

    let rules = [
        (is_blank(&request.member_id), "The member id is empty."),
        (is_blank(&request.group_id), "The group id is empty."),
        (
            request.instance_id.as_ref().is_some_and(is_blank),
            "The instance id is empty.",
        ),
        (
            request.rack_id.as_ref().is_some_and(is_blank),
            "The rack id is empty.",
        ),
        (epoch < AWAY, "The member epoch is below -2."),
        (
            epoch == AWAY && request.instance_id.is_none(),
            "The member epoch -2 needs an instance id.",
        ),
        (
            joins && request.rebalance_timeout_ms < 0,
            "A request to join needs a rebalance timeout.",
        ),
        (
            joins && request.topology.is_none(),
            "A request to join needs a topology.",
        ),
        (
            !joins && request.topology.is_some(),
            "Only a request to join can have a topology.",
        ),
        (
            joins
                && !lists
                    .iter()
                    .all(|list| list.as_ref().is_some_and(Vec::is_empty)),
            "A request to join needs empty lists of active, standby and warm-up tasks.",
        ),
        (
            lists
                .iter()
                .any(|list| list.is_some() != lists[0].is_some()),
            "A request has the lists of active, standby and warm-up tasks together or not at all.",
        ),
        (
            parts.any(|part| !part.source_topic_regex.is_empty()),
            "Streams groups do not support patterns of source topics; use group.protocol=classic.",
        ),
    ];

    rules
        .into_iter()
        .find(|(is_broken, _)| *is_broken)
        .map(|(_, problem)| problem)
}

fn too_large(request: &StreamsGroupHeartbeatRequest) -> Option<String> {
    let tags = request.client_tags.as_deref().unwrap_or_default();
    let lists = [
        &request.active_tasks,
        &request.standby_tasks,
        &request.warmup_tasks,
    ];
    let owned = || lists.into_iter().flatten().flatten();
    let offsets = || {
        [&request.task_offsets, &request.task_end_offsets]
            .into_iter()
            .flatten()
    };

    let ids = owned()
        .map(|ids| &ids.subtopology_id)
        .chain(offsets().flatten().map(|one| &one.subtopology_id));
    let limits = [
        (
            Some(request.member_id.len()),
            MEMBER_ID_MAX,
            "bytes in the member id",
        ),
        (Some(tags.len()), TAGS_MAX, "client tags"),
        (
            tags.iter().map(|tag| tag.key.len() + tag.value.len()).max(),
            TAG_BYTES_MAX,
            "bytes in a client tag",
        ),
        (
            Some(owned().map(|ids| ids.partitions.len()).sum()),
            TASKS_MAX,
            "tasks",
        ),
        (offsets().map(Vec::len).max(), TASKS_MAX, "offsets of tasks"),
        (
            ids.map(|id| id.len()).max(),
            SUBTOPOLOGY_ID_MAX,
            "bytes in the id of a subtopology",
        ),
    ];
    let (_, most, what) = limits
        .into_iter()
        .find(|(size, most, _)| *size > Some(*most))?;
    Some(format!("The request has more than {most} {what}."))
}
