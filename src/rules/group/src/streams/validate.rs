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
    check_form(request).map_err(|problem| (ErrorCode::InvalidRequest, problem.to_owned()))?;
    check_sizes(request).map_err(|problem| (ErrorCode::InvalidRequest, problem))?;

    let Some(sent) = &request.topology else {
        return Ok(None);
    };
    match Topology::from_request(sent) {
        Ok(topology) => Ok(Some(topology)),
        Err(problem) => Err((ErrorCode::StreamsInvalidTopology, problem)),
    }
}

fn check_form(request: &StreamsGroupHeartbeatRequest) -> Result<(), &'static str> {
    let is_blank = |text: &Str| text.trim().is_empty();
    if is_blank(&request.member_id) {
        return Err("MemberId can't be empty.");
    }
    if is_blank(&request.group_id) {
        return Err("GroupId can't be empty.");
    }
    if request.instance_id.as_ref().is_some_and(is_blank) {
        return Err("InstanceId can't be empty.");
    }
    if request.rack_id.as_ref().is_some_and(is_blank) {
        return Err("RackId can't be empty.");
    }

    if request.member_epoch < AWAY {
        return Err("The member epoch is below -2.");
    }
    if request.member_epoch == AWAY && request.instance_id.is_none() {
        return Err("The member epoch -2 needs an instance id.");
    }

    let lists = [
        &request.active_tasks,
        &request.standby_tasks,
        &request.warmup_tasks,
    ];
    if request.member_epoch == JOIN {
        if request.rebalance_timeout_ms < 0 {
            return Err("A request to join needs a rebalance timeout.");
        }
        if request.topology.is_none() {
            return Err("A request to join needs a topology.");
        }
        let are_empty = lists
            .iter()
            .all(|list| list.as_ref().is_some_and(Vec::is_empty));
        if !are_empty {
            return Err(
                "A request to join needs empty lists of active, standby and warm-up tasks.",
            );
        }
    } else if request.topology.is_some() {
        return Err("Only a request to join can have a topology.");
    }

    let has_active = request.active_tasks.is_some();
    if lists.iter().any(|list| list.is_some() != has_active) {
        return Err(
            "A request has the lists of active, standby and warm-up tasks together or not at all.",
        );
    }

    let mut subtopologies = request
        .topology
        .iter()
        .flat_map(|topology| &topology.subtopologies);
    if subtopologies.any(|subtopology| !subtopology.source_topic_regex.is_empty()) {
        return Err(
            "Streams groups do not support patterns of source topics; use group.protocol=classic.",
        );
    }

    Ok(())
}

fn check_sizes(request: &StreamsGroupHeartbeatRequest) -> Result<(), String> {
    check_limit(
        request.member_id.len(),
        MEMBER_ID_MAX,
        "bytes in the member id",
    )?;

    let tags = request.client_tags.as_deref().unwrap_or_default();
    check_limit(tags.len(), TAGS_MAX, "client tags")?;
    for tag in tags {
        check_limit(
            tag.key.len() + tag.value.len(),
            TAG_BYTES_MAX,
            "bytes in a client tag",
        )?;
    }

    let lists = [
        &request.active_tasks,
        &request.standby_tasks,
        &request.warmup_tasks,
    ];
    let owned = lists.into_iter().flatten().flatten();
    let tasks = owned.clone().map(|ids| ids.partitions.len()).sum();
    check_limit(tasks, TASKS_MAX, "tasks")?;

    let offset_lists = [&request.task_offsets, &request.task_end_offsets]
        .into_iter()
        .flatten();
    for offsets in offset_lists.clone() {
        check_limit(offsets.len(), TASKS_MAX, "offsets of tasks")?;
    }

    let owned_ids = owned.map(|ids| &ids.subtopology_id);
    let offset_ids = offset_lists.flatten().map(|offset| &offset.subtopology_id);
    for id in owned_ids.chain(offset_ids) {
        check_limit(
            id.len(),
            SUBTOPOLOGY_ID_MAX,
            "bytes in the id of a subtopology",
        )?;
    }

    Ok(())
}

fn check_limit(size: usize, max: usize, what: &str) -> Result<(), String> {
    if size > max {
        return Err(format!("The request has more than {max} {what}."));
    }
    Ok(())
}
