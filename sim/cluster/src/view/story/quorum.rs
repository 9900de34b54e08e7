//! Sentences about the controllers and their metadata log.

use milena_wire::messages::vote_request::VoteRequest;

use super::draft::{ASIDE, DETAIL, HINT, TURN, surprise};
use super::narrator::Narrator;
use super::words::{list, offsets, span};
use crate::facts::{LogFact, Record, Subject};
use crate::view::connections::Exchange;

impl Narrator<'_> {
    pub(super) fn tell_controller(&mut self, epoch: i32) {
        // The first election only belongs to the start.
        let is_first = self.partitions.topics.is_empty() && self.memory.away.is_empty();
        let weight = if is_first { HINT } else { TURN };

        let machine = self.recording.machine_of(self.event());
        let sentence = format!(
            "{machine} becomes the active controller, in epoch {epoch} of the metadata log."
        );
        let draft = self.draft("controller", weight, sentence);
        draft
            .step("becomes the active controller")
            .about(Subject::Quorum);
    }

    pub(super) fn tell_vote(&mut self, exchange: &Exchange) -> Option<()> {
        let (request, response) = exchange.answered::<VoteRequest>()?;
        let asked = request.topics.first()?.partitions.first()?;
        let answer = response.topics.first()?.partitions.first()?;
        if asked.pre_vote {
            return Some(());
        }

        let node = &*self.event().node;
        let candidate = self.client_of(exchange);
        let verb = if answer.vote_granted {
            "gives"
        } else {
            "refuses"
        };
        let sentence = format!(
            "{node} {verb} {candidate} its vote for epoch {}. {candidate} says that its metadata log ends at offset {}, in epoch {}.",
            asked.replica_epoch, asked.last_offset, asked.last_offset_epoch
        );

        let weight = if self.memory.served.is_empty() {
            HINT
        } else {
            ASIDE
        };
        let draft = self.draft("vote", weight, sentence).about(Subject::Quorum);
        Narrator::draw(draft, candidate, "Vote", &format!("{verb} its vote"));
        Some(())
    }

    pub(super) fn tell_metadata_write(&mut self, log: &LogFact, records: &[Record]) {
        let node = &*self.event().node;
        let place = offsets(&span(records));
        let sentence = format!(
            "{node} writes {place} of epoch {} to its metadata log.",
            records[0].epoch
        );
        let draft = self
            .draft("metadata write", DETAIL, sentence)
            .of_log(&log.id)
            .at(span(records));
        draft.step(format!("writes metadata at {place}"));
    }

    /// A node hands the metadata below `end` to its broker and its controller, as committed.
    pub(super) fn tell_applied(&mut self, end: i64, high_watermark: Option<i64>) {
        let node = self.recording.machine_of(self.event());
        let id = self.partitions.metadata_log();
        let Some(committed) = high_watermark.filter(|committed| *committed < end) else {
            return;
        };

        let replicas = self
            .partitions
            .all
            .get(&id)
            .into_iter()
            .flat_map(|log| &log.replicas);
        let holders = replicas.filter(|(_, replica)| replica.offsets.end >= end);
        let holders = list(holders.map(|(name, _)| name));

        let sentence = format!("{node} applies the metadata below offset {end}.");
        let early = format!(
            "But its high watermark is only {committed}. Offset {} is on {holders}.",
            end - 1
        );
        let draft = self
            .draft("applies", DETAIL, sentence)
            .of_log(&id)
            .at(end - 1..end);
        draft
            .step("applies metadata")
            .surprise(surprise(early, "it is not committed"));
    }
}
