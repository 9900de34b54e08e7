//! Hands requests and replies to the part that knows their API, and tells the errors of all others.

use milena_types::ErrorCode;
use milena_wire::ApiKey;

use super::draft::{ASIDE, Draft, HINT, TURN};
use super::narrator::Narrator;
use super::words::{list, seconds};
use crate::facts::Subject;
use crate::view::connections::Exchange;

/// A client that waits for longer than this notices it.
pub(super) const LONG_WAIT_NS: u64 = 2_000_000_000;

impl<'r> Narrator<'r> {
    pub(super) fn tell_request(&mut self, exchange: &Exchange) {
        match exchange.api {
            ApiKey::Produce => self.tell_produce(exchange),
            ApiKey::Fetch => self.note_fetch(exchange),
            _ => None,
        };
    }

    pub(super) fn tell_reply(&mut self, exchange: &Exchange) {
        let Some(reply) = &exchange.reply else { return };
        let reader = self.error_readers.get(&exchange.api);
        let errors = reader.and_then(|read| read(exchange.api, exchange.version, &reply.body));
        let errors = errors.unwrap_or_default();

        let drafts_before = self.drafts.len();
        let is_told = match exchange.api {
            ApiKey::Produce => self.tell_acknowledgement(exchange),
            ApiKey::Fetch => self.tell_fetch(exchange),
            ApiKey::Vote => self.tell_vote(exchange),
            ApiKey::ListOffsets if errors.is_empty() => self.tell_offsets(exchange),
            ApiKey::DeleteRecords if errors.is_empty() => self.tell_deleted_records(exchange),
            _ => self.tell_of_coordinator(exchange, &errors),
        };
        if is_told.is_none() && !errors.is_empty() {
            self.tell_errors(exchange, &errors);
        }

        // A fetch waits for records on purpose.
        let is_fetch = matches!(exchange.api, ApiKey::Fetch | ApiKey::ShareFetch);
        let wait = self.event().at_ns - self.time_at(exchange.request.sent);
        if wait > LONG_WAIT_NS && !is_fetch {
            for draft in &mut self.drafts[drafts_before..] {
                draft.weight = draft.weight.max(TURN);
                draft
                    .timing
                    .push(format!("The answer has taken {}.", seconds(wait)));
            }
        }
    }

    /// The machine that has sent the request of `exchange`.
    pub(super) fn client_of(&self, exchange: &Exchange) -> &'r str {
        self.machine_at(exchange.request.sent)
    }

    /// Draws `exchange` as two arrows.
    pub(super) fn draw<'d>(
        draft: &'d mut Draft,
        client: &str,
        request: &str,
        reply: &str,
    ) -> &'d mut Draft {
        let node = draft.machine.clone();
        draft
            .arrow(client, &node, request)
            .arrow(&node, client, reply)
    }

    fn tell_errors(&mut self, exchange: &Exchange, errors: &[ErrorCode]) {
        let node = &*self.event().node;
        let client = self.client_of(exchange);
        let api = exchange.api.name();
        let codes = list(errors.iter().map(|code| code.name()));

        // Clients meet errors that they retry in every healthy run.
        let is_final = errors.iter().any(|code| !code.is_retriable());
        let weight = if is_final { ASIDE } else { HINT };
        let sentence = format!("{node} answers the {api} of {client} with {codes}.");
        if let Some(draft) = self.draft_once("refusal", weight, sentence) {
            draft.subjects.extend(subject_of(exchange.api));
            Narrator::draw(draft, client, api, &codes);
        }
    }
}

/// The part of the cluster that serves `api`.
pub(super) fn subject_of(api: ApiKey) -> Option<Subject> {
    use ApiKey as A;

    match api {
        A::JoinGroup
        | A::SyncGroup
        | A::Heartbeat
        | A::LeaveGroup
        | A::ConsumerGroupHeartbeat
        | A::OffsetCommit
        | A::OffsetFetch
        | A::OffsetDelete
        | A::DeleteGroups => Some(Subject::Groups),
        A::InitProducerId
        | A::AddPartitionsToTxn
        | A::AddOffsetsToTxn
        | A::EndTxn
        | A::WriteTxnMarkers
        | A::TxnOffsetCommit => Some(Subject::Transactions),
        A::ShareFetch | A::ShareAcknowledge | A::ShareGroupHeartbeat => Some(Subject::Queues),
        A::Vote
        | A::BeginQuorumEpoch
        | A::EndQuorumEpoch
        | A::FetchSnapshot
        | A::BrokerHeartbeat
        | A::BrokerRegistration => Some(Subject::Quorum),
        _ => None,
    }
}
