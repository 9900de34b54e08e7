//! The share coordinators of this broker: their core, the format of `__share_group_state`, and the
//! pruning of that topic.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use milena_coordinator::{Coordinator, Entry, Outcome, Rules, Settings};
use milena_history::{EventKind, NewEvent, Subject};
use milena_machine::Now;
use milena_probe::{reachable, sometimes};
use milena_runtime::{Lane, Runtime};
use milena_share::state::{self, Answer, Job, Operation, Request, ShareKey, ShareStates};
use milena_types::internal_topics::SHARE_GROUP_STATE;
use milena_types::{ErrorCode, LeaderEpoch, Offset, TopicId};
use milena_wire::share_record::ShareRecord;
use milena_wire::{DecodeProblem, KeyValue};

use crate::coordinators::CoordinatorServices;
use crate::coordinators::topic_coordinators::{LeaderPartition, TopicCoordinators};
use crate::metadata_view::MetadataView;
use crate::recorder::Recorder;
use crate::snapshot::Snapshot;

/// The rules of a share coordinator in one leader epoch.
pub(crate) struct StateRules {
    settings: state::Settings,
    runtime: Runtime,
    metadata: MetadataView,
    recorder: Recorder,
    led: LeaderPartition,
}

impl TopicCoordinators<StateRules> {
    /// No share coordinators yet.
    pub(crate) fn new(services: &CoordinatorServices<'_>) -> TopicCoordinators<StateRules> {
        let server = &services.config.server;
        let settings = state::Settings {
            updates_per_snapshot: server.share.updates_per_snapshot,
            cold_snapshot_interval: server.share.cold_snapshot_interval,
            prune_interval: server.share.prune_interval,
        };

        let runtime = services.runtime.clone();
        let metadata = services.metadata.clone();
        let recorder = services.recorder.clone();
        let new_rules = move |led: &LeaderPartition| {
            Arc::new(StateRules {
                settings,
                runtime: runtime.clone(),
                metadata: metadata.clone(),
                recorder: recorder.clone(),
                led: led.clone(),
            })
        };

        TopicCoordinators {
            runtime: services.runtime.clone(),
            node_id: server.node_id,
            topic: SHARE_GROUP_STATE,
            settings: Settings {
                commit_timeout: server.share.write_timeout,
                compression: server.share.compression,
            },
            load_buffer_bytes: server.share.load_buffer_bytes,
            new_rules: Box::new(new_rules),
            running: services.runtime.shared(Default::default()),
        }
    }

    /// Sends `operation` to its coordinator, as [`TopicCoordinators::ask`] does, if the partition
    /// of `key` exists.
    pub(crate) async fn operate(
        &self,
        snapshot: &Snapshot,
        key: &ShareKey,
        mut operation: Operation,
    ) -> impl Future<Output = Answer> + Send + use<> {
        let sent = match check_key(snapshot, key) {
            Ok(present_epoch) => {
                if let Operation::Initialize { leader_epoch, .. } = &mut operation {
                    *leader_epoch = Some(present_epoch.get());
                }
                let request = Request::Operate(key.clone(), operation);
                Ok(self.ask(snapshot, &key.to_string(), request).await)
            }
            Err(code) => Err(code),
        };
        async move { sent?.await? }
    }
}

/// Checks that `key` names a group, and a partition that exists. Returns its leader epoch.
pub(crate) fn check_key(snapshot: &Snapshot, key: &ShareKey) -> Result<LeaderEpoch, ErrorCode> {
    if key.group_id.is_empty() || key.partition.get() < 0 {
        return Err(ErrorCode::InvalidRequest);
    }

    let topic = snapshot.image.topic_by_id(key.topic_id);
    match topic.and_then(|topic| topic.partition(key.partition)) {
        Some(partition) => Ok(partition.leader_epoch),
        None => Err(ErrorCode::UnknownTopicOrPartition),
    }
}

impl Rules for StateRules {
    type Core = ShareStates;

    fn new_core(&self) -> ShareStates {
        ShareStates::new(self.settings)
    }

    fn activate(&self, core: &mut ShareStates, now: Now) -> Outcome<StateRules> {
        reachable!("share state: a coordinator has loaded");
        core.activate(now);
        Outcome::<StateRules>::nothing()
    }

    fn only_writes(&self, _request: &Request) -> bool {
        true
    }

    fn encode(&self, record: &ShareRecord) -> Result<Entry, String> {
        record
            .encode(record.version_newest())
            .map(Entry::Plain)
            .map_err(|error| error.to_string())
    }

    fn decode(&self, entry: Entry) -> Result<Option<ShareRecord>, String> {
        let Entry::Plain(KeyValue { key, value }) = entry else {
            return Ok(None);
        };

        match ShareRecord::decode(&key, value.as_ref()) {
            Ok(record) => Ok(Some(record)),
            // a downgrade leaves records of newer versions behind
            Err(error) if matches!(error.problem(), DecodeProblem::UnknownCoordinatorRecord(_)) => {
                Ok(None)
            }
            Err(error) => Err(error.to_string()),
        }
    }

    fn compare(&self, core: &ShareStates, replayed: &ShareStates) -> Result<(), String> {
        core.compare(replayed)
    }

    fn start(&self, job: Job, coordinator: &Coordinator<StateRules>) {
        match job {
            Job::Prune(offset) => self.prune(offset),
            Job::CheckTopics(topics) => self.check_topics(topics, coordinator),
            Job::ReportLoss(key, offsets) => self.report_loss(&key, &offsets),
        }
    }
}

impl StateRules {
    /// Followers take the new log start from their leader, and retention deletes the segments.
    fn prune(&self, offset: Offset) {
        let partition = self.led.partition.clone();
        self.runtime
            .spawn(Lane::Data, "prune-share-state", async move {
                // After a failure, the next round tries again.
                let pruned = partition.delete_records(offset).await;
                sometimes!("share state: the log was pruned", pruned.is_ok());
            });
    }

    fn report_loss(&self, key: &ShareKey, offsets: &Range<i64>) {
        let first = offsets.start;
        let last = offsets.end - 1;
        let text = format!(
            "a partition has lost its records at offsets {first} to {last}, so the group gets the \
             new records at these offsets"
        );

        // Only the log names the topic: who may describe the group need not be allowed to see it.
        let snapshot = self.metadata.snapshot_now();
        if let Some(topic) = snapshot.image.topic_by_id(key.topic_id) {
            let partition = format!("{}-{}", topic.name, key.partition.get());
            tracing::warn!(group = %key.group_id, %partition, "{text}");
        }
        self.recorder.record(NewEvent {
            subject: Subject::Group(key.group_id.to_string()),
            kind: EventKind::UncleanElection,
            broker: None,
            text,
        });
    }

    fn check_topics(&self, mut topics: BTreeSet<TopicId>, coordinator: &Coordinator<StateRules>) {
        // A coordinator starts before its metadata is published. Older metadata may lack a new
        // topic for which the previous coordinator has stored state.
        let snapshot = self.metadata.snapshot_now();
        let own = self.led.partition.id;
        let is_current = snapshot
            .image
            .topic_by_id(own.topic_id)
            .and_then(|topic| topic.partition(own.partition))
            .is_some_and(|partition| partition.leader_epoch == self.led.leader_epoch);
        if !is_current {
            return;
        }

        topics.retain(|id| snapshot.image.topic_by_id(*id).is_none());
        if !topics.is_empty() {
            coordinator.inform(Request::TopicsDeleted(topics));
        }
    }
}
