//! Remembers what is sidelined, and lets it return once it has been well for a while. That time
//! doubles with each relapse, so a disk that hangs now and then does not stop writes each time.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_probe::sometimes;
use milena_types::{Instant, NodeId, PartitionIndex, TopicId};

use super::diagnosis::{Report, Reports, diagnose};
use super::messages::{LeaderClaim, Sickness, Sidelined, Symptoms, Verdict};
use super::restarts::{Comeback, Restarts};
use crate::image::{ConfigResource, Image, MIN_INSYNC_REPLICAS};

/// How long a disk or broker must be well after its first sickness.
const PROBATION_MIN: Duration = Duration::from_secs(10);
/// The longest probation. After so long back in service, earlier sicknesses are forgotten.
const PROBATION_MAX: Duration = Duration::from_secs(300);
/// After so long without its symptom, a sickness is over. Heartbeats can be two seconds apart.
const OVER_AFTER: Duration = Duration::from_secs(3);
/// A leader that is replaced loses what it has acknowledged alone. So in such partitions it gets
/// this much more time for its links to heal.
const LONE_LEADER_PATIENCE: Duration = Duration::from_secs(10);
/// How often the partitions are searched for sidelined replicas that can leave by now.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// What the active controller knows about sickness.
#[derive(Default, Debug)]
pub(crate) struct Sidelines {
    reports: Reports,
    pub(crate) restarts: Restarts,
    /// By broker and directory.
    cases: BTreeMap<(i32, Option<[u8; 16]>), Case>,
    /// The cases that were not over at the last report.
    current: Vec<Sidelined>,
    review_at: Instant,
}

#[derive(Debug)]
struct Case {
    sidelined: Sidelined,
    /// When this sickness was first seen.
    since: Instant,
    last_sick: Instant,
    returns_at: Instant,
    relapses: u32,
}

impl Sidelines {
    /// Takes the `symptoms` of a heartbeat. Returns what is newly sidelined.
    pub(crate) fn report(
        &mut self,
        image: &Image,
        broker: i32,
        mut symptoms: Symptoms,
        now: Instant,
    ) -> Vec<Sidelined> {
        // The last review may have waited for these claims.
        let had_no_claims = |last: &Report| last.symptoms.claims.is_empty();
        if !symptoms.claims.is_empty() && self.reports.get(&broker).is_some_and(had_no_claims) {
            self.review_at = now;
        }
        symptoms
            .claims
            .sort_by_key(|claim| (claim.topic, claim.partition));

        let links_changed = match self.reports.get(&broker) {
            Some(last) if last.symptoms.unreachable == symptoms.unreachable => last.links_changed,
            _ => now,
        };
        let is_unreached = self
            .reports
            .values()
            .any(|other| other.symptoms.unreachable.contains(&broker));
        let unreached_before = self
            .reports
            .get(&broker)
            .and_then(|last| last.unreached_since);
        let report = Report {
            symptoms,
            received: now,
            links_changed,
            unreached_since: is_unreached.then(|| unreached_before.unwrap_or(now)),
        };
        self.reports.insert(broker, report);
        self.reports.retain(|id, _| image.is_active(NodeId(*id)));

        self.cases
            .retain(|_, case| now < case.returns_at.after(PROBATION_MAX));
        for sidelined in diagnose(&self.reports, &self.current, now) {
            self.note_sick(sidelined, now);
        }

        for case in self.cases.values_mut() {
            if now.since(case.last_sick) > OVER_AFTER {
                case.sidelined.sickness = Sickness::Recovering;
            }
        }

        let open = self.cases.values().filter(|case| now < case.returns_at);
        let mut current: Vec<Sidelined> = open.map(|case| case.sidelined).collect();
        for &broker in self.reports.keys() {
            if self.restarts.comeback(NodeId(broker)) == Comeback::Looping {
                current.push(Sidelined {
                    broker,
                    directory: None,
                    sickness: Sickness::Restarting,
                    may_be_slow: false,
                });
            }
        }
        sometimes!(
            "a sidelined replica was readmitted",
            current.len() < self.current.len()
        );

        let mut added = current.clone();
        added.retain(|sidelined| !self.current.contains(sidelined));
        if !added.is_empty() {
            self.review_at = now;
        }

        self.current = current;
        added
    }

    fn note_sick(&mut self, sidelined: Sidelined, now: Instant) {
        let key = (sidelined.broker, sidelined.directory);
        let relapses = match self.cases.get(&key) {
            None => 0,
            Some(open) if now < open.returns_at => open.relapses,
            Some(over) => over.relapses.saturating_add(1),
        };

        let since = match self.cases.get(&key) {
            Some(same) if same.sidelined.sickness == sidelined.sickness => same.since,
            _ => now,
        };

        let returns_at = now.after(exponential_backoff(PROBATION_MIN, PROBATION_MAX, relapses));
        self.cases.insert(
            key,
            Case {
                sidelined,
                since,
                last_sick: now,
                returns_at,
                relapses,
            },
        );
    }

    /// Forgets a broker that reports no symptoms, as after a restart with another setting.
    pub(crate) fn forget(&mut self, broker: i32) {
        self.reports.remove(&broker);
        self.cases.retain(|(id, _), _| *id != broker);
        self.current.retain(|sidelined| sidelined.broker != broker);
    }

    /// What is sidelined.
    pub(crate) fn current(&self) -> &[Sidelined] {
        &self.current
    }

    /// The same for the answer to a heartbeat.
    pub(crate) fn verdict(&self) -> Verdict {
        let cases = self.current.iter().copied();
        let (restarting, sidelined) = cases.partition(|case| case.sickness == Sickness::Restarting);
        Verdict {
            sidelined,
            restarting,
            ..Verdict::default()
        }
    }

    /// Whether any replicas of `broker` are sidelined.
    pub(crate) fn contains(&self, broker: NodeId) -> bool {
        self.current
            .iter()
            .any(|sidelined| sidelined.broker == broker.get())
    }

    /// The brokers with a disk that is at its limit, and the bytes per second that it was given.
    pub(crate) fn strained(&self) -> BTreeMap<NodeId, u64> {
        let mut strained = BTreeMap::new();
        for (&broker, report) in &self.reports {
            let disks = report
                .symptoms
                .disks
                .iter()
                .filter(|disk| disk.is_strained());
            strained.extend(disks.map(|disk| (NodeId(broker), disk.load)));
        }
        strained
    }

    /// Whether a sidelined `leader` keeps a partition for now, because its successor could lack
    /// records that it has acknowledged alone.
    pub(crate) fn spares(&self, leader: NodeId, topic: TopicId, index: PartitionIndex) -> bool {
        let symptoms = match self.reports.get(&leader.get()) {
            Some(report) if report.symptoms.acknowledges_alone => &report.symptoms,
            _ => return false,
        };

        // It sets those records aside only if it knows that it is sidelined, which its claims show.
        if symptoms.claims.is_empty() {
            return true;
        }

        let claim = self.claim(leader, topic, index);
        let has_lone_records = claim.is_some_and(|claim| !claim.is_replicated);

        let may_pass = |case: &Case| match case.sidelined.sickness {
            Sickness::Recovering => true,
            Sickness::Unreachable => case.last_sick.since(case.since) < LONE_LEADER_PATIENCE,
            _ => false,
        };
        let mut own = self
            .cases
            .values()
            .filter(|case| case.sidelined.broker == leader.get());
        has_lone_records && own.all(may_pass)
    }

    /// Whether `leader` is sidelined for its broken links.
    pub(crate) fn is_cut_off(&self, leader: NodeId) -> bool {
        self.current
            .iter()
            .any(|case| case.broker == leader.get() && case.sickness == Sickness::Unreachable)
    }

    /// What the last heartbeat of a sidelined `leader` has said about a partition.
    pub(crate) fn claim(
        &self,
        leader: NodeId,
        topic: TopicId,
        index: PartitionIndex,
    ) -> Option<LeaderClaim> {
        let claims = &self.reports.get(&leader.get())?.symptoms.claims;
        let key = (topic.0, index.get());
        let found = claims.binary_search_by_key(&key, |claim| (claim.topic, claim.partition));
        found.ok().map(|position| claims[position])
    }

    /// How many replicas the leaders of `topic` need in their ISRs. In a cluster without eligible
    /// leader replicas, each broker can have its own default, and the highest one counts.
    pub(crate) fn replicas_needed(&self, image: &Image, topic: &str) -> usize {
        let needed = image.min_insync_replicas(topic);
        if image
            .topic_overrides(topic)
            .contains_key(MIN_INSYNC_REPLICAS)
        {
            return needed;
        }

        let has_shared_default = image.cluster_overrides().contains_key(MIN_INSYNC_REPLICAS);
        let own_defaults = self.reports.iter().filter_map(|(&broker, report)| {
            let dynamic = image.overrides(&ConfigResource::broker(NodeId(broker)));
            match dynamic.get(MIN_INSYNC_REPLICAS) {
                Some(value) => value.trim().parse().ok(),
                None if has_shared_default => None,
                None => Some(report.symptoms.min_insync_replicas),
            }
        });
        own_defaults.fold(needed, usize::max)
    }

    /// Whether the caller should search the partitions now.
    pub(crate) fn begin_review(&mut self, now: Instant) -> bool {
        if self.current.is_empty() || now < self.review_at {
            return false;
        }

        self.review_at = now.after(REVIEW_INTERVAL);
        true
    }
}
