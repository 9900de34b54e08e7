//! Sentences about replication: roles, syncs, followers and the high watermark.

use milena_world::LinkState;

use super::draft::{ASIDE, DETAIL, Surprise, surprise};
use super::narrator::Narrator;
use super::partitions::Replica;
use super::requests::LONG_WAIT_NS;
use super::words::{name, names, offsets, seconds};
use crate::facts::{LogId, ReplicaStep};

/// The most records of a follower that are compared with those of its leader at each fetch.
const COMPARED_MAX: usize = 32;

impl Narrator<'_> {
    pub(super) fn tell_replica(&mut self, id: &LogId, step: &ReplicaStep) {
        match step {
            ReplicaStep::Leads { epoch, .. } => self.tell_role(id, *epoch, None),
            ReplicaStep::Follows {
                epoch,
                leader: Some(leader),
            } => self.tell_role(id, *epoch, Some(*leader)),
            ReplicaStep::Durable(end) => self.tell_durable(id, *end),
            ReplicaStep::HighWatermark(offset) => self.tell_high_watermark(id, *offset),
            ReplicaStep::Fetched { follower, end } => self.tell_follower(id, *follower, *end),
            ReplicaStep::AsksForIsr(isr) => {
                let title = self.partitions.title(id);
                let isr = self.nodes(isr);
                let sentence = format!(
                    "{} asks the controller to have {isr} in the ISR of {title}.",
                    self.event().node
                );
                if let Some(draft) = self.draft_once("asks for isr", DETAIL, sentence) {
                    draft.of_log(id).step(format!("asks for the ISR {isr}"));
                }
            }
            _ => {}
        }
    }

    /// The node learns of its role: it follows `leader`, or else leads.
    fn tell_role(&mut self, id: &LogId, epoch: i32, leader: Option<i32>) {
        let node = &*self.event().node;
        let Some(replica) = self.partitions.replica(id, node) else {
            return;
        };
        let is_new = epoch != replica.epoch || replica.leads != leader.is_none();
        if !is_new || (epoch == 0 && replica.epoch == 0) {
            return;
        }

        let known = replica.epoch;
        let going_back = format!("It has already been in leader epoch {known}.");
        let surprise = surprise(going_back, "an epoch of the past")
            .filter(|_| epoch < known && leader.is_none());

        let title = self.partitions.title(id);
        let (sentence, label) = match leader.map(|leader| self.node(leader)) {
            Some(leader) => (
                format!(
                    "{node} learns that {leader} leads {title} in epoch {epoch}, and follows it."
                ),
                format!("follows {leader}"),
            ),
            None => (
                format!(
                    "{node} begins to lead {title} in epoch {epoch}, with the high watermark {} and the log end {}.",
                    replica.high_watermark, replica.offsets.end
                ),
                format!("leads in epoch {epoch}"),
            ),
        };
        let weight = if replica.leads && leader.is_some() {
            ASIDE
        } else {
            DETAIL
        };
        self.draft("role", weight, sentence)
            .of_log(id)
            .step(label)
            .surprise(surprise);
    }

    fn tell_durable(&mut self, id: &LogId, end: i64) {
        let event = self.event();
        let node = &*event.node;
        let Some(replica) = self.partitions.replica(id, node) else {
            return;
        };

        // A topic without syncs takes every append for done, and no sync has ended then.
        let follows_sync = replica.synced_at_ns == event.at_ns;
        if !follows_sync || end <= replica.offsets.start {
            return;
        }

        let uncovered = replica.within(replica.synced..end);
        let surprise = if replica.has_failed_sync {
            surprise(
                "An earlier sync of this log has failed, and may have dropped what it covered."
                    .to_owned(),
                "after a failed sync",
            )
        } else if uncovered.is_empty() {
            None
        } else {
            let sentence = format!(
                "The sync that has just ended began before {} was written.",
                name(&uncovered[0])
            );
            surprise(sentence, "more than the sync covers")
        };

        let first = replica.synced.min(end - 1);
        let title = self.partitions.title(id);
        let sentence = format!("{node} counts {title} as synced below offset {end}.");
        let draft = self
            .draft("durable", DETAIL, sentence)
            .of_log(id)
            .at(first..end);
        draft
            .step(format!("synced below offset {end}"))
            .surprise(surprise);
    }

    fn tell_high_watermark(&mut self, id: &LogId, offset: i64) {
        let node = &*self.event().node;
        let Some(replica) = self
            .partitions
            .replica(id, node)
            .filter(|replica| replica.leads)
        else {
            return;
        };
        let committed = replica.high_watermark.min(offset)..offset;
        if committed.is_empty() {
            return;
        }

        let title = self.partitions.title(id);
        let mut sentence = format!(
            "{node} raises the high watermark of {title} to {offset}, which commits {}.",
            offsets(&committed)
        );
        if replica.synced < offset {
            sentence += &format!(" It has not synced {}.", offsets(&(replica.synced..offset)));
        }
        let draft = self
            .draft("high watermark", DETAIL, sentence)
            .of_log(id)
            .at(committed);
        draft.step(format!("high watermark {offset}"));
    }

    /// Says since when `follower` has not fetched, if it needs to and no fault keeps it from that.
    pub(super) fn silence(&self, id: &LogId, follower: &str) -> Option<String> {
        let partition = self.partitions.all.get(id)?;
        let leader = self.node(partition.leader?);
        let end = partition
            .replicas
            .get(follower)
            .map_or(0, |replica| replica.offsets.end);
        let lags = end < partition.replicas.get(&leader)?.offsets.end;
        let is_in_sync = partition
            .isr
            .iter()
            .any(|member| self.node(*member) == follower);

        // A fetch session leaves an idle partition out, so only the wire shows that a follower is there.
        let fetch = self
            .memory
            .last_fetches
            .get(&(follower.to_owned(), leader.clone()));
        let fetched_ns = fetch.map_or(0, |fetch| self.time_at(*fetch));
        let served = self.memory.fetched.get(&(id.clone(), follower.to_owned()));
        let served_ns = served.map_or(0, |(_, fetch)| self.time_at(*fetch));
        let is_long_ago =
            |at_ns: u64| self.event().at_ns - at_ns.max(self.memory.calm_since_ns) > LONG_WAIT_NS;

        let is_sound = |from: &str, to: &str| {
            let link = self.memory.links.get(&(from.to_owned(), to.to_owned()));
            !self.memory.away.contains(from) && link.is_none_or(|link| *link == LinkState::Sound)
        };
        if !is_sound(follower, &leader) || !is_sound(&leader, follower) {
            return None;
        }

        if (lags || !is_in_sync) && is_long_ago(fetched_ns) {
            let since = fetch.map_or("at all".to_owned(), |_| {
                format!("since {}", seconds(fetched_ns))
            });
            return Some(format!(
                "{follower} has sent {leader} no fetch {since}, although both run and their link works."
            ));
        }
        (lags && is_long_ago(served_ns)).then(|| {
            format!("{follower} goes on fetching from {leader}, but has got nowhere with this partition since {}.", seconds(served_ns))
        })
    }

    /// The leader learns from a fetch that a follower has the records below `end`.
    fn tell_follower(&mut self, id: &LogId, follower: i32, end: i64) {
        let node = &*self.event().node;
        let follower = self.node(follower);
        let before = self
            .memory
            .fetched
            .insert((id.clone(), follower.clone()), (end, self.now));
        let known = before.map_or(0, |(end, _)| end);
        if end <= known {
            return;
        }

        let replicas = self
            .partitions
            .replica(id, node)
            .zip(self.partitions.replica(id, &follower));
        let surprise = replicas.and_then(|(own, other)| divergence(node, own, other, end));
        let unsynced = replicas
            .map(|(_, other)| other.within(other.synced..end))
            .unwrap_or_default();

        let title = self.partitions.title(id);
        let mut sentence = format!(
            "{follower} fetches from offset {end} of {title}, so {node} takes it that {follower} has all below that."
        );
        if !unsynced.is_empty() {
            sentence += &format!(" {follower} has not synced {}.", names(&unsynced));
        }

        let draft = self
            .draft("follower", DETAIL, sentence)
            .of_log(id)
            .at(known..end);
        draft
            .arrow(&follower, node, format!("Fetch from offset {end}"))
            .surprise(surprise);
    }
}

/// The first offset below `end` at which a follower has another record than its leader.
fn divergence(leader: &str, own: &Replica, follower: &Replica, end: i64) -> Option<Surprise> {
    let last = follower.records.range(..end).rev().take(COMPARED_MAX);
    Vec::from_iter(last)
        .into_iter()
        .rev()
        .find_map(|(offset, record)| {
            let wanted = own
                .records
                .get(offset)
                .filter(|own| own.epoch != record.epoch)?;
            let sentence = format!(
                "But it has {} of epoch {} at offset {offset}, where {leader} has {} of epoch {}.",
                name(record),
                record.epoch,
                name(wanted),
                wanted.epoch
            );
            surprise(sentence, "its log differs")
        })
}
