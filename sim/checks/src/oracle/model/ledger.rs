//! The facts about all partitions of a cluster. A record is committed once any replica says so, and
//! from then on every replica must have that record at its offset (L9). If a leader lacks committed
//! records and has an excuse, the ledger goes back to what that leader has, and judges on from there.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_batch::Record;
use milena_broker::{PartitionStep, ReplicaView};
use milena_log::{Log, LogStep};
use milena_types::{NodeId, Offset, PartitionIndex, TopicId, TopicIdPartition, TopicPartition};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;

use super::asked_deletions::AskedDeletions;
use super::partition::Partition;
use super::{Verdicts, log_rule};
use crate::excuses::Excuses;
use crate::oracle::state::written::{Batches, History, partition_of};
use crate::oracle::{Audit, Rule};
use crate::plan::topics::GROUPS_TOPIC;
use crate::plan::{Plan, PlanPartition};

pub(crate) const REPEATABLE_READ: Rule = log_rule(
    "repeatable-read",
    &["L9", "E6 inconsistent-offsets"],
    "A committed record stays at its offset, and every fetch returns it as it was written",
);

pub(crate) const COMMITTED_IN_SYNC: Rule = log_rule(
    "committed-in-sync",
    &["L4", "L5"],
    "A leader commits a record only once every member of its ISR has had that record",
);

pub(crate) const LOG_START: Rule = log_rule(
    "log-start",
    &["L17"],
    "A log starts where a deletion has ended, is served only from there, and never starts earlier \
     again",
);

pub(crate) const LATEST_BACK: Rule = log_rule(
    "latest-back",
    &["L6"],
    "A leader's high watermark never falls, and its latest offset is never below that of an earlier \
     leader",
);

/// A group, a partition by its name, and an offset.
pub(super) type GroupOffset = (String, String, Offset);

/// A group, the index of a partition, and an offset.
type Commit = (Str, i32, i64);

pub(super) struct Ledger {
    /// It lacks the partitions that are corrupted beyond the promises, those whose loss it cannot
    /// follow, and those whose records came from another cluster or from an object store.
    partitions: BTreeMap<TopicIdPartition, Partition>,
    unknown: BTreeMap<TopicIdPartition, TopicPartition>,
    /// The partitions that have lost records since this was last taken, each with the first one.
    pub losses: Vec<(TopicIdPartition, Offset)>,
    pub ignores_logs: bool,
    machines: BTreeMap<NodeId, usize>,
    /// The log with this name that each machine has opened last, and when it replaced another one.
    opened: BTreeMap<(usize, String), (TopicIdPartition, Duration)>,
    pub excuses: Arc<Excuses>,
    /// The topics whose committed records a script has given up.
    pub given_up: BTreeSet<String>,
    /// The committed dead letters with their values.
    pub letters: BTreeMap<GroupOffset, Option<Bytes>>,
    /// The topics for which each commit of an offset has a committed record.
    pub commits: BTreeMap<Commit, BTreeSet<Str>>,
    pub deletions: AskedDeletions,
}

impl Ledger {
    pub(super) fn new(plan: &Plan) -> Ledger {
        Ledger {
            partitions: BTreeMap::new(),
            unknown: BTreeMap::new(),
            losses: Vec::new(),
            ignores_logs: false,
            machines: BTreeMap::new(),
            opened: BTreeMap::new(),
            excuses: Arc::new(Excuses::none(plan)),
            given_up: BTreeSet::new(),
            letters: BTreeMap::new(),
            commits: BTreeMap::new(),
            deletions: AskedDeletions::new(plan),
        }
    }

    pub(super) fn get(&self, id: TopicIdPartition) -> Option<&Partition> {
        self.partitions.get(&id)
    }

    pub(super) fn get_mut(&mut self, id: TopicIdPartition) -> Option<&mut Partition> {
        self.partitions.get_mut(&id)
    }

    /// Takes what must be allowed from now on.
    pub(super) fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.excuses = excuses.clone();
        if excuses.is_within_promises() {
            return;
        }

        for id in Vec::from_iter(self.partitions.keys().copied()) {
            if excuses.is_beyond_promises(&self.partitions[&id].name.to_string()) {
                self.forget(id);
            }
        }
    }

    /// The offset from which on the committed records of `name` may be gone, if any may be.
    fn may_be_gone_from(&self, name: &TopicPartition) -> Option<Offset> {
        if self.given_up.contains(name.topic.as_str()) {
            return Some(Offset::ZERO);
        }
        self.excuses.may_be_gone_from(name)
    }

    /// The partition `id`, unless its offsets have had other records.
    pub(super) fn get_unless_rewound(&self, id: TopicIdPartition) -> Option<&Partition> {
        self.get(id).filter(|partition| partition.lost_in.is_none())
    }

    /// The partitions of which it does not know all records that were ever committed.
    fn incomplete(&self) -> impl Iterator<Item = &TopicPartition> {
        let rewound = self.partitions.values().filter(|one| one.lost_in.is_some());
        self.unknown.values().chain(rewound.map(|one| &one.name))
    }

    /// A partition of a topic that is never created twice, unless its offsets have had other records.
    pub(super) fn named(&self, name: PlanPartition) -> Option<&Partition> {
        let topic = name.topic();
        let mut all = self.partitions.values().filter(|one| one.lost_in.is_none());
        all.find(|one| one.name.topic == topic && one.name.partition == name.index())
    }

    /// The name of the partition `id`, if a replica has opened it.
    pub(super) fn name_of(&self, id: TopicIdPartition) -> Option<&TopicPartition> {
        let known = self.get(id).map(|partition| &partition.name);
        known.or_else(|| self.unknown.get(&id))
    }

    /// The log `name` that `machine` has opened last.
    pub(super) fn opened_on(&self, machine: usize, name: String) -> Option<TopicIdPartition> {
        self.opened.get(&(machine, name)).map(|(id, _)| *id)
    }

    /// How many partitions it has stopped following.
    pub(super) fn forgotten(&self) -> usize {
        self.unknown.len()
    }

    pub(super) fn knows(&self, name: &str) -> bool {
        !self.ignores_logs && self.incomplete().all(|other| other.to_string() != name)
    }

    pub(super) fn knows_topic(&self, topic: &str) -> bool {
        !self.ignores_logs && self.incomplete().all(|other| other.topic.as_str() != topic)
    }

    pub(super) fn knows_all(&self) -> bool {
        !self.ignores_logs && self.incomplete().next().is_none()
    }

    /// The partition that a request to `machine` names, with the states that its replica has had since
    /// the request was `sent`. Depending on its version, a request has the name of a topic or its id.
    pub(super) fn asked_of(
        &self,
        machine: usize,
        sent: Duration,
        (topic, topic_id): (&str, TopicId),
        index: i32,
    ) -> Option<(&Partition, Vec<ReplicaView>)> {
        let id = if topic_id.is_zero() {
            let (id, since) = self.opened.get(&(machine, format!("{topic}-{index}")))?;
            (*since < sent).then_some(*id)?
        } else {
            let partition = PartitionIndex(index);
            TopicIdPartition {
                topic_id,
                partition,
            }
        };

        let partition = self.get(id)?;
        let views = partition.views_since(machine, sent);
        (!views.is_empty()).then_some((partition, views))
    }

    pub(super) fn audit(&mut self, audit: &Audit, time: Duration, verdicts: &mut Verdicts) {
        let machine = audit.node.index();
        match audit.of::<Log, LogStep>() {
            Some((log, LogStep::Inherits(start))) => self.offload(partition_of(log), *start),
            Some((log, LogStep::Forgets(end))) => {
                let partition = self.get(partition_of(log));
                if let Some(partition) = partition.filter(|one| !one.outdated.contains(&machine)) {
                    check_forgotten(partition, *end, verdicts);
                }
            }
            _ => {}
        }

        let Some((id, step)) = audit.of::<TopicIdPartition, PartitionStep>() else {
            return;
        };
        match step {
            PartitionStep::Opens(name, node) => {
                self.machines.insert(*node, machine);
                self.open(machine, *id, name, time);
            }
            PartitionStep::Commits(isr) => {
                if let Some((partition, history)) = self.get(*id).zip(audit.written.get(*id)) {
                    let members = isr.iter().filter_map(|node| self.machines.get(node));
                    for member in members.filter(|one| !partition.outdated.contains(one)) {
                        check_member(partition, history, machine, *member, verdicts);
                    }
                }
            }
            PartitionStep::Stands(view) => {
                let history = audit.written.get(*id);
                let whole = history.and_then(|all| all.up_to(view.last_epoch, view.log_end));
                self.follow_loss(*id, view, whole, verdicts);
                let partition = self.get_mut(*id);
                if partition.is_some_and(|known| !known.follows(machine, view, whole)) {
                    return;
                }

                // A replica need not know the epoch of a record that is gone.
                let last = view.high_watermark.plus(-1);
                let is_gone = self
                    .get(*id)
                    .is_some_and(|all| all.compacted.contains(&last));
                let epoch = view.committed_epoch.filter(|_| !is_gone);
                let history = audit.written.get(*id).zip(epoch);
                let own =
                    history.and_then(|(all, epoch)| all.up_to(Some(epoch), view.high_watermark));
                self.follow_commits(*id, view, own, verdicts);

                if let Some(partition) = self.get_mut(*id) {
                    partition.follow_load(machine, view, whole.unwrap_or_default());
                }
                self.follow_view(machine, *id, (time, *view), verdicts);
            }
            PartitionStep::Deletes(to) => {
                if let Some(partition) = self.partitions.get_mut(id) {
                    verdicts.check(&LOG_START, self.deletions.check(&partition.name, *to));
                    partition.deleted_below = partition.deleted_below.max(*to);
                }
            }
            PartitionStep::Offloads(end) => self.offload(*id, *end),
            // Only remote records go. A start that loses local ones has no excuse.
            PartitionStep::DropsRemote(start) => {
                if let Some(partition) = self.get_mut(*id) {
                    let dropped = partition.offloaded_below.min(*start);
                    partition.deleted_below = partition.deleted_below.max(dropped);
                }
            }
            PartitionStep::KnowsDamage
            | PartitionStep::Produces { .. }
            | PartitionStep::Answers(_) => {}
        }
    }

    fn offload(&mut self, id: TopicIdPartition, end: Offset) {
        if let Some(partition) = self.get_mut(id) {
            partition.offloaded_below = partition.offloaded_below.max(end);
        }
    }

    pub(super) fn open(
        &mut self,
        machine: usize,
        id: TopicIdPartition,
        name: &TopicPartition,
        time: Duration,
    ) {
        let opened = self.opened.entry((machine, name.to_string()));
        let last = opened.or_insert((id, Duration::ZERO));
        if last.0 != id {
            *last = (id, time);
        }

        if self.excuses.is_beyond_promises(&name.to_string()) {
            self.unknown.insert(id, name.clone());
        }
        if !self.ignores_logs && !self.unknown.contains_key(&id) {
            let partition = self.partitions.entry(id);
            let partition = partition.or_insert_with(|| Partition::new(name.clone()));
            partition.opening.insert(machine);
        }
    }

    /// Takes the `own` log of a replica. If that leads and lacks committed records, they are lost.
    pub(super) fn follow_loss(
        &mut self,
        id: TopicIdPartition,
        view: &ReplicaView,
        own: Option<&Batches>,
        verdicts: &mut Verdicts,
    ) -> Option<()> {
        let partition = self.get(id).filter(|_| view.is_leader)?;
        let newest_epoch = partition.committed_in.keys().next_back().copied();
        if Some(view.leader_epoch) < newest_epoch.max(partition.lost_in) {
            return None;
        }

        let kept = partition.batches_in_common(own?);
        let first_lost = partition.batches.get(kept)?.header.base_offset;
        let excused_from = self.may_be_gone_from(&partition.name)?;
        verdicts.require(&REPEATABLE_READ, first_lost >= excused_from, || {
            format!(
                "{}@{first_lost} is gone, although the disk has kept all below {excused_from}",
                partition.name
            )
        });

        if self.get_mut(id)?.rewind(kept, view.leader_epoch) {
            self.losses.push((id, first_lost));
        } else {
            self.forget(id);
        }
        Some(())
    }

    /// Takes what a replica has below its high watermark, which is its `own` log if that is known.
    pub(super) fn follow_commits(
        &mut self,
        id: TopicIdPartition,
        view: &ReplicaView,
        own: Option<&Batches>,
        verdicts: &mut Verdicts,
    ) {
        let Some(partition) = self.partitions.get_mut(&id) else {
            return;
        };
        let may_lose = |name: &TopicPartition| {
            self.given_up.contains(name.topic.as_str())
                || self.excuses.may_be_gone_from(name).is_some()
        };

        // A leader that is behind may still wait for records, so only its answers are wrong.
        let leads_with_less = view.is_leader && view.log_end < partition.end();
        let commits_more = view.high_watermark > view.log_start.max(partition.end());

        // A leader that an unclean election has replaced may go on committing until it hears of it.
        // Its successor lacks those records from the start.
        let newest_epoch = partition.committed_in.keys().next_back();
        let is_replaced = view.is_leader && Some(&view.leader_epoch) < newest_epoch;
        let is_lost = leads_with_less || (is_replaced && commits_more);

        let has_foreign_records = own.is_none() && commits_more;
        if (is_lost && may_lose(&partition.name)) || has_foreign_records {
            return self.forget(id);
        }

        let own = own.unwrap_or_default();
        let common = own.len().min(partition.batches.len());
        if let Some(last) = common.checked_sub(1) {
            let is_same = own[last].header == partition.batches[last].header;
            let holds = is_same || may_lose(&partition.name);
            verdicts.require(&REPEATABLE_READ, holds, || {
                let offset = partition.batches[last].header.base_offset;
                format!("another batch is committed at {}@{offset}", partition.name)
            });
            if !is_same {
                return self.forget(id);
            }
        }

        let known = partition.records.len();
        own[common..].iter().for_each(|new| partition.commit(new));
        for record in &partition.records[known..] {
            if partition.name.topic.as_str() == GROUPS_TOPIC {
                if let Some((commit, topic)) = commit_in(record) {
                    self.commits.entry(commit).or_default().insert(topic);
                }
            } else if let Some(letter) = letter_in(record) {
                self.letters.insert(letter, record.value.clone());
            }
        }
    }

    pub(super) fn follow_view(
        &mut self,
        machine: usize,
        id: TopicIdPartition,
        (time, view): (Duration, ReplicaView),
        verdicts: &mut Verdicts,
    ) -> Option<()> {
        let partition = self.get_mut(id)?;
        let last = partition.views.get(&machine).and_then(|all| all.last());
        if let Some((_, before)) = last {
            if *before == view {
                return None;
            }
            check_change(partition, before, &view, verdicts);
        }

        if view.is_leader {
            let committed = partition.committed_in.entry(view.leader_epoch).or_default();
            *committed = view.high_watermark.max(*committed);
        }
        let views = partition.views.entry(machine).or_default();
        views.push((time, view));
        Some(())
    }

    pub(super) fn forget(&mut self, id: TopicIdPartition) {
        let partition = self.partitions.remove(&id);
        self.unknown.extend(partition.map(|known| (id, known.name)));
    }
}

/// Checks that a replica may go on without the records below `end`, and without their producers.
fn check_forgotten(partition: &Partition, end: Offset, verdicts: &mut Verdicts) {
    let needed = partition.kept_within(partition.offloaded_below..end).next();
    let result = needed.map_or(Ok(()), |record| {
        Err(format!(
            "{} forgets all below {end}, although nothing has deleted offset {}",
            partition.name, record.offset
        ))
    });
    verdicts.check(&LOG_START, result);
}

/// Checks a change of the state of a replica.
fn check_change(
    partition: &Partition,
    before: &ReplicaView,
    after: &ReplicaView,
    verdicts: &mut Verdicts,
) {
    let problem = || format!("{} goes from {before:?} to {after:?}", partition.name);

    // One of several replicas may be replaced by a new one, which begins where its leader does.
    if partition.views.len() == 1 {
        verdicts.require(&LOG_START, after.log_start >= before.log_start, problem);
    }
    if before.is_leader && after.is_leader && before.leader_epoch == after.leader_epoch {
        let holds = after.high_watermark >= before.high_watermark;
        verdicts.require(&LATEST_BACK, holds, problem);
    }
}

/// Checks that the replica on the machine `member` has had what the one on `leader` has just committed.
fn check_member(
    partition: &Partition,
    history: &History,
    leader: usize,
    member: usize,
    verdicts: &mut Verdicts,
) -> Option<()> {
    let (_, leads) = partition.views.get(&leader)?.last()?;
    let committed = history.up_to(Some(leads.committed_epoch?), leads.high_watermark)?;
    let last = committed.len().checked_sub(1)?;

    let has_batch = |view: &ReplicaView| {
        let own = view
            .last_epoch
            .and_then(|epoch| history.up_to(Some(epoch), view.log_end));
        let is_same = |own: &Batches| {
            own.get(last)
                .is_some_and(|one| one.header == committed[last].header)
        };
        view.log_end >= leads.high_watermark && own.is_none_or(is_same)
    };
    let views = partition.views.get(&member).into_iter().flatten();
    let has_had = views.rev().any(|(_, view)| has_batch(view));

    verdicts.require(&COMMITTED_IN_SYNC, has_had, || {
        let end = leads.high_watermark;
        format!(
            "{} is committed up to {end}, which a member of its ISR lacks",
            partition.name
        )
    });
    Some(())
}

fn commit_in(record: &Record) -> Option<(Commit, Str)> {
    match GroupRecord::decode(record.key.as_ref()?, record.value.as_ref()).ok()? {
        GroupRecord::OffsetCommit(key, value) => {
            Some(((key.group, key.partition, value?.offset), key.topic))
        }
        _ => None,
    }
}

/// The record that `letter` stands for, if it is a dead letter (KIP-1191).
fn letter_in(letter: &Record) -> Option<GroupOffset> {
    let header = |name: &str| {
        let mut headers = letter.headers.iter();
        let header = headers
            .find(|header| header.key.strip_prefix(b"__dlq.errors.") == Some(name.as_bytes()))?;
        str::from_utf8(header.value.as_deref()?).ok()
    };

    let group = header("group")?.to_owned();
    let partition = format!("{}-{}", header("topic")?, header("partition")?);
    Some((group, partition, Offset(header("offset")?.parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use milena_batch::Batch;
    use milena_types::LeaderEpoch;
    use milena_world::{DiskHarm, Effect, Strike};

    use super::*;
    use crate::excuses::Circumstance;
    use crate::oracle::model::story::{Log, broken, plain};
    use crate::oracle::state::examples::PARTITION;

    #[test]
    fn a_follower_that_is_behind_keeps_a_record_from_being_committed() {
        let mut log = Log::of([plain("a"), plain("b")]);
        let mut history = History::new("t0-0");
        for batch in &log.partition().batches {
            history.append(Some(LeaderEpoch(0)), Batch::clone(batch));
        }

        let mut fires = |log_end| {
            let view = ReplicaView {
                log_end,
                ..log.view()
            };
            log.partition_mut()
                .views
                .insert(1, vec![(Duration::ZERO, view)]);
            broken(|all| _ = check_member(log.partition(), &history, 0, 1, all))
        };
        assert!(fires(Offset(2)).is_empty());
        assert_eq!(fires(Offset(1)), ["committed-in-sync"]);
    }

    #[test]
    fn a_replica_forgets_only_deleted_records() {
        let mut log = Log::of([plain("a"), plain("b")]);
        log.partition_mut().deleted_below = Offset(1);

        let fires = |end| broken(|all| check_forgotten(log.partition(), Offset(end), all));
        assert!(fires(1).is_empty());
        assert_eq!(fires(2), ["log-start"]);
    }

    #[test]
    fn a_lone_leader_never_goes_back() {
        let log = Log::of([plain("a")]);
        let fires = |before| broken(|all| check_change(log.partition(), &before, &log.view(), all));

        let started_later = ReplicaView {
            log_start: Offset(1),
            ..log.view()
        };
        let committed_more = ReplicaView {
            high_watermark: Offset(2),
            ..log.view()
        };
        assert_eq!(fires(started_later), ["log-start"]);
        assert_eq!(fires(committed_more), ["latest-back"]);
    }

    /// The rules that break if the only node, which syncs lazily, comes back from a power loss with the
    /// first of three records. Its disk has kept those below `kept`.
    fn after_power_loss(kept: i64) -> (Log, Vec<&'static str>) {
        let plan = "milena-plan form=2\nworld seed=0\ntopic flush.messages=9\n\
                    fault at_us=1 kind=power down_us=1";
        let mut excuses = Excuses::none(&plan.parse().unwrap());
        let lost = DiskHarm::LostUnsynced("t0-0/0.log".to_owned());
        excuses.add_strike(Strike {
            at: Duration::ZERO,
            machine: Plan::node_name(0),
            process: 1,
            effect: Effect::Disk(Plan::disk_path(0), lost),
        });
        excuses.add(Circumstance::Kept("t0-0".to_owned(), Offset(kept)));

        let mut log = Log::of([plain("a"), plain("b"), plain("c")]);
        log.ledger.excuse(&Arc::new(excuses));
        let left = Log::of([plain("a")]);
        let own = Some(&left.partition().batches[..]);
        let fired = broken(|all| _ = log.ledger.follow_loss(PARTITION, &left.view(), own, all));
        (log, fired)
    }

    #[test]
    fn a_power_loss_excuses_only_the_records_that_it_has_taken() {
        assert_eq!(after_power_loss(2).1, ["repeatable-read"]);

        let (log, fired) = after_power_loss(1);
        assert!(fired.is_empty());
        assert_eq!(log.partition().end(), Offset(1));
        assert_eq!(log.ledger.losses, [(PARTITION, Offset(1))]);
    }

    #[test]
    fn a_replica_is_followed_again_once_it_has_given_up_the_lost_records() {
        let (mut log, _) = after_power_loss(1);
        let mut follows = |own: Log| {
            let view = ReplicaView {
                is_leader: false,
                last_epoch: None,
                ..own.view()
            };
            let batches = Some(&own.partition().batches[..]);
            log.partition_mut().follows(0, &view, batches)
        };
        assert!(!follows(Log::of([plain("a"), plain("b")])));
        assert!(follows(Log::of([plain("a")])));
    }

    #[test]
    fn what_a_replaced_leader_commits_binds_its_successor_only_where_nothing_may_be_lost() {
        let is_judged = |mut log: Log| {
            let successors = &mut log.partition_mut().committed_in;
            successors.insert(LeaderEpoch(7), Offset(1));

            let replaced = Log::of([plain("a"), plain("b")]);
            let own = Some(&replaced.partition().batches[..]);
            broken(|all| {
                log.ledger
                    .follow_commits(PARTITION, &replaced.view(), own, all)
            });
            log.ledger.get(PARTITION).is_some()
        };
        assert!(is_judged(Log::of([plain("a")])));
        assert!(!is_judged(after_power_loss(1).0));
    }

    #[test]
    fn a_committed_batch_is_never_replaced() {
        let mut log = Log::of([plain("a")]);
        assert!(log.replace(Log::of([plain("a"), plain("b")])).is_empty());
        assert_eq!(log.replace(Log::of([plain("c")])), ["repeatable-read"]);
    }
}
