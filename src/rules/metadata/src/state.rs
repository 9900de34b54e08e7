//! The active controller: its image, which may be ahead of the committed records, and its soft
//! state. This file authorizes and dispatches each request to its decision in `decide/`.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::{Decide, Note, Now, Outcome};
use milena_probe::{always, expensive, sometimes};
use milena_security::Identity;
use milena_security::acl::{self, Access};
use milena_security::quota::MutationUsage;
use milena_types::{BrokerEpoch, ErrorCode, Instant, NodeId, Offset};
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::audit;
use crate::decide::{self, Decision, LogComparison, TokenIndex, Tokens};
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::Image;
use crate::log_ends::LogEnds;
use crate::mutation_quota::MutationQuota;
use crate::permissions::check_api;
use crate::quorum::Quorum;
use crate::requester::Requester;
use crate::requests::{Reply, Request};
use crate::sessions::Sessions;
use crate::settings::Settings;
use crate::sickness::{Comeback, Sidelined, Sidelines, Symptoms};

/// Identifies a request until its reply is sent.
pub type Token = u64;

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
    /// Its sender. `None` for a request of this node itself, which may do anything.
    pub requester: Option<Requester>,
    /// At least [`Request::entropy_needed`] random numbers, for ids and placement.
    pub entropy: Vec<u64>,
    /// The metadata quorum, for requests about features and controllers.
    pub quorum: Option<Quorum>,
}

/// The active controller.
pub struct Metadata {
    pub(crate) settings: Settings,
    pub(crate) image: Image,
    pub(crate) sessions: Sessions,
    sidelines: Sidelines,
    comparison: LogComparison,
    /// The next election of preferred leaders.
    balance_at: Option<Instant>,
    /// The next unclean election for partitions without a leader, where the configuration allows
    /// it.
    unclean_at: Option<Instant>,
    /// The next removal of expired delegation tokens.
    token_check_at: Option<Instant>,
    /// The next empty record.
    no_op_at: Option<Instant>,
    token_index: TokenIndex,
    mutations: MutationUsage,
}

type MetadataOutcome = Outcome<MetadataRecord, Token, Reply, Note>;

impl Metadata {
    /// Creates a controller from `image`, which must contain all committed records. Call
    /// [`Metadata::activate`] next.
    pub fn new(settings: Settings, image: Image) -> Metadata {
        always!(
            settings.default_partitions > 0 && settings.default_replication_factor > 0,
            "{settings:?}"
        );

        let token_index = match &settings.security.tokens {
            Some(rules) => TokenIndex::of(&image, &rules.key),
            None => TokenIndex::default(),
        };

        Metadata {
            token_index,
            sessions: Sessions::new(settings.session_timeout),
            sidelines: Sidelines::default(),
            comparison: LogComparison::default(),
            mutations: MutationUsage::new(settings.security.quota_windows),
            settings,
            image,
            balance_at: None,
            unclean_at: None,
            token_check_at: None,
            no_op_at: None,
        }
    }

    /// Makes this the active controller at `now`. Returns the first records if the log is new.
    /// Every broker gets a full session.
    pub fn activate(&mut self, now: Now) -> MetadataOutcome {
        self.sessions.restart(&self.image, now.monotonic);
        self.comparison
            .expect_reports(&self.settings, now.monotonic);
        self.balance_at = self
            .settings
            .balance_interval
            .map(|interval| now.monotonic.after(interval));
        self.unclean_at = Some(now.monotonic.after(self.settings.unclean_election_interval));
        self.schedule_token_check(now);
        self.schedule_no_op(now.monotonic);

        let records = decide::activate(&self.image, &self.settings);
        Outcome {
            records,
            ..Outcome::nothing()
        }
    }

    /// Reports that the process of that registration seems to have ended; this was observed from
    /// `since`. Unless a heartbeat follows soon, [`Decide::expire`] fences the broker. Returns
    /// whether the report is new.
    pub fn process_ended(&mut self, broker: NodeId, epoch: BrokerEpoch, since: Instant) -> bool {
        let is_unfenced = self
            .image
            .broker(broker)
            .is_some_and(|known| known.epoch == epoch && !known.fenced);
        is_unfenced && self.sessions.process_ended(broker, epoch, since)
    }

    /// Reports that this controller took no requests for the `pause` before `now`. Heartbeats may
    /// have waited for that long, so that time counts against no broker.
    pub fn was_paused(&mut self, pause: Duration, now: Instant) {
        self.sessions.extend(pause, now);
    }

    /// The image, which may be ahead of the committed records.
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// The brokers and disks whose replicas are kept out of their ISRs.
    pub fn sidelined(&self) -> &[Sidelined] {
        self.sidelines.current()
    }

    /// How far `broker` has come since it last began to serve.
    pub fn comeback(&self, broker: NodeId) -> Comeback {
        self.sidelines.restarts.comeback(broker)
    }

    /// The brokers with a disk that is at its limit, and the bytes per second that it was given.
    pub fn strained(&self) -> BTreeMap<NodeId, u64> {
        self.sidelines.strained()
    }

    /// Applies the records of one decision, the first of which is at `base_offset`. Like `apply`
    /// for each record, with a check of the whole image from time to time.
    pub fn apply_batch(&mut self, records: &[MetadataRecord], base_offset: Offset) {
        for (offset, record) in (base_offset.0..).zip(records) {
            self.apply(record, Offset(offset));
        }

        // An image inside a metadata transaction may be inconsistent.
        expensive!(
            self.image.in_transaction() || self.image.check().is_ok(),
            "{:?} after {:?}",
            self.image.check(),
            Vec::from_iter(
                records
                    .iter()
                    .filter(|record| !matches!(record, MetadataRecord::UserScramCredential(_)))
            )
        );
    }

    /// Skips offsets without metadata records: control batches.
    pub fn skip_to(&mut self, next_offset: Offset) {
        self.image.skip_to(next_offset);
    }

    /// Runs the periodic elections that are due. Both may be due at the same time.
    fn elect(&mut self, now: Instant) -> Decision {
        let mut decision = Decision::nothing();
        let is_due = |deadline: Option<Instant>| deadline.is_some_and(|deadline| deadline <= now);

        // An election that reached its limit stays due.
        if is_due(self.balance_at) {
            let balanced = decide::balance_leaders(&self.image, &self.sidelines);
            if balanced.records.len() < decide::ELECTIONS_MAX {
                self.balance_at = self
                    .settings
                    .balance_interval
                    .map(|interval| now.after(interval));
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

    fn schedule_token_check(&mut self, now: Now) {
        let rules = self.settings.security.tokens.as_ref();
        self.token_check_at = rules.map(|rules| now.monotonic.after(rules.check_interval));
    }

    /// Removes expired tokens, if that is due. A check that reached its limit stays due.
    fn check_tokens(&mut self, now: Now) -> Decision {
        if self
            .token_check_at
            .is_none_or(|deadline| now.monotonic < deadline)
        {
            return Decision::nothing();
        }

        let decision = decide::remove_expired_tokens(&self.image, now.wall);
        if decision.records.len() < decide::REMOVALS_MAX {
            self.schedule_token_check(now);
        }
        decision
    }

    fn schedule_no_op(&mut self, now: Instant) {
        let interval = self.settings.no_op_interval;
        self.no_op_at = interval.map(|interval| now.after(interval));
    }

    /// Writes an empty record, if one is due.
    fn write_no_op(&mut self, now: Instant) -> Decision {
        if self.no_op_at.is_none_or(|deadline| now < deadline) {
            return Decision::nothing();
        }

        self.schedule_no_op(now);
        Decision::of(vec![MetadataRecord::NoOp(Default::default())])
    }

    /// Renews the broker's session, and then judges the log ends and symptoms that it reports.
    fn heartbeat(&mut self, request: BrokerHeartbeatRequest, now: Now) -> (Decision, Reply) {
        let Metadata {
            image,
            settings,
            sessions,
            sidelines,
            comparison,
            ..
        } = self;
        let broker = request.broker_id;
        let epoch = BrokerEpoch(request.broker_epoch);
        let log_ends = LogEnds::of(&request);
        let symptoms = Symptoms::of(&request);

        let (mut decision, mut response) =
            decide::heartbeat(image, settings, sessions, request, now);
        if response.error_code == ErrorCode::None.code() {
            // The image does not show the records that the heartbeat has caused so far.
            if decision.records.is_empty() {
                decision.join(comparison.report(
                    image,
                    NodeId(broker),
                    epoch,
                    log_ends,
                    now.monotonic,
                ));
            }

            if !response.is_fenced {
                sidelines
                    .restarts
                    .note_serving(image, NodeId(broker), now.monotonic);
            }
            let verdict = decide::judge_symptoms(
                image,
                sessions,
                sidelines,
                broker,
                symptoms,
                now.monotonic,
                &mut decision,
            );
            if let Some(verdict) = verdict {
                response.unknown_tagged_fields = verdict.to_tags();
            }
        }

        (decision, Reply::Heartbeat(response))
    }

    /// Dispatches a request that has passed [`check_api`] to its decision.
    fn answer(&mut self, input: RequestInput, access: &Access, now: Now) -> (Decision, Reply) {
        let RequestInput {
            request,
            requester,
            entropy,
            quorum,
        } = input;

        let image = &self.image;
        let settings = &self.settings;
        let sidelines = &self.sidelines;
        let sessions = &mut self.sessions;
        let quorum = quorum.as_ref();
        let quota = &mut MutationQuota::new(
            &mut self.mutations,
            image,
            request.key(),
            requester.as_ref(),
            now.monotonic,
        );
        let tokens = || Tokens {
            image,
            rules: settings.security.tokens.as_ref(),
            index: &self.token_index,
            identity: match &requester {
                Some(requester) => requester.identity.clone(),
                None => Identity::anonymous(),
            },
            now: now.wall,
        };
        let is_config = matches!(
            request,
            Request::AlterConfigs(_) | Request::ReplaceConfigs(_)
        );

        let (decision, reply) = match request {
            Request::CreateTopics(body) => {
                let decided = decide::create_topics(
                    image, settings, sidelines, access, quota, body, &entropy,
                );
                with_reply(decided, Reply::CreateTopics)
            }
            Request::DeleteTopics(_) if !settings.delete_topics => {
                let message = "Topic deletion is disabled.";
                let error = ApiError::new(ErrorCode::TopicDeletionDisabled, message);
                rejected(&request, &error)
            }
            Request::DeleteTopics(body) => {
                let decided = decide::delete_topics(image, access, quota, body);
                with_reply(decided, Reply::DeleteTopics)
            }
            Request::CreatePartitions(body) => {
                let decided =
                    decide::create_partitions(image, sidelines, access, quota, &body, &entropy);
                with_reply(decided, Reply::CreatePartitions)
            }
            Request::AlterConfigs(body) => {
                let decided = decide::alter_configs(image, settings, access, body);
                with_reply(decided, Reply::AlterConfigs)
            }
            Request::ReplaceConfigs(body) => {
                let decided = decide::replace_configs(image, settings, access, body);
                with_reply(decided, Reply::ReplaceConfigs)
            }
            Request::RegisterBroker(body) => {
                let (decision, response) =
                    decide::register_broker(image, settings, sessions, body, now);
                let changes_partitions = decision.records.len() > 1;
                if changes_partitions {
                    self.comparison.expect_reports(settings, now.monotonic);
                }
                (decision, Reply::RegisterBroker(response))
            }
            Request::RegisterController(body) => {
                let decided = decide::register_controller(image, &body);
                with_reply(decided, Reply::RegisterController)
            }
            Request::Heartbeat(body) => self.heartbeat(body, now),
            Request::AllocateProducerIds(body) => {
                let decided = decide::allocate_producer_ids(image, body);
                with_reply(decided, Reply::AllocateProducerIds)
            }
            Request::AlterPartition(body) => {
                let decided = decide::alter_partition(image, settings, sidelines, &body);
                with_reply(decided, Reply::AlterPartition)
            }
            Request::AssignDirectories(body) => {
                let decided = decide::assign_directories(image, settings, &body);
                with_reply(decided, Reply::AssignDirectories)
            }
            Request::ElectLeaders(body) => {
                let decided = decide::elect_leaders(image, sidelines.current(), &body);
                with_reply(decided, Reply::ElectLeaders)
            }
            Request::UnregisterBroker(body) => {
                let decided = decide::unregister_broker(image, settings, &body);
                with_reply(decided, Reply::UnregisterBroker)
            }
            Request::UnregisterController(body) => {
                let decided = decide::unregister_controller(image, &body, quorum);
                with_reply(decided, Reply::UnregisterController)
            }
            Request::UpdateFeatures(body) => {
                let decided = decide::update_features(image, settings, &body, quorum);
                with_reply(decided, Reply::UpdateFeatures)
            }
            Request::AlterReassignments(body) => {
                let decided = decide::alter_reassignments(image, settings, &body);
                with_reply(decided, Reply::AlterReassignments)
            }
            Request::ListReassignments(body) => {
                let response = decide::list_reassignments(image, &body);
                (Decision::nothing(), Reply::ListReassignments(response))
            }
            Request::CreateToken(body) => {
                let decided = tokens().create(access, &body, &entropy);
                with_reply(decided, Reply::CreateToken)
            }
            Request::RenewToken(body) => with_reply(tokens().renew(&body), Reply::RenewToken),
            Request::ExpireToken(body) => with_reply(tokens().expire(&body), Reply::ExpireToken),

            // These can reject a request as a whole.
            Request::CreateAcls(ref body) => {
                let result = decide::create_acls(image, settings, body, &entropy);
                with_reply_or_rejected(result, Reply::CreateAcls, &request)
            }
            Request::DeleteAcls(ref body) => {
                let result = decide::delete_acls(image, settings, body);
                with_reply_or_rejected(result, Reply::DeleteAcls, &request)
            }
            Request::AlterClientQuotas(ref body) => {
                let result = decide::alter_client_quotas(image, body);
                with_reply_or_rejected(result, Reply::AlterClientQuotas, &request)
            }
            Request::AlterScramCredentials(ref body) => {
                let result = decide::alter_scram_credentials(image, body);
                with_reply_or_rejected(result, Reply::AlterScramCredentials, &request)
            }
        };

        if is_config && decide::may_allow_unclean(&decision) {
            self.unclean_at = Some(now.monotonic);
        }

        (decision, reply)
    }
}

fn rejected(request: &Request, error: &ApiError) -> (Decision, Reply) {
    (Decision::nothing(), request.error_reply(error))
}

/// Wraps the response of a decision into a [`Reply`].
fn with_reply<R>((decision, response): (Decision, R), reply: fn(R) -> Reply) -> (Decision, Reply) {
    (decision, reply(response))
}

fn with_reply_or_rejected<R>(
    result: Result<(Decision, R), ApiError>,
    reply: fn(R) -> Reply,
    request: &Request,
) -> (Decision, Reply) {
    match result {
        Ok(decided) => with_reply(decided, reply),
        Err(error) => rejected(request, &error),
    }
}

impl Decide for Metadata {
    type Request = RequestInput;
    type Reply = Reply;
    type Record = MetadataRecord;
    type Token = Token;
    type Job = Note;

    fn decide(&mut self, token: Token, input: RequestInput, now: Now) -> MetadataOutcome {
        let key = input.request.key();
        let authorizer = self.settings.security.authorizer.as_ref();

        // Without an authorizer and without authentication, there is nothing to check or to audit.
        let caller = match &input.requester {
            Some(requester)
                if authorizer.is_some() || requester.identity != Identity::anonymous() =>
            {
                Some(requester.caller(key))
            }
            _ => None,
        };

        // These ACLs may be uncommitted, but the reply waits for their commit.
        let access = match (authorizer, &caller) {
            (Some(authorizer), Some(caller)) => {
                Access::new(authorizer, self.image.acls(), caller.clone(), now.monotonic)
            }
            _ => Access::OPEN,
        };

        let (decision, reply) = match check_api(&access, key) {
            Ok(()) => self.answer(input, &access, now),
            Err(error) => rejected(&input.request, &error),
        };

        if let Some(caller) = caller {
            for record in &decision.records {
                if let Some(change) = audit::change(&self.image, record) {
                    acl::audit(&caller, acl::Outcome::Changed, format_args!("{change}"));
                }
            }
        }

        Outcome {
            records: decision.records,
            replies: vec![(token, reply)],
            jobs: decision.notes,
        }
    }

    /// Fences the brokers whose sessions are over. If there are none, runs the periodic work that
    /// is due.
    fn expire(&mut self, now: Now) -> MetadataOutcome {
        let mut expired = self.sessions.expired(&self.image, now.monotonic);
        if self.image.feature(ELIGIBLE_LEADER_REPLICAS) == 0 {
            // Without the ELR, the ISR never becomes empty, so brokers must leave it one by one:
            // the last one stays.
            expired.truncate(1);
        }

        let has_ended = |id: &NodeId| {
            self.image
                .broker(*id)
                .is_some_and(|broker| self.sessions.has_ended(*id, broker.epoch))
        };
        sometimes!(
            "a broker was fenced as soon as its process ended",
            expired.iter().any(has_ended)
        );

        let decision = if expired.is_empty() {
            let mut decision = self.elect(now.monotonic);
            decision.join(self.check_tokens(now));
            decision.join(self.write_no_op(now.monotonic));
            decision
        } else {
            decide::fence_expired(&self.image, &self.settings, &self.sessions, &expired)
        };

        Outcome {
            records: decision.records,
            replies: Vec::new(),
            jobs: decision.notes,
        }
    }

    fn apply(&mut self, record: &MetadataRecord, offset: Offset) {
        self.image.apply(record, offset);
        if let Some(rules) = &self.settings.security.tokens {
            self.token_index.apply(&rules.key, record);
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        let deadlines = [
            self.sessions.next_deadline(&self.image),
            self.balance_at,
            self.unclean_at,
            self.token_check_at,
            self.no_op_at,
        ];
        deadlines.into_iter().flatten().min()
    }
}
