//! The active controller: its image, which may be ahead of the committed records, and its soft state. This
//! file dispatches each request to its decision in `decide/`.

use milena_machine::{Decide, Note, Now, Outcome};
use milena_probe::{always, expensive, sometimes};
use milena_types::{BrokerEpoch, Instant, NodeId, Offset};
use milena_wire::messages::allocate_producer_ids_request::AllocateProducerIdsRequest;
use milena_wire::messages::allocate_producer_ids_response::AllocateProducerIdsResponse;
use milena_wire::messages::alter_configs_request::AlterConfigsRequest;
use milena_wire::messages::alter_configs_response::AlterConfigsResponse;
use milena_wire::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use milena_wire::messages::alter_partition_reassignments_response::AlterPartitionReassignmentsResponse;
use milena_wire::messages::alter_partition_request::AlterPartitionRequest;
use milena_wire::messages::alter_partition_response::AlterPartitionResponse;
use milena_wire::messages::assign_replicas_to_dirs_request::AssignReplicasToDirsRequest;
use milena_wire::messages::assign_replicas_to_dirs_response::AssignReplicasToDirsResponse;
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use milena_wire::messages::broker_registration_request::BrokerRegistrationRequest;
use milena_wire::messages::broker_registration_response::BrokerRegistrationResponse;
use milena_wire::messages::controller_registration_request::ControllerRegistrationRequest;
use milena_wire::messages::controller_registration_response::ControllerRegistrationResponse;
use milena_wire::messages::create_partitions_request::CreatePartitionsRequest;
use milena_wire::messages::create_partitions_response::CreatePartitionsResponse;
use milena_wire::messages::create_topics_request::CreateTopicsRequest;
use milena_wire::messages::create_topics_response::CreateTopicsResponse;
use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;
use milena_wire::messages::delete_topics_response::DeleteTopicsResponse;
use milena_wire::messages::elect_leaders_request::ElectLeadersRequest;
use milena_wire::messages::elect_leaders_response::ElectLeadersResponse;
use milena_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use milena_wire::messages::incremental_alter_configs_response::IncrementalAlterConfigsResponse;
use milena_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use milena_wire::messages::list_partition_reassignments_response::ListPartitionReassignmentsResponse;
use milena_wire::messages::unregister_broker_request::UnregisterBrokerRequest;
use milena_wire::messages::unregister_broker_response::UnregisterBrokerResponse;
use milena_wire::messages::unregister_controller_request::UnregisterControllerRequest;
use milena_wire::messages::unregister_controller_response::UnregisterControllerResponse;
use milena_wire::messages::update_features_request::UpdateFeaturesRequest;
use milena_wire::messages::update_features_response::UpdateFeaturesResponse;
use milena_wire::metadata_record::MetadataRecord;

use crate::decide::{self, Decision};
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::Image;
use crate::sessions::Sessions;
use crate::settings::Settings;

/// Identifies a request until its reply is sent.
pub type Token = u64;

/// A request to the controller. The shell has already checked authorization.
#[derive(Clone, PartialEq, Debug)]
pub enum Request {
    /// Creates topics.
    CreateTopics(CreateTopicsRequest),
    /// Deletes topics.
    DeleteTopics(DeleteTopicsRequest),
    /// Changes single configuration keys (IncrementalAlterConfigs).
    AlterConfigs(IncrementalAlterConfigsRequest),
    /// Replaces whole configurations (AlterConfigs).
    ReplaceConfigs(AlterConfigsRequest),
    /// Registers a broker that has started.
    RegisterBroker(BrokerRegistrationRequest),
    /// Registers a controller that has started.
    RegisterController(ControllerRegistrationRequest),
    /// The heartbeat of a broker.
    Heartbeat(BrokerHeartbeatRequest),
    /// Allocates a block of producer ids for a broker.
    AllocateProducerIds(AllocateProducerIdsRequest),
    /// Changes the ISR, at the request of a partition's leader.
    AlterPartition(AlterPartitionRequest),
    /// Tells in which of its log directories a broker's replicas are.
    AssignDirectories(AssignReplicasToDirsRequest),
    /// Elects leaders.
    ElectLeaders(ElectLeadersRequest),
    /// Adds partitions to topics.
    CreatePartitions(CreatePartitionsRequest),
    /// Unregisters a broker that will not return.
    UnregisterBroker(UnregisterBrokerRequest),
    /// Unregisters a controller that will not return.
    UnregisterController(UnregisterControllerRequest),
    /// Changes feature levels.
    UpdateFeatures(UpdateFeaturesRequest),
    /// Moves replicas to other brokers, or cancels such moves.
    AlterReassignments(AlterPartitionReassignmentsRequest),
    /// Lists the partitions whose replicas are being moved.
    ListReassignments(ListPartitionReassignmentsRequest),
}

impl Request {
    /// How many random numbers the decision needs; see [`RequestInput::entropy`].
    pub fn entropy_needed(&self) -> usize {
        match self {
            // a topic id takes two numbers, and the placement of a topic one
            Request::CreateTopics(request) => 3 * request.topics.len(),
            Request::CreatePartitions(request) => request.topics.len(),
            _ => 0,
        }
    }
}

/// The controller's reply to the request of the same name.
#[derive(Clone, PartialEq, Debug)]
pub enum Reply {
    /// To [`Request::CreateTopics`].
    CreateTopics(CreateTopicsResponse),
    /// To [`Request::DeleteTopics`].
    DeleteTopics(DeleteTopicsResponse),
    /// To [`Request::AlterConfigs`].
    AlterConfigs(IncrementalAlterConfigsResponse),
    /// To [`Request::ReplaceConfigs`].
    ReplaceConfigs(AlterConfigsResponse),
    /// To [`Request::RegisterBroker`].
    RegisterBroker(BrokerRegistrationResponse),
    /// To [`Request::RegisterController`].
    RegisterController(ControllerRegistrationResponse),
    /// To [`Request::Heartbeat`].
    Heartbeat(BrokerHeartbeatResponse),
    /// To [`Request::AllocateProducerIds`].
    AllocateProducerIds(AllocateProducerIdsResponse),
    /// To [`Request::AlterPartition`].
    AlterPartition(AlterPartitionResponse),
    /// To [`Request::AssignDirectories`].
    AssignDirectories(AssignReplicasToDirsResponse),
    /// To [`Request::ElectLeaders`].
    ElectLeaders(ElectLeadersResponse),
    /// To [`Request::CreatePartitions`].
    CreatePartitions(CreatePartitionsResponse),
    /// To [`Request::UnregisterBroker`].
    UnregisterBroker(UnregisterBrokerResponse),
    /// To [`Request::UnregisterController`].
    UnregisterController(UnregisterControllerResponse),
    /// To [`Request::UpdateFeatures`].
    UpdateFeatures(UpdateFeaturesResponse),
    /// To [`Request::AlterReassignments`].
    AlterReassignments(AlterPartitionReassignmentsResponse),
    /// To [`Request::ListReassignments`].
    ListReassignments(ListPartitionReassignmentsResponse),
}

/// A committed reply.
#[derive(Clone, PartialEq, Debug)]
pub struct CommittedReply {
    /// The reply.
    pub reply: Reply,
    /// An image that has applied all records below this offset reflects the reply.
    pub visible_at: Offset,
}

/// A request with all other inputs of its decision.
#[derive(Clone, PartialEq, Debug)]
pub struct RequestInput {
    /// The request.
    pub request: Request,
    /// At least [`Request::entropy_needed`] random numbers, for topic ids and placement.
    pub entropy: Vec<u64>,
    /// The metadata quorum, for requests about features and controllers.
    pub quorum: Option<Quorum>,
}

/// The state of the metadata quorum, which is not in the image.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Quorum {
    /// The level of `kraft.version`.
    pub kraft_version: i16,
    /// Voters that prevent a higher level: the leader does not know their directory ids, or they do not
    /// support it.
    pub unready: Vec<NodeId>,
    /// The active controller.
    pub own: NodeId,
    /// The other voters.
    pub others: Vec<NodeId>,
}

/// The active controller.
#[derive(Clone, Debug)]
pub struct Metadata {
    pub(crate) settings: Settings,
    pub(crate) image: Image,
    pub(crate) sessions: Sessions,
    /// The next election of preferred leaders.
    balance_at: Option<Instant>,
    /// The next unclean election for partitions without a leader, where the configuration allows it.
    unclean_at: Option<Instant>,
}

type MetadataOutcome = Outcome<MetadataRecord, Token, Reply, Note>;

impl Metadata {
    /// Creates a controller from `image`, which must contain all committed records. Call
    /// [`Metadata::activate`] next.
    pub fn new(settings: Settings, image: Image) -> Metadata {
        always!(settings.default_partitions > 0 && settings.default_replication_factor > 0, "{settings:?}");
        let sessions = Sessions::new(settings.session_timeout);
        Metadata { settings, image, sessions, balance_at: None, unclean_at: None }
    }

    /// Makes this the active controller at `now`. Returns the first records if the log is new. Every broker
    /// gets a full session, except `predecessor`, the previous controller, with the time of its last sign of
    /// life.
    pub fn activate(&mut self, now: Now, predecessor: Option<(NodeId, Instant)>) -> MetadataOutcome {
        self.sessions.restart(&self.image, now.monotonic, predecessor);
        self.balance_at = self.settings.balance_interval.map(|interval| now.monotonic.after(interval));
        self.unclean_at = Some(now.monotonic.after(self.settings.unclean_election_interval));
        let records = decide::activate(&self.image, &self.settings);
        Outcome { records, ..Outcome::nothing() }
    }

    /// Reports that the process of that registration seems to have ended; this was observed from `since`.
    /// Unless a heartbeat follows soon, [`Decide::expire`] fences the broker. Returns whether the report is
    /// new.
    pub fn process_ended(&mut self, broker: NodeId, epoch: BrokerEpoch, since: Instant) -> bool {
        let is_unfenced =
            self.image.broker(broker).is_some_and(|known| known.epoch == epoch && !known.fenced);
        is_unfenced && self.sessions.process_ended(broker, epoch, since)
    }

    /// The image, which may be ahead of the committed records.
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// Applies the records of one decision, the first of which is at `base_offset`. Like `apply` for each
    /// record, with a check of the whole image from time to time.
    pub fn apply_batch(&mut self, records: &[MetadataRecord], base_offset: Offset) {
        for (offset, record) in (base_offset.0..).zip(records) {
            self.apply(record, Offset(offset));
        }
        // an image inside a metadata transaction may be inconsistent
        expensive!(
            self.image.in_transaction() || self.image.check().is_ok(),
            "{:?} after {records:?}",
            self.image.check()
        );
    }

    /// Skips offsets without metadata records: control batches.
    pub fn skip_to(&mut self, next_offset: Offset) {
        self.image.skip_to(next_offset);
    }

    /// Runs the periodic elections that are due. Both may be due at the same time.
    fn elect(&mut self, now: Instant) -> Decision {
        let mut decision = Decision::nothing();
        let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
        // an election that reached its limit stays due
        if is_due(self.balance_at) {
            let balanced = decide::balance_leaders(&self.image);
            if balanced.records.len() < decide::ELECTIONS_MAX {
                self.balance_at = self.settings.balance_interval.map(|interval| now.after(interval));
            }
            decision.join(balanced);
        }
        if is_due(self.unclean_at) {
            let elected = decide::elect_uncleanly(&self.image, &self.settings);
            if elected.records.len() < decide::ELECTIONS_MAX {
                self.unclean_at = Some(now.after(self.settings.unclean_election_interval));
            }
            decision.join(elected);
        }
        decision
    }

    /// Schedules an unclean election at once if `decision` may have allowed it.
    fn elect_if_allowed(&mut self, decision: &Decision, now: Now) {
        if decide::may_allow_unclean(decision) {
            self.unclean_at = Some(now.monotonic);
        }
    }

    fn answer(&mut self, input: RequestInput, now: Now) -> (Decision, Reply) {
        match input.request {
            Request::CreateTopics(request) => with_reply(
                decide::create_topics(&self.image, &self.settings, request, &input.entropy),
                Reply::CreateTopics,
            ),
            Request::DeleteTopics(request) => {
                with_reply(decide::delete_topics(&self.image, &self.settings, request), Reply::DeleteTopics)
            }
            Request::AlterConfigs(request) => {
                let altered = decide::alter_configs(&self.image, &self.settings, request);
                self.elect_if_allowed(&altered.0, now);
                with_reply(altered, Reply::AlterConfigs)
            }
            Request::ReplaceConfigs(request) => {
                let replaced = decide::replace_configs(&self.image, &self.settings, request);
                self.elect_if_allowed(&replaced.0, now);
                with_reply(replaced, Reply::ReplaceConfigs)
            }
            Request::RegisterBroker(request) => with_reply(
                decide::register_broker(&self.image, &self.settings, &mut self.sessions, request, now),
                Reply::RegisterBroker,
            ),
            Request::RegisterController(request) => {
                with_reply(decide::register_controller(&self.image, &request), Reply::RegisterController)
            }
            Request::Heartbeat(request) => with_reply(
                decide::heartbeat(&self.image, &self.settings, &mut self.sessions, request, now),
                Reply::Heartbeat,
            ),
            Request::AllocateProducerIds(request) => {
                with_reply(decide::allocate_producer_ids(&self.image, request), Reply::AllocateProducerIds)
            }
            Request::AlterPartition(request) => with_reply(
                decide::alter_partition(&self.image, &self.settings, &request),
                Reply::AlterPartition,
            ),
            Request::AssignDirectories(request) => with_reply(
                decide::assign_directories(&self.image, &self.settings, &request),
                Reply::AssignDirectories,
            ),
            Request::ElectLeaders(request) => {
                with_reply(decide::elect_leaders(&self.image, &request), Reply::ElectLeaders)
            }
            Request::CreatePartitions(request) => with_reply(
                decide::create_partitions(&self.image, &request, &input.entropy),
                Reply::CreatePartitions,
            ),
            Request::UnregisterBroker(request) => with_reply(
                decide::unregister_broker(&self.image, &self.settings, &request),
                Reply::UnregisterBroker,
            ),
            Request::UnregisterController(request) => with_reply(
                decide::unregister_controller(&self.image, &request, input.quorum.as_ref()),
                Reply::UnregisterController,
            ),
            Request::UpdateFeatures(request) => with_reply(
                decide::update_features(&self.image, &self.settings, &request, input.quorum.as_ref()),
                Reply::UpdateFeatures,
            ),
            Request::AlterReassignments(request) => with_reply(
                decide::alter_reassignments(&self.image, &self.settings, &request),
                Reply::AlterReassignments,
            ),
            Request::ListReassignments(request) => {
                let response = decide::list_reassignments(&self.image, &request);
                (Decision::nothing(), Reply::ListReassignments(response))
            }
        }
    }
}

/// Wraps the response of a decision into a [`Reply`].
fn with_reply<R>((decision, response): (Decision, R), reply: fn(R) -> Reply) -> (Decision, Reply) {
    (decision, reply(response))
}

impl Decide for Metadata {
    type Request = RequestInput;
    type Reply = Reply;
    type Record = MetadataRecord;
    type Token = Token;
    type Job = Note;

    fn decide(&mut self, token: Token, input: RequestInput, now: Now) -> MetadataOutcome {
        let (decision, reply) = self.answer(input, now);
        Outcome { records: decision.records, replies: vec![(token, reply)], jobs: decision.notes }
    }

    /// Fences the brokers whose sessions are over. If there are none, runs the periodic elections that are
    /// due.
    fn expire(&mut self, now: Now) -> MetadataOutcome {
        let mut expired = self.sessions.expired(&self.image, now.monotonic);
        if self.image.feature(ELIGIBLE_LEADER_REPLICAS) == 0 {
            // without ELR, the ISR never becomes empty, so brokers must leave it one by one: the last one
            // stays
            expired.truncate(1);
        }
        let has_ended = |id: &NodeId| {
            self.image.broker(*id).is_some_and(|broker| self.sessions.has_ended(*id, broker.epoch))
        };
        sometimes!("a broker was fenced as soon as its process ended", expired.iter().any(has_ended));
        let decision = match expired[..] {
            [_, ..] => decide::fence_expired(&self.image, &self.settings, &expired),
            [] => self.elect(now.monotonic),
        };
        Outcome { records: decision.records, replies: Vec::new(), jobs: decision.notes }
    }

    fn apply(&mut self, record: &MetadataRecord, offset: Offset) {
        self.image.apply(record, offset);
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.sessions
            .next_deadline(&self.image)
            .into_iter()
            .chain(self.balance_at)
            .chain(self.unclean_at)
            .min()
    }
}
