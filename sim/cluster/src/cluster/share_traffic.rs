//! Reads what happens to the records of queues: in the requests of members and their responses, and
//! in the records that share coordinators write.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use milena_broker::CoordinatorEntry;
use milena_metadata::Image;
use milena_types::{ErrorCode, LeaderEpoch, Offset};
use milena_wire::KeyValue;
use milena_wire::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::share_record::ShareRecord;

use super::Cluster;
use crate::observation::{
    Call, Job, OfQueue, PartitionAnswer, Reply, ShareCall, ShareReply, Term, Verdict,
};
use crate::plan::PlanPartition;
use crate::plan::queues::Queue;

/// The types of acknowledgements, in the order of their numbers.
const VERDICTS: [Verdict; 5] = [
    Verdict::Gap,
    Verdict::Accept,
    Verdict::Release,
    Verdict::Reject,
    Verdict::Renew,
];
/// The stored state of a record that waits for its next delivery.
const AVAILABLE: i8 = 0;

/// Follows the requests for the queues of a plan.
pub(super) struct ShareTraffic {
    queues: Vec<Queue>,
    /// The requests without a response, by their numbers.
    open: BTreeMap<u64, OpenCall>,
}

struct OpenCall {
    call: Arc<ShareCall>,
    topic: u16,
    /// The leader epochs that the broker knew when it was sent.
    epochs: BTreeMap<PlanPartition, LeaderEpoch>,
}

impl ShareTraffic {
    pub(super) fn new(queues: Vec<Queue>) -> ShareTraffic {
        ShareTraffic {
            queues,
            open: BTreeMap::new(),
        }
    }

    /// What `call` to `broker` asks of a queue, if anything.
    pub(super) fn asked(&mut self, broker: &Cluster, call: &Call) -> Option<OfQueue> {
        // The two requests have the same fields, but no common type.
        macro_rules! read {
            ($request:ident) => {{
                let queue = queue_of(&self.queues, $request.group_id.as_deref()?)?;
                let mut verdicts = Vec::new();
                for part in $request.topics.iter().flat_map(|topic| &topic.partitions) {
                    let tp = partition(queue.topic(), part.partition_index);
                    for batch in &part.acknowledgement_batches {
                        // A single type stands for all records of its batch.
                        let types = batch.acknowledge_types.iter().cycle();
                        let jobs = jobs(tp, batch.first_offset..=batch.last_offset);
                        verdicts.extend(jobs.zip(types.map(|id| VERDICTS[*id as usize])));
                    }
                }
                (queue, $request.member_id?, verdicts)
            }};
        }

        let (queue, member, verdicts) = match call.request::<ShareFetchRequest>() {
            Some(request) => read!(request),
            None => {
                let request = call.request::<ShareAcknowledgeRequest>()?;
                read!(request)
            }
        };

        let mut epochs = BTreeMap::new();
        if let Some(broker) = broker.broker() {
            let image = &broker.snapshot_now().image;
            epochs.extend(queue.partitions().map(|tp| (tp, leader_epoch(image, tp))));
        }

        let asked = Arc::new(ShareCall {
            number: call.number,
            at: call.at,
            connection: call.connection,
            member,
            verdicts,
        });
        let open = OpenCall {
            call: asked.clone(),
            topic: queue.topic(),
            epochs,
        };
        self.open.insert(call.number, open);
        Some(OfQueue::Asked(asked))
    }

    /// What `reply` of `broker` tells a member of a queue, unless it refuses the whole request.
    pub(super) fn answered(&mut self, broker: &Cluster, reply: &Reply) -> Option<OfQueue> {
        let open = self.open.remove(&reply.call.number)?;
        let answer = |index: i32, code: i16| {
            let tp = partition(open.topic, index);
            let earliest = open.epochs.get(&tp).copied();
            let term = Term {
                broker: broker.node_id(),
                process: broker.node.incarnation(),
                earliest: earliest.unwrap_or(LeaderEpoch::UNKNOWN),
                latest: newest_epoch(broker, tp),
            };
            PartitionAnswer {
                tp,
                term,
                acknowledged: ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError),
                acquired: Vec::new(),
            }
        };

        let mut partitions = Vec::new();
        let error_code = if let Some(response) = reply.response::<ShareFetchRequest>() {
            for part in response.responses.iter().flat_map(|all| &all.partitions) {
                let mut fetched = answer(part.partition_index, part.acknowledge_error_code);
                for range in &part.acquired_records {
                    for offset in range.first_offset..=range.last_offset {
                        fetched
                            .acquired
                            .push((Offset(offset), range.delivery_count));
                    }
                }
                partitions.push(fetched);
            }
            response.error_code
        } else {
            let response = reply.response::<ShareAcknowledgeRequest>()?;
            for part in response.responses.iter().flat_map(|all| &all.partitions) {
                partitions.push(answer(part.partition_index, part.error_code));
            }
            response.error_code
        };

        let answered = ShareReply {
            call: open.call,
            number: reply.number,
            at: reply.at,
            partitions,
        };
        (error_code == ErrorCode::None.code()).then_some(OfQueue::Answered(answered))
    }
}

/// The releases in a record of a share coordinator, if it has some of one of `queues`.
pub(super) fn released(queues: &[Queue], entry: &CoordinatorEntry) -> Option<OfQueue> {
    // Snapshots and updates have the same fields, but no common type.
    macro_rules! read {
        ($key:ident, $value:ident) => {{
            let tp = partition(queue_of(queues, &$key.group_id)?.topic(), $key.partition);
            let mut released = Vec::new();
            for batch in &$value.state_batches {
                if batch.delivery_state == AVAILABLE {
                    let jobs = jobs(tp, batch.first_offset..=batch.last_offset);
                    released.extend(jobs.map(|job| (job, batch.delivery_count)));
                }
            }
            released
        }};
    }

    let CoordinatorEntry::Plain(KeyValue { key, value }) = entry else {
        return None;
    };
    let released = match ShareRecord::decode(key, value.as_ref()).ok()? {
        ShareRecord::ShareSnapshot(key, Some(value)) => read!(key, value),
        ShareRecord::ShareUpdate(key, Some(value)) => read!(key, value),
        _ => return None,
    };
    (!released.is_empty()).then_some(OfQueue::Released(released))
}

fn queue_of<'a>(queues: &'a [Queue], group_id: &str) -> Option<&'a Queue> {
    queues.iter().find(|queue| queue.group_id() == group_id)
}

fn partition(topic: u16, index: i32) -> PlanPartition {
    let partition = u16::try_from(index).expect("a queue has few partitions");
    PlanPartition { topic, partition }
}

fn jobs(tp: PlanPartition, offsets: RangeInclusive<i64>) -> impl Iterator<Item = Job> {
    offsets.map(Offset).map(move |offset| Job { tp, offset })
}

fn leader_epoch(image: &Image, tp: PlanPartition) -> LeaderEpoch {
    let topic = image.topic(&tp.topic_name());
    let partition = topic.and_then(|topic| topic.partition(tp.index()));
    partition.map_or(LeaderEpoch::UNKNOWN, |known| known.leader_epoch)
}

/// The highest leader epoch of `tp` that `broker` can know. It may have read a record of the
/// metadata log a moment before the simulator.
fn newest_epoch(broker: &Cluster, tp: PlanPartition) -> LeaderEpoch {
    let committed = broker.metadata().with_image(|all| leader_epoch(all, tp));
    match broker.broker() {
        Some(own) => committed.max(leader_epoch(&own.snapshot_now().image, tp)),
        None => committed,
    }
}
