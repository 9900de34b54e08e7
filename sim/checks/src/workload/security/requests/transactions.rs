//! Requests about transactions. They name a producer that does not exist, so none opens one.

use milena_security::acl::ResourceType;

use crate::observation::Form;
use crate::plan::security::PARTITIONS;
use crate::workload::security::probe::{Probe, Sending};

/// The first version of TxnOffsetCommit that names topics by id.
const OFFSETS_BY_ID_SINCE: i16 = 6;

pub(super) fn init_producer_id(probe: &Probe) -> Sending {
    use milena_wire::messages::init_producer_id_request::*;

    let is_transactional = probe.asked.form == Form::Transactional;
    let request = InitProducerIdRequest {
        transactional_id: is_transactional.then(|| probe.transactional_id()),
        transaction_timeout_ms: 1_000,
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        outcome.reply.has_data = response.producer_id >= 0;
    })
}

pub(super) fn add_partitions_to_txn(probe: &Probe) -> Sending {
    use milena_wire::messages::add_partitions_to_txn_request::*;

    let topics = vec![AddPartitionsToTxnTopic {
        name: probe.topic(),
        partitions: vec![0],
        ..Default::default()
    }];

    let mut request = AddPartitionsToTxnRequest::default();
    if probe.asked.form == Form::AsBroker {
        request.transactions.push(AddPartitionsToTxnTransaction {
            transactional_id: probe.transactional_id(),
            producer_id: probe.producer_id(),
            topics,
            ..Default::default()
        });
    } else {
        request.v3_and_below_transactional_id = probe.transactional_id();
        request.v3_and_below_producer_id = probe.producer_id();
        request.v3_and_below_topics = topics;
    }
    probe.send(request)
}

pub(super) fn add_offsets_to_txn(probe: &Probe) -> Sending {
    use milena_wire::messages::add_offsets_to_txn_request::*;

    probe.send(AddOffsetsToTxnRequest {
        transactional_id: probe.transactional_id(),
        producer_id: probe.producer_id(),
        group_id: probe.group(),
        ..Default::default()
    })
}

pub(super) fn txn_offset_commit(probe: &Probe) -> Sending {
    use milena_wire::messages::txn_offset_commit_request::*;

    let request = TxnOffsetCommitRequest {
        transactional_id: probe.transactional_id(),
        group_id: probe.group(),
        producer_id: probe.producer_id(),
        topics: probe.parts(|part| {
            let (name, topic_id) = part.name_or_id(OFFSETS_BY_ID_SINCE);
            TxnOffsetCommitRequestTopic {
                name,
                topic_id,
                partitions: vec![TxnOffsetCommitRequestPartition {
                    committed_metadata: Some(part.mark()),
                    ..Default::default()
                }],
                ..Default::default()
            }
        }),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .topics
                .retain(|topic| own.is_topic(&topic.name, topic.topic_id))
        },
        |_, _| {},
    )
}

pub(super) fn end_txn(probe: &Probe) -> Sending {
    use milena_wire::messages::end_txn_request::*;

    probe.send(EndTxnRequest {
        transactional_id: probe.transactional_id(),
        producer_id: probe.producer_id(),
        ..Default::default()
    })
}

pub(super) fn write_txn_markers(probe: &Probe) -> Sending {
    use milena_wire::messages::write_txn_markers_request::*;

    let partition = if probe.is_harmful { 0 } else { PARTITIONS };
    probe.send(WriteTxnMarkersRequest {
        markers: vec![WritableTxnMarker {
            producer_id: probe.producer_id(),
            topics: vec![WritableTxnMarkerTopic {
                name: probe.topic(),
                partition_indexes: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn describe_transactions(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_transactions_request::*;

    let request = DescribeTransactionsRequest {
        transactional_ids: vec![probe.transactional_id()],
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        for transaction in &response.transaction_states {
            outcome.reply.has_data |= !transaction.transaction_state.is_empty();
            for topic in &transaction.topics {
                outcome.list(ResourceType::Topic, &topic.topic);
            }
        }
    })
}

pub(super) fn list_transactions(probe: &Probe) -> Sending {
    use milena_wire::messages::list_transactions_request::*;

    probe.ask(ListTransactionsRequest::default(), |response, outcome| {
        for transaction in &response.transaction_states {
            outcome.list(ResourceType::TransactionalId, &transaction.transactional_id);
        }
    })
}
