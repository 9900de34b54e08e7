//! Elects a leader among [unconfirmed](Partition::unconfirmed) replicas (decision 0015). Every
//! eligible replica had all committed records. So of two, the one with the longer log still has
//! them, even if the volume of either was put back to an earlier state.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_probe::sometimes;
use milena_types::{BrokerEpoch, Instant, LeaderEpoch, NodeId, TopicIdPartition};
use milena_wire::metadata_record::MetadataRecord;

use super::partition_change::{Change, Election};
use super::reassignment::Assignment;
use crate::decide::Decision;
use crate::image::{Image, Partition, directory, online_directory};
use crate::log_ends::{LogEnd, LogEnds};
use crate::settings::Settings;

/// For how many sessions a broker that sends heartbeats may open its logs. Without a limit,
/// one with a disk that hangs would keep a partition from its last leader for ever.
const OPENING_SESSIONS: u32 = 10;

/// The log ends that brokers have reported. Soft state: every heartbeat repeats them.
#[derive(Default, Debug)]
pub(crate) struct LogComparison {
    reports: BTreeMap<NodeId, (BrokerEpoch, LogEnds)>,
    /// Until then, brokers that have registered may still be starting.
    starts_end_at: Instant,
    heartbeats: BTreeMap<NodeId, Heartbeats>,
    session_timeout: Duration,
}

/// When this controller has heard from one incarnation of a broker.
#[derive(Debug)]
struct Heartbeats {
    epoch: BrokerEpoch,
    first: Instant,
    last: Instant,
}

impl LogComparison {
    /// Notes that a broker may be starting, and so may report soon.
    pub(crate) fn expect_reports(&mut self, settings: &Settings, now: Instant) {
        self.starts_end_at = now.after(settings.session_timeout);
        self.session_timeout = settings.session_timeout;
    }

    /// Takes the `ends` in a heartbeat of `broker`, and elects the leaders that they confirm.
    pub(crate) fn report(
        &mut self,
        image: &Image,
        broker: NodeId,
        epoch: BrokerEpoch,
        ends: LogEnds,
        now: Instant,
    ) -> Decision {
        match self.heartbeats.get_mut(&broker) {
            Some(heard) if heard.epoch == epoch => heard.last = now,
            _ => {
                self.heartbeats.retain(|id, _| image.broker(*id).is_some());
                let heard = Heartbeats {
                    epoch,
                    first: now,
                    last: now,
                };
                self.heartbeats.insert(broker, heard);
            }
        }

        if ends.0.is_empty() {
            self.reports.remove(&broker);
            return Decision::nothing();
        }

        let reported = Vec::from_iter(ends.0.keys().copied());
        self.reports.insert(broker, (epoch, ends));
        self.reports.retain(|id, (epoch, _)| {
            image
                .broker(*id)
                .is_some_and(|registered| registered.epoch == *epoch)
        });

        let elected = reported
            .into_iter()
            .filter_map(|id| self.elect(image, id, now));
        Decision::of(elected.collect())
    }

    fn elect(&self, image: &Image, id: TopicIdPartition, now: Instant) -> Option<MetadataRecord> {
        let topic = image.topic_by_id(id.topic_id)?;
        let partition = topic.partition(id.partition)?;
        if !partition.isr.is_empty() {
            return None;
        }

        let acceptable =
            |replica| image.is_active(replica) && online_directory(image, partition, replica);
        let mut logs = Vec::new();
        for &replica in &partition.elr {
            if acceptable(replica)
                && let Some((_, ends)) = self.reports.get(&replica)
                && let Some(&end) = ends.0.get(&id)
                && end.leader_epoch == partition.leader_epoch
            {
                logs.push((replica, end));
            }
        }

        // Only the last leader may have the newest records of `acks=1`, so it gets time to start.
        if let Some(last) = partition.last_leader()
            && now < self.starts_end_at
            && partition.unconfirmed().contains(&last)
            && !is_damaged(image, partition, last)
            && logs.iter().all(|(replica, _)| *replica != last)
        {
            return None;
        }

        let confirmed = match logs[..] {
            [] => return None,
            [(only, _)] if self.must_wait(image, partition, only, now) => return None,
            _ => longest(&logs),
        };
        sometimes!(
            "a comparison of logs passed over a shorter one",
            confirmed.len() < logs.len()
        );

        let mut unconfirmed = partition.unconfirmed();
        unconfirmed.retain(|replica| !confirmed.contains(replica));
        let change = Change {
            topic: topic.id,
            index: id.partition,
            partition,
            assignment: Assignment::of(partition),
            isr: Vec::new(),
            unclean_shutdown: None,
            acceptable: &acceptable,
            min_insync_replicas: image.min_insync_replicas(topic.name.as_str()),
            remember_eligible: true,
            election: Election::Online,
            leader_recovery: partition.leader_recovery,
        };
        change
            .decide_with(unconfirmed)
            .map(MetadataRecord::PartitionChange)
    }

    /// Whether the `only` replica that has reported must wait for a second one.
    fn must_wait(&self, image: &Image, partition: &Partition, only: NodeId, now: Instant) -> bool {
        // A directory that has failed may come back, but a damaged log opens only after a repair.
        let may_report =
            |replica: &NodeId| *replica != only && !is_damaged(image, partition, *replica);

        // Once all eligible replicas have registered after a crash, Apache Kafka elects the last
        // leader. A broker that then fails to start must not hold up the partition here either.
        let is_kafkas_choice = partition.last_leader() == Some(only)
            && partition.unconfirmed().len() == partition.elr.len();
        let is_opening = |&replica: &NodeId| {
            replica != only
                && online_directory(image, partition, replica)
                && self.may_be_opening(replica, now)
        };
        let has_waited_enough =
            is_kafkas_choice && now >= self.starts_end_at && !partition.elr.iter().any(is_opening);

        partition.elr.iter().any(may_report) && !has_waited_enough
    }

    /// Whether `broker` is alive, and still has time to open its logs.
    fn may_be_opening(&self, broker: NodeId, now: Instant) -> bool {
        self.heartbeats.get(&broker).is_some_and(|heard| {
            now < heard.last.after(self.session_timeout)
                && now < heard.first.after(self.session_timeout * OPENING_SESSIONS)
        })
    }
}

/// Whether the broker of `replica` has reported that it cannot use the log, or is unregistered.
fn is_damaged(image: &Image, partition: &Partition, replica: NodeId) -> bool {
    let (Some(reported), Some(broker)) = (partition.directory_of(replica), image.broker(replica))
    else {
        return true;
    };
    [directory::LOST, directory::EMPTIED].contains(&reported)
        || broker.log_dirs.contains(&directory::withheld(reported))
}

/// The replicas whose logs reach furthest: by the epoch of the last record, and then by its offset.
fn longest(logs: &[(NodeId, LogEnd)]) -> Vec<NodeId> {
    // A log whose records have all expired has no epoch, but may be the furthest.
    let are_epochs_known = logs
        .iter()
        .all(|(_, end)| end.last_epoch != LeaderEpoch::UNKNOWN);
    let reach = |end: &LogEnd| (are_epochs_known.then_some(end.last_epoch), end.offset);

    let furthest = logs.iter().map(|(_, end)| reach(end)).max();
    let longest = logs.iter().filter(|(_, end)| Some(reach(end)) == furthest);
    longest.map(|(replica, _)| *replica).collect()
}
