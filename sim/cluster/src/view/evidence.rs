//! Picks the few events that broke a rule. The chain of causes would only lead to the client that
//! noticed, so this follows what the failure's message names instead. An oracle needs to do nothing
//! for it but name records, places, groups and errors as the observations do.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::names::{Mentions, error_in};
use super::{Layer, Moment, View};
use crate::fault::kind_named;

/// The most events that are shown because they mention what the message names.
const MENTIONING_MAX: usize = 6;
/// The most of them of one kind.
const OF_ONE_KIND_MAX: usize = 2;
/// An event with less than this share of the best one's weight says too little.
const WEIGHT_SHARE_MIN: f64 = 0.1;
/// The most places whose writes are shown, and the most writes of each.
const PLACES_MAX: usize = 2;
const WRITES_MAX: usize = 2;
/// The most faults, the most changes of a log, and the most errors.
const CIRCUMSTANCES_MAX: usize = 3;
/// The most causes of a panic.
const CAUSES_MAX: usize = 8;

impl View {
    /// The events that explain why an oracle reported `message`, in the order of the run.
    pub(super) fn evidence(&self, message: &str) -> Vec<usize> {
        let end = self.failure();
        let mentions = Mentions::of(message);

        // The oracle has failed on the observation before. Some only repeat the message.
        let observed = (0..end).rfind(|index| self.moments[*index].layer == Layer::Story);
        let beginning: String = message.chars().take(20).collect();
        let trigger = observed.filter(|index| !self.moments[*index].detail.contains(&beginning));

        let mentioning = self.mentioning(&mentions, observed.unwrap_or(end));
        let mut events = BTreeSet::from_iter(mentioning.iter().copied());
        for reply in &mentioning {
            if let Some(request) = self.request_of(*reply) {
                events.insert(request);
                events.extend(self.earlier_copies(request, message));
            }
        }

        if let Some(request) = self.refused_request(message, end) {
            events.insert(request);
            events.extend(self.earlier_copies(request, message));
        }

        let places = self.places(&mentions, &mentioning);
        for (partition, offset) in &places {
            events.extend(self.writes(partition, *offset, end));
        }

        let first = events.first().copied().unwrap_or(end);
        if let Some((partition, offset)) = places.first() {
            events.extend(self.harms(partition, *offset, end));
            events.extend(self.changes_of_log(partition, first, end));
        }
        if trigger.is_none() || events.is_empty() {
            events.extend(self.errors_after_repair(end));
        }
        events.extend(self.faults_around(first, end));
        events.extend(trigger);

        events.into_iter().collect()
    }

    /// What the task that failed did last, and the faults before, in the order of the run.
    pub(super) fn last_causes(&self) -> Vec<usize> {
        let end = self.failure();
        let mut events = BTreeSet::from_iter(self.faults_around(end, end));
        if end < self.moments.len() {
            events.extend(self.why(end).into_iter().skip(1).take(CAUSES_MAX));
        }
        events.into_iter().collect()
    }

    /// The index of the failure; the end of the run if that has no event.
    fn failure(&self) -> usize {
        let is_failure = |moment: &Moment| moment.kind == "failure";
        let index = self.moments.iter().rposition(is_failure);
        index.unwrap_or(self.moments.len())
    }

    /// The events before `end` that have most in common with a message. A name weighs the more, the
    /// fewer events mention it: a record is in two or three, its partition in thousands.
    fn mentioning(&self, message: &Mentions, end: usize) -> Vec<usize> {
        let mut sharing = Vec::new();
        let mut counts: BTreeMap<String, u32> = BTreeMap::new();
        for (index, moment) in self.moments[..end].iter().enumerate() {
            let shared = shared_with(message, moment);
            for name in &shared {
                *counts.entry(name.clone()).or_default() += 1;
            }
            if !shared.is_empty() {
                sharing.push((index, shared));
            }
        }

        let mut weighted: Vec<(f64, usize)> = Vec::new();
        for (index, shared) in sharing {
            let weights = shared.iter().map(|name| 1.0 / f64::from(counts[name]));
            weighted.push((weights.sum(), index));
        }

        // Of two events of equal weight the later one comes first.
        weighted.sort_by(|a, b| b.0.total_cmp(&a.0).then(b.1.cmp(&a.1)));
        let weight_min = weighted.first().map_or(0.0, |(best, _)| *best) * WEIGHT_SHARE_MIN;

        let mut chosen: Vec<usize> = Vec::new();
        for (weight, index) in weighted {
            if weight < weight_min || chosen.len() == MENTIONING_MAX {
                break;
            }

            let moment = &self.moments[index];
            let mut of_its_kind = chosen
                .iter()
                .map(|other| &self.moments[*other])
                .filter(|other| other.kind == moment.kind);
            let has_room = of_its_kind.clone().count() < OF_ONE_KIND_MAX;
            if has_room && of_its_kind.all(|other| other.detail != moment.detail) {
                chosen.push(index);
            }
        }
        chosen
    }

    /// The places that the message names, and those at which its records were acknowledged.
    fn places(&self, message: &Mentions, mentioning: &[usize]) -> Vec<(String, i64)> {
        let mut places = message.places.clone();
        for moment in mentioning.iter().map(|index| &self.moments[*index]) {
            let record = moment.detail.split(' ').next().unwrap_or_default();
            if moment.kind == "acknowledged" && message.names.contains(record) {
                places.extend(Mentions::of(&moment.detail).places);
            }
        }

        let mut seen = BTreeSet::new();
        places.retain(|place| seen.insert(place.clone()));
        places.truncate(PLACES_MAX);
        places
    }

    /// The writes of a leader to this place, each with its request. If there are none, the first
    /// write of any node.
    pub(super) fn writes(&self, partition: &str, offset: i64, end: usize) -> Vec<usize> {
        let mut writes = (0..end).filter(|index| self.moments[*index].writes(partition, offset));

        let requested = writes
            .clone()
            .filter_map(|write| Some([self.request_of(write)?, write]));
        let events: Vec<usize> = requested.take(WRITES_MAX).flatten().collect();
        if events.is_empty() {
            return Vec::from_iter(writes.next());
        }
        events
    }

    /// The request that a node handled when it did the write or sent the reply `index`.
    fn request_of(&self, index: usize) -> Option<usize> {
        let moment = &self.moments[index];
        let is_request = |other: &Moment| other.kind == "request-in" && other.node == moment.node;

        match moment.kind.as_str() {
            // A follower writes what a reply has brought.
            "write" | "appended" => {
                let mut causes = self.why(index).into_iter();
                let frame = causes.find(|cause| self.moments[*cause].layer == Layer::Wire)?;
                is_request(&self.moments[frame]).then_some(frame)
            }
            // Both begin with the API, its version and the correlation id.
            "reply" => {
                let header = |moment: &Moment| -> Vec<String> {
                    let words = moment.detail.split(' ').take(3);
                    words.map(str::to_owned).collect()
                };
                let wanted = header(moment);
                let is_its = |other: &Moment| is_request(other) && header(other) == wanted;
                self.moments[..index].iter().rposition(is_its)
            }
            _ => None,
        }
    }

    /// The last request of the API and version that `message` names. A check of replies fails the
    /// run before the reply is an event.
    fn refused_request(&self, message: &str, end: usize) -> Option<usize> {
        let header = |moment: &Moment| Vec::from_iter(moment.detail.split(' ').take(2)).join(" ");
        self.moments[..end].iter().rposition(|moment| {
            moment.kind == "request-in" && message.contains(&format!("{} ", header(moment)))
        })
    }

    /// The first and the last time that the request `index` had arrived before, if `message` is
    /// about its API. The answer to a retry depends on what those have done.
    fn earlier_copies(&self, index: usize, message: &str) -> Vec<usize> {
        // The correlation id is the third word. Each copy has its own.
        let content = |index: usize| {
            let words = self.moments[index].detail.split(' ');
            words.clone().take(2).chain(words.skip(3))
        };
        if !content(index)
            .next()
            .is_some_and(|api| message.contains(api))
        {
            return Vec::new();
        }

        let mut copies = (0..index).filter(|other| {
            self.moments[*other].kind == "request-in" && content(*other).eq(content(index))
        });
        let first = copies.next();
        first.into_iter().chain(copies.next_back()).collect()
    }

    /// The first new leaders and truncations of a partition between two events.
    pub(super) fn changes_of_log(&self, partition: &str, from: usize, end: usize) -> Vec<usize> {
        let is_change = |index: &usize| {
            let moment = &self.moments[*index];
            let truncates = moment.kind == "set-length" && moment.detail.ends_with(".log");
            moment.subject == partition && (moment.kind == "leads" || truncates)
        };
        let changes = (from..end).filter(is_change);
        changes.take(CIRCUMSTANCES_MAX).collect()
    }

    /// The most harmful faults since the event `first`, from which on things went wrong, and the
    /// nearest ones before it.
    fn faults_around(&self, first: usize, end: usize) -> Vec<usize> {
        let is_fault = |index: &usize| self.moments[*index].kind == "fault";
        let harm_of = |index: &usize| {
            let kind = kind_named(&self.moments[*index].subject);
            kind.map(|kind| kind.data_loss)
        };

        let mut faults: Vec<usize> = (first..end).filter(is_fault).collect();
        faults.sort_by_key(|index| Reverse(harm_of(index)));
        faults.truncate(CIRCUMSTANCES_MAX - 1);

        let earlier = (0..first).rev().filter(is_fault);
        faults.extend(earlier.take(CIRCUMSTANCES_MAX - faults.len()));
        faults
    }

    /// The repair of all faults, and the last errors since then, each once. Earlier errors are
    /// expected effects of the faults.
    fn errors_after_repair(&self, end: usize) -> Vec<usize> {
        let Some(repair) = (0..end).rfind(|index| self.moments[*index].kind == "heal") else {
            return Vec::new();
        };

        let mut seen = BTreeSet::new();
        let is_new_error = |index: &usize| {
            let moment = &self.moments[*index];
            let error = match moment.kind.as_str() {
                "reply" => error_in(&moment.detail),
                "error" => Some(moment.subject.as_str()),
                _ => None,
            };
            error.is_some_and(|error| seen.insert(error))
        };

        let errors = (repair..end).rev().filter(is_new_error);
        errors.take(CIRCUMSTANCES_MAX).chain([repair]).collect()
    }
}

/// The names and numbers of a message that `moment` mentions too. Numbers alone do not count.
fn shared_with(message: &Mentions, moment: &Moment) -> Vec<String> {
    // Frames number their requests as workloads number their records, so only errors count.
    if moment.kind == "reply" {
        let error = error_in(&moment.detail).filter(|error| message.names.contains(*error));
        return Vec::from_iter(error.map(str::to_owned));
    }
    if moment.layer != Layer::Story || moment.kind == "stall" {
        return Vec::new();
    }

    // The machine `g0-m1` is a member of the group `g0`.
    let Moment {
        node,
        kind,
        subject,
        detail,
        ..
    } = moment;
    let group = node.split('-').next().unwrap_or_default();
    let own = Mentions::of(&format!("{node} {group} {subject} {kind} {detail}"));

    let mut shared: Vec<String> = message.names.intersection(&own.names).cloned().collect();
    if !shared.is_empty() {
        shared.extend(message.numbers.intersection(&own.numbers).cloned());
    }
    shared
}
