//! The controller refuses the requests of earlier processes of a broker (KIP-380, KIP-903), and
//! changes of an ISR that are based on an earlier state of the partition (C10).

use std::collections::BTreeSet;

use milena_machine::Decide;
use milena_metadata::{Broker, Image, Metadata, Partition, Request, RequestInput, Settings};
use milena_types::{BrokerEpoch, NodeId, PartitionEpoch, PartitionIndex, TopicId};
use milena_wire::messages::allocate_producer_ids_request::AllocateProducerIdsRequest;
use milena_wire::messages::alter_partition_request::{
    AlterPartitionRequest, BrokerState, PartitionData, TopicData,
};
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;

use super::{AUDIT, Audit, Verdict, any_time};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "controller-fences",
    promise: "The controller refuses old broker, leader and partition epochs, and keeps inactive \
              brokers out of an ISR",
    guarantees: &["C10", "L11"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(ControllerFences::default())
}

/// The epochs whose fences were tried.
#[derive(Default)]
struct ControllerFences {
    brokers: BTreeSet<(NodeId, BrokerEpoch)>,
    partitions: BTreeSet<(TopicId, PartitionIndex, PartitionEpoch)>,
}

/// What is wrong with a request, and the request. It would change the metadata if it were valid.
type Invalid = (&'static str, Request);

impl Oracle for ControllerFences {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        let (image, settings) = audit.of::<Image, Settings>()?;
        if image.in_transaction() {
            return None;
        }

        let mut copy = None;
        self.try_new_fences(image, |request| {
            let controller = copy.get_or_insert_with(|| {
                let mut controller = Metadata::new(settings.clone(), image.clone());
                _ = controller.activate(any_time());
                controller
            });
            let input = RequestInput {
                request: request.clone(),
                requester: None,
                entropy: Vec::new(),
                quorum: None,
            };
            !controller.decide(0, input, any_time()).records.is_empty()
        })
    }
}

impl ControllerFences {
    fn try_new_fences(
        &mut self,
        image: &Image,
        mut is_accepted: impl FnMut(&Request) -> bool,
    ) -> Verdict {
        let mut requests = Vec::new();
        for broker in image.brokers() {
            if broker.is_active() && self.brokers.insert((broker.id, broker.epoch)) {
                requests.extend(of_earlier_process(broker));
            }
        }
        for topic in image.topics() {
            for (&index, partition) in &topic.partitions {
                if self
                    .partitions
                    .insert((topic.id, index, partition.partition_epoch))
                {
                    requests.extend(isr_changes(image, topic.id, index, partition));
                }
            }
        }

        for (fault, request) in &requests {
            if is_accepted(request) {
                return Some(Err(format!(
                    "the controller accepts a request with {fault}; {request:?}"
                )));
            }
        }
        (!requests.is_empty()).then_some(Ok(()))
    }
}

fn of_earlier_process(broker: &Broker) -> [Invalid; 2] {
    let heartbeat = Request::Heartbeat(BrokerHeartbeatRequest {
        broker_id: broker.id.get(),
        broker_epoch: broker.epoch.get() - 1,
        want_fence: true,
        offline_log_dirs: broker.log_dirs.clone(),
        ..Default::default()
    });
    let allocation = Request::AllocateProducerIds(AllocateProducerIdsRequest {
        broker_id: broker.id.get(),
        broker_epoch: broker.epoch.get() - 1,
        ..Default::default()
    });
    [heartbeat, allocation].map(|request| ("an old broker epoch", request))
}

fn isr_changes(
    image: &Image,
    topic_id: TopicId,
    index: PartitionIndex,
    partition: &Partition,
) -> Vec<Invalid> {
    let Some(leader) = partition.leader.and_then(|id| image.broker(id)) else {
        return Vec::new();
    };

    let current = |broker: &Broker| BrokerState {
        broker_id: broker.id.get(),
        broker_epoch: broker.epoch.get(),
        ..Default::default()
    };
    let earlier = |broker: &Broker| BrokerState {
        broker_epoch: broker.epoch.get() - 1,
        ..current(broker)
    };
    let change_to = |isr: Vec<BrokerState>| PartitionData {
        partition_index: index.get(),
        leader_epoch: partition.leader_epoch.get(),
        partition_epoch: partition.partition_epoch.get(),
        new_isr_with_epochs: isr,
        ..Default::default()
    };

    let mut requests = Vec::new();
    let mut add = |fault, sender: BrokerState, change| {
        let request = AlterPartitionRequest {
            broker_id: sender.broker_id,
            broker_epoch: sender.broker_epoch,
            topics: vec![TopicData {
                topic_id,
                partitions: vec![change],
                ..Default::default()
            }],
            ..Default::default()
        };
        requests.push((fault, Request::AlterPartition(request)));
    };

    if partition.isr.len() > 1 {
        let shrink = change_to(vec![current(leader)]);
        add("an old broker epoch", earlier(leader), shrink.clone());

        let mut change = shrink.clone();
        change.leader_epoch -= 1;
        add("an old leader epoch", current(leader), change);

        let mut change = shrink;
        change.partition_epoch -= 1;
        add("an old partition epoch", current(leader), change);
    }

    let followers = partition.replicas.iter().filter(|id| **id != leader.id);
    for follower in followers.filter_map(|id| image.broker(*id)) {
        let change = change_to(vec![current(follower)]);
        add("a sender that does not lead", current(follower), change);

        let change = change_to(vec![current(leader), earlier(follower)]);
        add("an earlier process in the ISR", current(leader), change);

        if follower.fenced || follower.in_controlled_shutdown {
            let change = change_to(vec![current(leader), current(follower)]);
            add("an inactive broker in the ISR", current(leader), change);
        }
    }
    requests
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;
    use milena_wire::messages::register_broker_record::RegisterBrokerRecord;
    use milena_wire::metadata_record::MetadataRecord;

    use super::*;

    #[test]
    fn a_controller_that_stays_with_an_old_broker_epoch_is_reported() {
        let registration = RegisterBrokerRecord {
            broker_epoch: 7,
            fenced: false,
            ..Default::default()
        };
        let mut image = Image::new();
        image.apply(&MetadataRecord::RegisterBroker(registration), Offset(7));

        let fired = |accepted_epoch| {
            let verdict = ControllerFences::default().try_new_fences(&image, |request| {
                matches!(request, Request::Heartbeat(beat) if beat.broker_epoch == accepted_epoch)
            });
            verdict.unwrap().is_err().then_some(RULE.id)
        };
        assert_eq!(fired(7), None);
        assert_eq!(fired(6), Some("controller-fences"));
    }
}
