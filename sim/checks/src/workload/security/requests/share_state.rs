//! Requests to share coordinators. Unless they are to do harm, they name a partition that does not
//! exist.

use milena_share::state::{Operation, ShareKey, StateApi, StateWrite};
use milena_types::PartitionIndex;
use milena_wire::messages::delete_share_group_state_request::DeleteShareGroupStateRequest;
use milena_wire::messages::initialize_share_group_state_request::InitializeShareGroupStateRequest;
use milena_wire::messages::read_share_group_state_request::ReadShareGroupStateRequest;
use milena_wire::messages::read_share_group_state_summary_request::ReadShareGroupStateSummaryRequest;
use milena_wire::messages::write_share_group_state_request::WriteShareGroupStateRequest;

use crate::plan::security::PARTITIONS;
use crate::workload::security::probe::{Probe, Sending};

pub(super) fn initialize(probe: &Probe) -> Sending {
    let operation = Operation::Initialize {
        state_epoch: i32::MAX,
        start_offset: 0,
        leader_epoch: None,
    };
    send::<InitializeShareGroupStateRequest>(probe, operation)
}

pub(super) fn read(probe: &Probe) -> Sending {
    let operation = Operation::Read {
        leader_epoch: i32::MAX,
        log_epochs: Vec::new(),
    };
    send::<ReadShareGroupStateRequest>(probe, operation)
}

pub(super) fn write(probe: &Probe) -> Sending {
    let operation = Operation::Write(StateWrite {
        state_epoch: 1,
        leader_epoch: i32::MAX,
        start_offset: i64::MAX,
        delivery_complete_count: -1,
        batches: Vec::new(),
    });
    send::<WriteShareGroupStateRequest>(probe, operation)
}

pub(super) fn delete(probe: &Probe) -> Sending {
    send::<DeleteShareGroupStateRequest>(probe, Operation::Delete)
}

pub(super) fn summary(probe: &Probe) -> Sending {
    send::<ReadShareGroupStateSummaryRequest>(probe, Operation::Summary)
}

fn send<R: StateApi<Response: Send> + Send + Sync>(probe: &Probe, operation: Operation) -> Sending {
    let key = ShareKey {
        group_id: probe.group(),
        topic_id: probe.topic_id,
        partition: PartitionIndex(if probe.is_harmful { 0 } else { PARTITIONS }),
    };
    probe.send(R::of(&probe.group(), &[(key, operation)]))
}
