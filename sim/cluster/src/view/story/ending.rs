//! The end of a story: what never came to an end, and the failure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use milena_wire::ApiKey;
use milena_world::{EVENTS_MAX, Failure};

use super::draft::{ASIDE, HINT, SURPRISE, TURN};
use super::line::Shape;
use super::narrator::Narrator;
use super::requests::{LONG_WAIT_NS, subject_of};
use super::words::{list, seconds};
use crate::facts::{LogId, Subject};
use crate::view::brief::brief;
use crate::view::connections::Exchange;
use crate::view::explain::promise_of;

/// What happens this often is no accident.
const OFTEN: u32 = 5;
/// A follower or a client that has got nowhere for this long is stuck.
const STUCK_NS: u64 = 3 * LONG_WAIT_NS;
/// The requests that leave something behind in a cluster.
const HISTORY: [ApiKey; 8] = [
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::Produce,
    ApiKey::InitProducerId,
    ApiKey::EndTxn,
    ApiKey::JoinGroup,
    ApiKey::OffsetCommit,
    ApiKey::ShareAcknowledge,
];
/// With this many requests of one kind, a story gives their numbers.
const LONG_HISTORY: usize = 100;
/// The most characters of the message of a panic.
const MESSAGE_CHARS_MAX: usize = 160;

impl Narrator<'_> {
    pub(super) fn tell_ending(&mut self, exchanges: &[Exchange], failure: Option<&Failure>) {
        self.count_repetitions();
        let Some(failure) = failure else { return };

        // What seems unfinished at the end of a full list may have gone on well.
        if self.recording.events.len() >= EVENTS_MAX {
            let label = "The recording ends here, because it is full. The run goes on";
            self.draft("failure", SURPRISE, format!("{label}."))
                .row(Shape::Decision, label);
            return self.tell_failure(failure);
        }

        let end = self.now;
        for exchange in exchanges {
            self.tell_unanswered(exchange, self.time_at(end));
        }
        self.now = end;

        for id in Vec::from_iter(self.partitions.all.keys().cloned()) {
            self.tell_stuck_partition(&id);
        }
        self.tell_totals(exchanges);
        self.tell_failure(failure);
    }

    fn count_repetitions(&mut self) {
        let events = self.recording.events;
        let end_ns = self.event().at_ns;
        let repair = self.memory.repair;

        for draft in self.drafts.iter_mut().filter(|draft| draft.times > 1) {
            let last_ns = events[draft.last].at_ns;
            let span_ns = last_ns - events[draft.event].at_ns;
            let is_complaint = matches!(
                draft.kind,
                "refusal" | "warning" | "error" | "asks for isr" | "held back"
            );
            // A client that repeats a request after a final error knows what it does.
            let is_final = draft.kind == "refusal" && draft.weight == ASIDE;
            let is_frequent = draft.times >= OFTEN && span_ns / u64::from(draft.times) < STUCK_NS;
            let is_lasting = is_complaint && !is_final && is_frequent && span_ns > LONG_WAIT_NS;
            let is_after_repair = repair.is_none_or(|repair| draft.event > repair);
            let outlasts_faults =
                is_after_repair && span_ns > STUCK_NS && end_ns - last_ns < STUCK_NS;

            if is_lasting && outlasts_faults && !self.memory.has_lasting_fault {
                draft.weight = SURPRISE;
                draft.is_surprise = true;
            } else if is_lasting {
                draft.weight = draft.weight.max(ASIDE);
            } else if draft.weight == HINT && draft.times >= OFTEN {
                // What a node does all the time explains nothing.
                draft.weight = 0.0;
            }

            if span_ns > 0 {
                draft.timing.push(format!(
                    "This happens {} times, until {}.",
                    draft.times,
                    seconds(last_ns)
                ));
            }
        }
    }

    fn tell_unanswered(&mut self, exchange: &Exchange, end_ns: u64) {
        // A Produce has its own sentence, and a fetch may wait for long.
        let is_exempt = matches!(
            exchange.api,
            ApiKey::Produce | ApiKey::Fetch | ApiKey::ShareFetch
        );
        let Some(arrival) = exchange
            .request
            .received
            .filter(|_| exchange.reply.is_none() && !is_exempt)
        else {
            return;
        };
        if end_ns - self.time_at(arrival) < STUCK_NS {
            return;
        }

        self.now = arrival;
        let node = self.machine_at(arrival);
        let client = self.client_of(exchange);
        let api = exchange.api.name();
        let is_after_faults = self.memory.repair.is_some_and(|repair| arrival > repair);

        let sentence = format!("{node} gets a request {api} of {client}, and never answers it.");
        if let Some(draft) = self.draft_once(
            "unanswered",
            if is_after_faults { TURN } else { HINT },
            sentence,
        ) {
            draft
                .arrow(client, node, format!("{api}, never answered"))
                .subjects
                .extend(subject_of(exchange.api));
        }
    }

    fn tell_stuck_partition(&mut self, id: &LogId) {
        let partition = &self.partitions.all[id];
        let is_unused = Subject::stored_in(&id.name).is_some() && partition.written.is_empty();
        if partition.assigned.is_empty()
            || is_unused
            || self.partitions.deleted.contains(&id.topic_id)
        {
            return;
        }

        let title = self.partitions.title(id);
        let is_calm = self.memory.away.is_disjoint(&self.memory.served)
            && self.event().at_ns - self.memory.calm_since_ns > STUCK_NS;
        let Some(leader) = partition.leader else {
            if is_calm {
                let label = format!("{title} still has no leader");
                self.draft("stuck", TURN, format!("At the end, {label}."))
                    .of_log(id)
                    .row(Shape::Decision, label);
            }
            return;
        };
        let Some(own) = partition.replicas.get(&self.node(leader)) else {
            return;
        };

        let mut problems = Vec::new();
        for member in partition
            .assigned
            .iter()
            .filter(|member| **member != leader)
        {
            let follower = self.node(*member);
            let has_all = partition
                .replicas
                .get(&follower)
                .is_some_and(|replica| replica.offsets.end == own.offsets.end);
            let is_left_out = is_calm && has_all && !partition.isr.contains(member);
            let left_out = is_left_out
                .then(|| format!("{follower} fetches and lacks nothing, but is not in the ISR."));
            problems.extend(self.silence(id, &follower).or(left_out));
        }
        if problems.is_empty() {
            return;
        }

        let sentence = format!(
            "At the end, {} leads {title} with the high watermark {} and the log end {}. {}",
            self.node(leader),
            own.high_watermark,
            own.offsets.end,
            problems.join(" ")
        );
        let draft = self.draft("stuck", SURPRISE, sentence).of_log(id);
        draft.machine.clear();
        draft
            .row(Shape::Decision, format!("A follower of {title} is stuck"))
            .is_surprise = true;
    }

    /// In a long history no single request matters, but their numbers do.
    fn tell_totals(&mut self, exchanges: &[Exchange]) {
        let mut counts: BTreeMap<ApiKey, usize> = BTreeMap::new();
        for exchange in exchanges {
            if HISTORY.contains(&exchange.api)
                && !self.memory.served.contains(self.client_of(exchange))
            {
                *counts.entry(exchange.api).or_default() += 1;
            }
        }
        if counts.values().all(|count| *count < LONG_HISTORY) {
            return;
        }

        let mut counts = Vec::from_iter(counts);
        counts.sort_by_key(|(_, count)| Reverse(*count));
        let totals = list(
            counts
                .iter()
                .map(|(api, count)| format!("{count} {}", api.name())),
        );
        let sentence = format!("Up to here, clients have sent these requests: {totals}.");
        self.draft("totals", TURN, sentence)
            .row(Shape::Decision, format!("In all: {totals}"));
    }

    fn tell_failure(&mut self, failure: &Failure) {
        let (sentence, label) = match failure {
            Failure::Oracle { oracle, .. } => {
                let promise = promise_of(oracle)
                    .map(|promise| format!(": {promise}"))
                    .unwrap_or_default();
                (
                    format!("The check `{oracle}` fails."),
                    format!("Broken promise `{oracle}`{promise}"),
                )
            }
            Failure::Panic {
                node,
                task,
                message,
                ..
            } => (
                format!("{node} panics in its task `{task}`."),
                format!("{node} panics: {}", brief(message, MESSAGE_CHARS_MAX)),
            ),
            _ => (
                "The run does not come to its end.".to_owned(),
                "The run does not end".to_owned(),
            ),
        };
        self.draft("failure", SURPRISE, sentence)
            .row(Shape::Failure, label)
            .is_surprise = true;
    }
}
