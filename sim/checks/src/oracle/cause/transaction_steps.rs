//! Reads the requests of transactional producers, and their responses, as steps of a transactional
//! id.

use std::time::Duration;

use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnRequest;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::{ApiKey, Str};

use super::logs::batches;
use crate::observation::{Call, Reply};

/// The first version of AddPartitionsToTxn that only brokers send.
const ADD_PARTITIONS_OF_BROKERS: i16 = 4;

// The first versions of requests that belong to version 2 of transactions (KIP-890).
const PRODUCE_ADDS_SINCE: i16 = 12;
const OFFSET_COMMIT_ADDS_SINCE: i16 = 5;
const END_RAISES_EPOCH_SINCE: i16 = 5;

/// A producer as a request names it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Producer {
    /// Negative in the InitProducerId of a producer that starts.
    pub(super) id: i64,
    pub(super) epoch: i16,
}

/// What a transaction writes to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Target {
    Partition(Str, i32),
    Group(Str),
}

/// What a request asks for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Action {
    /// A new epoch, with this timeout of transactions.
    Init(Duration),
    /// To add to the transaction, which begins if none is open. With version 2 the writes do that.
    Add(Vec<Target>),
    /// To write to what was added before, with version 1.
    Write(Vec<Target>),
    /// To commit or abort.
    End { commits: bool, raises_epoch: bool },
}

/// A request, and what has become of it.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) action: Action,
    pub(super) producer: Producer,
    /// The number and the time of its call.
    pub(super) asked: u64,
    pub(super) at: Duration,
    /// The number of its reply.
    answered: Option<u64>,
    pub(super) has_succeeded: bool,
    /// The producer id and epoch that its reply gave out.
    pub(super) granted: Option<Producer>,
}

impl Step {
    /// The step that `call` is, and its transactional id.
    pub(super) fn of(call: &Call) -> Option<(Str, Step)> {
        let (id, producer, action) = match call.api {
            ApiKey::InitProducerId => init(call.request()?)?,
            ApiKey::AddPartitionsToTxn if call.version < ADD_PARTITIONS_OF_BROKERS => {
                add_partitions(call.request()?)
            }
            ApiKey::AddOffsetsToTxn => add_offsets(call.request()?),
            ApiKey::TxnOffsetCommit => commit_offsets(call.request()?, call.version),
            ApiKey::Produce => produce(call.request()?, call.version)?,
            ApiKey::EndTxn => end(call.request()?, call.version),
            _ => return None,
        };

        let step = Step {
            action,
            producer,
            asked: call.number,
            at: call.at,
            answered: None,
            has_succeeded: false,
            granted: None,
        };
        Some((id, step))
    }

    /// Takes its reply.
    pub(super) fn answer(&mut self, reply: &Reply) {
        self.answered = Some(reply.number);
        self.has_succeeded = reply.errors.is_empty();
        if !self.has_succeeded {
            return;
        }

        if let Some(response) = reply.response::<InitProducerIdRequest>() {
            self.granted = Some(Producer::new(response.producer_id, response.producer_epoch));
        } else if let Some(response) = reply.response::<EndTxnRequest>()
            && response.producer_id >= 0
        {
            self.granted = Some(Producer::new(response.producer_id, response.producer_epoch));
        }
    }

    /// Whether it was over before call `number` was sent. If not, it may take effect after that one.
    pub(super) fn is_over_before(&self, number: u64) -> bool {
        self.answered.is_some_and(|answered| answered < number)
    }

    pub(super) fn adds(&self) -> bool {
        matches!(self.action, Action::Add(_))
    }

    /// For an EndTxn, whether it commits.
    pub(super) fn commits(&self) -> Option<bool> {
        match self.action {
            Action::End { commits, .. } => Some(commits),
            _ => None,
        }
    }
}

impl Producer {
    fn new(id: i64, epoch: i16) -> Producer {
        Producer { id, epoch }
    }
}

/// The transactional id, the producer and the action of a request.
type Asked = (Str, Producer, Action);

fn init(request: InitProducerIdRequest) -> Option<Asked> {
    let producer = Producer::new(request.producer_id, request.producer_epoch);
    let timeout = Duration::from_millis(request.transaction_timeout_ms.max(0) as u64);
    Some((request.transactional_id?, producer, Action::Init(timeout)))
}

fn add_partitions(request: AddPartitionsToTxnRequest) -> Asked {
    let mut targets = Vec::new();
    for topic in &request.v3_and_below_topics {
        for index in &topic.partitions {
            targets.push(Target::Partition(topic.name.clone(), *index));
        }
    }

    let id = request.v3_and_below_transactional_id;
    let producer = Producer::new(
        request.v3_and_below_producer_id,
        request.v3_and_below_producer_epoch,
    );
    (id, producer, Action::Add(targets))
}

fn add_offsets(request: AddOffsetsToTxnRequest) -> Asked {
    let producer = Producer::new(request.producer_id, request.producer_epoch);
    let action = Action::Add(vec![Target::Group(request.group_id)]);
    (request.transactional_id, producer, action)
}

fn commit_offsets(request: TxnOffsetCommitRequest, version: i16) -> Asked {
    let producer = Producer::new(request.producer_id, request.producer_epoch);
    let targets = vec![Target::Group(request.group_id)];
    let action = if version >= OFFSET_COMMIT_ADDS_SINCE {
        Action::Add(targets)
    } else {
        Action::Write(targets)
    };
    (request.transactional_id, producer, action)
}

fn produce(request: ProduceRequest, version: i16) -> Option<Asked> {
    let id = request.transactional_id.clone()?;
    let batches = batches(&request);
    let header = &batches.first()?.header;
    let producer = Producer::new(header.producer_id.get(), header.producer_epoch.get());

    let targets = batches
        .iter()
        .map(|batch| Target::Partition(batch.log.topic.clone(), batch.log.partition))
        .collect();
    let action = if version >= PRODUCE_ADDS_SINCE {
        Action::Add(targets)
    } else {
        Action::Write(targets)
    };
    Some((id, producer, action))
}

fn end(request: EndTxnRequest, version: i16) -> Asked {
    let producer = Producer::new(request.producer_id, request.producer_epoch);
    let action = Action::End {
        commits: request.committed,
        raises_epoch: version >= END_RAISES_EPOCH_SINCE,
    };
    (request.transactional_id, producer, action)
}
