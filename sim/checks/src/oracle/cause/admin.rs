//! A request that is refused because of topics, brokers, voters or users is held against the
//! committed metadata (D9). If the metadata changed while the request was under way, or a broker
//! was behind, the refusal may be right for another state, and is not checked.

use milena_metadata::{Image, Topic};
use milena_security::sasl::{Credentials, ScramMechanism};
use milena_types::{ErrorCode, NodeId, PartitionIndex};
use milena_wire::ApiKey;
use milena_wire::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use milena_wire::messages::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
use milena_wire::messages::create_topics_request::CreateTopicsRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::update_features_request::UpdateFeaturesRequest;

use super::logs::batches;
use super::{Subject, errors_about, without_cause};
use crate::observation::{Call, Observation, Reply};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-admin",
    promise: "A request is refused because of topics, brokers, voters or users only if the \
              metadata says so",
    guarantees: &["D9"],
    observes: &["Asked", "Answered"],
    holds: WITHIN_PROMISES,
};

/// The keys of a topic that limit the size of a batch.
const SIZE_LIMITS: [&str; 3] = [
    "max.message.bytes",
    "segment.bytes",
    "internal.segment.bytes",
];
/// The default of `max.message.bytes`, rounded down.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let limits = plan
        .knobs
        .iter()
        .filter_map(|knobs| knobs.get::<usize>("message.max.bytes").ok());

    Box::new(AdminCause {
        broker_batch_limit: limits.fold(BATCH_BYTES_MAX, usize::min),
        default_replicas: usize::from(plan.replicas()),
        controllers: plan.voters().len(),
        recovers_fixed_voters: plan.recovers_quorum() && !plan.dynamic_quorum,
        voter_changes: 0,
    })
}

struct AdminCause {
    /// The smallest limit on the size of a batch that any broker has.
    broker_batch_limit: usize,
    default_replicas: usize,
    controllers: usize,
    /// Whether a recovery takes `kraft.version` back to 0, after a client has raised it.
    recovers_fixed_voters: bool,
    /// How many requests have tried to add or remove a voter.
    voter_changes: u32,
}

impl Oracle for AdminCause {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Asked(call) => {
                let changes_voter =
                    matches!(call.api, ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter);
                self.voter_changes += u32::from(changes_voter);
            }
            Observation::Answered(reply) => {
                for code in errors_about(reply, Subject::Admin) {
                    if let Some(although) = self.contradiction(reply, code) {
                        return Err(without_cause(reply, code, although));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl AdminCause {
    /// What shows that no part of the request must get `code`, if anything does.
    fn contradiction(&self, reply: &Reply, code: ErrorCode) -> Option<&'static str> {
        if code == ErrorCode::UnsupportedVersion {
            return (!self.recovers_fixed_voters)
                .then_some("its client has raised `kraft.version`");
        }
        if !reply.is_steady {
            return None;
        }

        let call = &reply.call;
        let image = reply.metadata.as_ref()?;
        let (has_cause, fact) = match code {
            ErrorCode::TopicAlreadyExists => (names_a_topic(call, image), "there is no such topic"),
            ErrorCode::InvalidReplicationFactor => {
                (self.lacks_brokers(call, image), "there are enough brokers")
            }
            ErrorCode::NoReassignmentInProgress => {
                (cancels_nothing(call, image), "the partition is being moved")
            }
            ErrorCode::InvalidReplicaAssignment => (
                may_lack_replicas(call, image),
                "all its brokers are registered",
            ),
            ErrorCode::ResourceNotFound => (
                deletes_no_password(call, image),
                "the user has that password",
            ),
            ErrorCode::InvalidUpdateVersion => (
                self.may_lack_support(call, image),
                "all controllers are registered",
            ),
            ErrorCode::PolicyViolation => (
                may_meet_guarded_topic(call, image),
                "its topics are neither copies nor protected",
            ),
            ErrorCode::DuplicateVoter | ErrorCode::VoterNotFound => {
                // Clients look at the voters first, so another request must have come in between. If
                // that has removed another voter, this one may be the last, which stays.
                (self.voter_changes > 1, "nobody else has changed the voters")
            }
            _ => (
                exceeds_limit(call, image, self.broker_batch_limit),
                "its batches are within the limits",
            ),
        };
        (!has_cause).then_some(fact)
    }

    /// Whether a voter may not have said yet which features it supports. It says so for
    /// `kraft.version` to the leader of the quorum too, which the metadata does not show.
    fn may_lack_support(&self, call: &Call, image: &Image) -> bool {
        let request = call.request::<UpdateFeaturesRequest>().unwrap_or_default();
        let is_of_quorum = request
            .feature_updates
            .iter()
            .any(|update| update.feature.as_str() == "kraft.version");
        is_of_quorum || image.controllers().count() < self.controllers
    }

    /// Whether a new topic needs more brokers than are active. Metadata creates topics with the
    /// default number of replicas.
    fn lacks_brokers(&self, call: &Call, image: &Image) -> bool {
        let request = call.request::<CreateTopicsRequest>().unwrap_or_default();
        let factors = request.topics.iter().map(|topic| topic.replication_factor);
        let needed = factors
            .map(|factor| usize::try_from(factor).unwrap_or(self.default_replicas))
            .max()
            .unwrap_or(self.default_replicas);

        let usable = image
            .brokers()
            .filter(|broker| broker.is_active() && broker.takes_partitions());
        usable.count() < needed
    }
}

fn names_a_topic(call: &Call, image: &Image) -> bool {
    let request = call.request::<CreateTopicsRequest>().unwrap_or_default();
    request
        .topics
        .iter()
        .any(|topic| image.topic(&topic.name).is_some())
}

/// Whether a batch goes to a copy, or another request may concern a copy or a protected topic.
fn may_meet_guarded_topic(call: &Call, image: &Image) -> bool {
    let is_copy = |topic: &Topic| image.origin(topic.id).is_some();
    let is_protected = |topic: &Topic| {
        let settings = image.topic_overrides(topic.name.as_str());
        settings
            .get(milena_config::DELETION_PROTECTION)
            .is_some_and(|value| value == "true")
    };

    match call.request::<ProduceRequest>() {
        Some(request) => batches(&request)
            .iter()
            .any(|batch| batch.log.topic_in(image).is_some_and(is_copy)),
        None => image
            .topics()
            .any(|topic| is_copy(topic) || is_protected(topic)),
    }
}

fn deletes_no_password(call: &Call, image: &Image) -> bool {
    let request = call
        .request::<AlterUserScramCredentialsRequest>()
        .unwrap_or_default();
    request.deletions.iter().any(|deletion| {
        let mechanism = ScramMechanism::from_code(deletion.mechanism);
        mechanism.is_none_or(|mechanism| image.scram(&deletion.name, mechanism).is_none())
    })
}

fn cancels_nothing(call: &Call, image: &Image) -> bool {
    let request = call
        .request::<AlterPartitionReassignmentsRequest>()
        .unwrap_or_default();
    request.topics.iter().any(|topic| {
        topic.partitions.iter().any(|asked| {
            let index = PartitionIndex(asked.partition_index);
            let partition = image
                .topic(&topic.name)
                .and_then(|topic| topic.partition(index));
            asked.replicas.is_none() && !partition.is_some_and(|known| known.is_reassigning())
        })
    })
}

/// Whether a move names a broker that is not registered, or is cancelled, which is refused if none
/// of the former replicas is in sync.
fn may_lack_replicas(call: &Call, image: &Image) -> bool {
    let request = call
        .request::<AlterPartitionReassignmentsRequest>()
        .unwrap_or_default();
    let mut moves = request.topics.iter().flat_map(|topic| &topic.partitions);
    moves.any(|asked| match &asked.replicas {
        Some(replicas) => replicas
            .iter()
            .any(|id| image.broker(NodeId(*id)).is_none()),
        None => true,
    })
}

/// Whether a batch may be larger than its topic allows. A topic with a codec of its own changes the
/// size.
fn exceeds_limit(call: &Call, image: &Image, broker_limit: usize) -> bool {
    let request = call.request::<ProduceRequest>().unwrap_or_default();
    batches(&request).iter().any(|batch| {
        let Some(topic) = batch.log.topic_in(image) else {
            return true;
        };

        let config = image.topic_overrides(topic.name.as_str());
        let limits = SIZE_LIMITS
            .iter()
            .filter_map(|key| config.get(*key)?.parse::<usize>().ok());
        let limit = limits.fold(broker_limit, usize::min);
        let may_grow = config.contains_key("compression.type") && limit < BATCH_BYTES_MAX;
        may_grow || batch.header.total_len() > limit
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::cause::history::*;

    #[test]
    fn a_refusal_must_agree_with_the_metadata() {
        let exists = |name| {
            Wire::default()
                .create(name, ErrorCode::TopicAlreadyExists)
                .fires()
        };
        assert!(exists(TOPIC).is_empty());
        assert_eq!(exists("other"), ["cause-admin"]);

        let too_large = Wire::default().produce(0, ErrorCode::MessageTooLarge);
        assert_eq!(too_large.fires(), ["cause-admin"]);
    }
}
