//! Remembers what is sidelined, and lets it return once it has been well for a while. That time
//! doubles with each relapse, so a disk that hangs now and then does not stop writes each time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_probe::sometimes;
use milena_types::{Instant, NodeId};

use super::diagnosis::{LIGHT_LOAD, Report, Reports, diagnose, is_link_broken};
use super::fitness::Fitness;
use super::messages::{Handover, LeaderClaim, Sickness, Sidelined, Symptoms, Verdict};
use super::restarts::{Comeback, Restarts};
use crate::image::{ConfigResource, Image, MIN_INSYNC_REPLICAS};

/// How long a disk or broker must be well after its first sickness.
const PROBATION_MIN: Duration = Duration::from_secs(10);
/// The longest probation. After so long back in service, earlier sicknesses are forgotten.
const PROBATION_MAX: Duration = Duration::from_secs(300);
/// After so long without its symptom, a sickness is over. Heartbeats can be two seconds apart.
const OVER_AFTER: Duration = Duration::from_secs(3);
/// A disk may still be slow for so long after the last copy of a move.
const AFTER_COPYING: Duration = Duration::from_secs(20);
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
    /// Until when each broker counts as busy with copies.
    busy_until: BTreeMap<i32, Instant>,
    review_at: Instant,
    /// The handovers that the last review has asked each leader for.
    requests: BTreeMap<(NodeId, LeaderClaim), Handover>,
}

#[derive(Debug)]
struct Case {
    sidelined: Sidelined,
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
        symptoms: Symptoms,
        now: Instant,
    ) -> Vec<Sidelined> {
        // The last review may have waited for these answers.
        if symptoms.handovers.iter().any(|handover| handover.is_ready) {
            self.review_at = now;
        }

        let mut report = Report {
            symptoms,
            received: now,
            unreached_since: None,
        };
        let mut others = self.reports.values();
        if others.any(|other| other.symptoms.unreachable.contains(&broker)) {
            let last = self.reports.get(&broker);
            report.unreached_since = last.and_then(|last| last.unreached_since).or(Some(now));
        }
        self.reports.insert(broker, report);
        self.reports.retain(|id, _| image.is_active(NodeId(*id)));

        self.cases
            .retain(|_, case| now < case.returns_at.after(PROBATION_MAX));
        for sidelined in diagnose(&self.reports, now) {
            if sidelined.sickness != Sickness::Slow
                || !self.is_busy_copying(image, sidelined.broker, now)
            {
                self.note_sick(sidelined, now);
            }
        }

        for case in self.cases.values_mut() {
            // A recovering replica leaves its ISRs, and this one may never have failed in them.
            let is_of_links = case.sidelined.sickness == Sickness::Unreachable;
            if now.since(case.last_sick) > OVER_AFTER && !is_of_links {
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

    /// Whether the copies of moves may be what slows the disks of `broker` down.
    fn is_busy_copying(&mut self, image: &Image, broker: i32, now: Instant) -> bool {
        let disks = &self.reports[&broker].symptoms.disks;
        let is_loaded = disks.iter().any(|disk| disk.load > LIGHT_LOAD);
        let moving = image.reassigning.keys();
        let mut moving =
            moving.filter_map(|(name, index)| image.topic(name.as_str())?.partition(*index));
        if is_loaded && moving.any(|partition| partition.adding.contains(&NodeId(broker))) {
            self.busy_until.insert(broker, now.after(AFTER_COPYING));
        }
        self.busy_until
            .get(&broker)
            .is_some_and(|until| now < *until)
    }

    fn note_sick(&mut self, sidelined: Sidelined, now: Instant) {
        let key = (sidelined.broker, sidelined.directory);
        let relapses = match self.cases.get(&key) {
            None => 0,
            Some(open) if now < open.returns_at => open.relapses,
            Some(over) => over.relapses.saturating_add(1),
        };

        let returns_at = now.after(exponential_backoff(PROBATION_MIN, PROBATION_MAX, relapses));
        self.cases.insert(
            key,
            Case {
                sidelined,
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

    /// The same as `leader` must see it. Beside a weak replica, a broker whose link to that leader is severed
    /// counts as cut off, so that the weak one may join the leader's ISRs in its place.
    pub(crate) fn seen_by(&self, leader: NodeId) -> Vec<Sidelined> {
        let mut cases = self.current.clone();
        if !cases
            .iter()
            .any(|case| Fitness::under(case) == Fitness::Weak)
        {
            return cases;
        }

        for &broker in self.reports.keys() {
            if self.are_severed(leader, NodeId(broker)) && !self.contains(NodeId(broker)) {
                cases.push(Sidelined {
                    broker,
                    directory: None,
                    sickness: Sickness::Unreachable,
                    may_be_slow: false,
                });
            }
        }
        cases
    }

    /// The answer to a heartbeat of `broker`.
    pub(crate) fn verdict(&self, broker: NodeId) -> Verdict {
        let requests = self.requests.iter();
        let own_requests = requests.filter(|((leader, _), _)| *leader == broker);

        let cases = self.seen_by(broker).into_iter();
        let (restarting, sidelined) = cases.partition(|case| case.sickness == Sickness::Restarting);
        Verdict {
            sidelined,
            restarting,
            handovers: own_requests.map(|(_, handover)| *handover).collect(),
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

    /// Whether no records get from `leader` to `follower`.
    pub(crate) fn is_link_broken(&self, follower: NodeId, leader: NodeId) -> bool {
        is_link_broken(&self.reports, follower.get(), leader.get())
    }

    /// Whether neither of two brokers gets records from the other. One direction alone may only be the
    /// first sign of a leader that has stopped.
    pub(crate) fn are_severed(&self, one: NodeId, other: NodeId) -> bool {
        self.is_link_broken(one, other) && self.is_link_broken(other, one)
    }

    /// Whether `leader` has agreed to the standing request to give up `claim`.
    pub(crate) fn is_ready(&self, leader: NodeId, claim: LeaderClaim) -> bool {
        let Some(&asked) = self.requests.get(&(leader, claim)) else {
            return false;
        };

        let agreed = Handover {
            is_ready: true,
            ..asked
        };
        let report = self.reports.get(&leader.get());
        report.is_some_and(|report| report.symptoms.handovers.contains(&agreed))
    }

    /// Asks for the `wanted` handovers, and withdraws all other requests.
    pub(crate) fn ask_for(&mut self, wanted: &BTreeSet<(NodeId, LeaderClaim)>, now: Instant) {
        self.requests.retain(|key, _| wanted.contains(key));
        for &(leader, claim) in wanted {
            let new = Handover {
                claim,
                request: now.0,
                is_ready: false,
            };
            self.requests.entry((leader, claim)).or_insert(new);
        }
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
        if (self.current.is_empty() && self.requests.is_empty()) || now < self.review_at {
            return false;
        }

        self.review_at = now.after(REVIEW_INTERVAL);
        true
    }
}
