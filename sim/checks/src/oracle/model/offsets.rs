//! The model of committed offsets (G6). A commit writes what it acknowledges, a fetch returns what
//! is committed, and a deletion leaves nothing. Without a request, an offset goes only when it has
//! expired (KIP-211):
//!
//! | the group | its offset may expire |
//! | --- | --- |
//! | has a member that subscribes to the topic, or a transaction that changes the offset | never |
//! | is a classic group that has become empty | when the retention has passed since then |
//! | any other | when the retention has passed since the commit |

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use milena_broker::Occasion;
use milena_group::{Groups, Protocol, Record, Reply, Request, Transaction};
use milena_types::{ErrorCode, ProducerId, TopicId};
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use milena_wire::messages::group_metadata_value::GroupMetadataValue;
use milena_wire::messages::offset_commit_key::OffsetCommitKey;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_commit_response::OffsetCommitResponse;
use milena_wire::messages::offset_commit_value::OffsetCommitValue;
use milena_wire::messages::offset_fetch_response::OffsetFetchResponseGroup;
use milena_wire::{Str, decode_prefix};

use super::coordinators::{GroupDecision, Model, Models, surroundings_of};
use super::member_requests::{error_in, without_user};
use crate::oracle::state::replay::records_in;
use crate::oracle::state::written::{Batches, marker_in};
use crate::oracle::state::{AUDIT, Audit, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "offset-expiry",
    promise: "A committed offset is written and fetched as it was sent, and is removed only on \
              request, with its topic, or after `offsets.retention.minutes` without use",
    guarantees: &["G6"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// What OffsetFetch returns for a partition without an offset.
const NO_OFFSET: i64 = -1;

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Models::<Offsets>::default())
}

impl Oracle for Models<Offsets> {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        self.follow(audit)
    }
}

/// A group, a topic and a partition.
type Key = (Str, Str, i32);

#[derive(Default)]
struct Offsets {
    offsets: BTreeMap<Key, Commits>,
    /// The last record of each classic group.
    classic: BTreeMap<Str, GroupMetadataValue>,
    /// The topics of the members of consumer groups, by group and member.
    subscriptions: BTreeMap<(Str, Str), Vec<Str>>,
    /// Whether any offset has been replaced since all records were committed.
    has_replaced: bool,
}

#[derive(Default)]
struct Commits {
    committed: Option<OffsetCommitValue>,
    /// The commits of open transactions. One that a later commit has overtaken has no value.
    pending: Vec<(ProducerId, Option<OffsetCommitValue>)>,
    /// The offsets that were replaced by records which may not be committed yet.
    replaced: BTreeSet<i64>,
}

impl Model for Offsets {
    type Core = Groups;
    type Decision = GroupDecision;
    type Problem = String;

    fn load(log: Option<&Batches>) -> Option<Offsets> {
        let mut model = Offsets::default();
        for batch in log? {
            let transaction = Transaction {
                producer_id: batch.header.producer_id,
                producer_epoch: batch.header.producer_epoch,
            };
            if let Some(marker) = marker_in(batch) {
                model.end_transaction(transaction.producer_id, marker.committed);
                continue;
            }

            for record in records_in(batch) {
                let decoded = GroupRecord::decode(&record.key?, record.value.as_ref()).ok()?;
                model.apply(&if batch.header.attributes.is_transactional() {
                    Record::Transactional(transaction, decoded)
                } else {
                    Record::Plain(decoded)
                });
            }
        }

        model.forget_replaced();
        Some(model)
    }

    fn judge(&mut self, core: &Groups, decision: &GroupDecision) -> Result<(), String> {
        let request = match &decision.occasion {
            Occasion::Request(_, request) => Some(without_user(request)),
            _ => None,
        };

        let records = &decision.outcome.records;
        for record in records {
            if let Record::Plain(GroupRecord::OffsetCommit(key, None)) = record
                && let Some(fact) = self.against_removal(&key_of(key), request, decision)
            {
                return Err(format!(
                    "{} is removed, although {fact}",
                    name(&key_of(key))
                ));
            }
            self.apply(record);
        }

        if decision.is_committed {
            self.forget_replaced();
        }

        let reply = decision.outcome.replies.last().map(|(_, reply)| reply);
        match request.zip(reply) {
            Some((
                Request::OffsetCommit { request, .. }
                | Request::TransactionalCommit { request, .. },
                Reply::OffsetCommit(response),
            )) => check_commit(request, response, records),
            Some((Request::OffsetFetch { require_stable, .. }, Reply::OffsetFetch(response)))
                if core.view(&response.group_id).protocol != Protocol::Share =>
            {
                self.check_fetch(response, *require_stable)
            }
            Some((request, Reply::TopicsDeleted)) => self.check_deletion(request),
            Some((request, reply @ Reply::DeleteGroup(_)))
                if error_in(reply) == Some(ErrorCode::None) =>
            {
                self.check_deletion(request)
            }
            Some((request, Reply::OffsetDelete(response))) => {
                let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                let has_error =
                    response.error_code != 0 || partitions.any(|one| one.error_code != 0);
                if has_error {
                    Ok(())
                } else {
                    self.check_deletion(request)
                }
            }
            _ => Ok(()),
        }
    }
}

impl Offsets {
    fn forget_replaced(&mut self) {
        if std::mem::take(&mut self.has_replaced) {
            for commits in self.offsets.values_mut() {
                commits.replaced.clear();
            }
        }
    }

    fn apply(&mut self, record: &Record) {
        self.has_replaced = true;
        match record {
            Record::Plain(GroupRecord::OffsetCommit(key, value)) => {
                let commits = self.offsets.entry(key_of(key)).or_default();
                let overtaken = commits.pending.len();
                commits.commit(value.clone(), overtaken);
                if value.is_none() {
                    commits.pending.clear();
                }
            }
            Record::Transactional(transaction, GroupRecord::OffsetCommit(key, value)) => {
                let commits = self.offsets.entry(key_of(key)).or_default();
                commits
                    .pending
                    .retain(|(id, _)| *id != transaction.producer_id);
                commits
                    .pending
                    .push((transaction.producer_id, value.clone()));
            }
            Record::End {
                transaction,
                is_committed,
                ..
            } => self.end_transaction(transaction.producer_id, *is_committed),
            Record::Plain(GroupRecord::GroupMetadata(key, value)) => {
                self.classic.remove(&key.group);
                self.classic
                    .extend(value.clone().map(|value| (key.group.clone(), value)));
            }
            Record::Plain(GroupRecord::ConsumerGroupMemberMetadata(key, value)) => {
                let member = (key.group_id.clone(), key.member_id.clone());
                let topics = value.as_ref().map(|one| one.subscribed_topic_names.clone());
                self.subscriptions
                    .insert(member, topics.unwrap_or_default());
            }
            _ => {}
        }
    }

    fn end_transaction(&mut self, producer: ProducerId, is_committed: bool) {
        self.has_replaced = true;
        for commits in self.offsets.values_mut() {
            let Some(place) = commits.pending.iter().position(|(id, _)| *id == producer) else {
                continue;
            };
            let (_, value) = commits.pending.remove(place);
            if is_committed && value.is_some() {
                commits.commit(value, place);
            }
        }
    }

    /// Why the offset `key` must stay, if it must.
    fn against_removal(
        &self,
        key: &Key,
        request: Option<&Request>,
        decision: &GroupDecision,
    ) -> Option<String> {
        let (group, topic, _) = key;
        let commits = self.offsets.get(key)?;
        if let Some(request) = request {
            let is_asked = deletes(request, key, commits.committed.as_ref());
            return (!is_asked).then(|| "nobody has asked for that".to_owned());
        }

        let commit = commits.committed.as_ref()?;
        let classic = self.classic.get(group);
        let mut members = classic.iter().flat_map(|group| &group.members);
        let mut consumers = self.subscriptions.iter();
        if members.any(|member| topics_in(&member.subscription).contains(topic))
            || consumers.any(|((id, _), topics)| id == group && topics.contains(topic))
            || !commits.pending.is_empty()
        {
            return Some("its group uses it".to_owned());
        }

        let (settings, _) = surroundings_of(decision);
        let retention_ms = settings.offsets_retention.as_millis() as i64;
        let empty_since = classic
            .filter(|group| group.members.is_empty() && !group.protocol_type.is_empty())
            .map(|group| group.current_state_timestamp)
            .filter(|since| *since >= 0);

        // Old versions of OffsetCommit bring a retention of their own.
        let expires_at = match commit.expire_timestamp {
            ..0 => empty_since.unwrap_or(commit.commit_timestamp) + retention_ms,
            own => own,
        };
        let left_ms = expires_at - decision.now.wall.get();
        (left_ms > 0).then(|| format!("it expires only in {left_ms} ms"))
    }

    fn check_fetch(
        &self,
        response: &OffsetFetchResponseGroup,
        is_stable: bool,
    ) -> Result<(), String> {
        let nothing = Commits::default();
        for topic in &response.topics {
            for partition in &topic.partitions {
                let key = (
                    response.group_id.clone(),
                    topic.name.clone(),
                    partition.partition_index,
                );
                let commits = self.offsets.get(&key).unwrap_or(&nothing);
                let committed = commits.committed.as_ref();
                let committed =
                    committed.filter(|commit| is_same_topic(commit.topic_id, topic.topic_id));
                let right = committed.map_or(NO_OFFSET, |commit| commit.offset);

                let got = partition.committed_offset;
                let must_wait = is_stable && !commits.pending.is_empty();
                let is_right = match ErrorCode::from_wire(partition.error_code) {
                    Some(ErrorCode::UnstableOffsetCommit) => must_wait,
                    _ if is_stable => !must_wait && got == right,
                    _ => got == right || commits.replaced.contains(&got),
                };
                if !is_right {
                    let open = commits.pending.len();
                    return Err(format!(
                        "{} is {right}, with {open} open transactions, but a fetch gets {partition:?}",
                        name(&key)
                    ));
                }
            }
        }
        Ok(())
    }

    fn check_deletion(&self, request: &Request) -> Result<(), String> {
        for (key, commits) in &self.offsets {
            let committed = commits.committed.as_ref();
            if committed.is_some() && deletes(request, key, committed) {
                return Err(format!("{} stays after {request:?}", name(key)));
            }
        }
        Ok(())
    }
}

impl Commits {
    /// Takes a commit that is later in the log than the first `overtaken` of the pending ones.
    fn commit(&mut self, value: Option<OffsetCommitValue>, overtaken: usize) {
        let before = std::mem::replace(&mut self.committed, value);
        self.replaced.insert(NO_OFFSET);
        self.replaced.extend(before.map(|commit| commit.offset));
        for (_, value) in &mut self.pending[..overtaken] {
            *value = None;
        }
    }
}

/// Whether `request` asks to delete the offset `key`, whose last commit is `committed`.
fn deletes(request: &Request, key: &Key, committed: Option<&OffsetCommitValue>) -> bool {
    let (group, topic, partition) = key;
    match request {
        Request::DeleteGroup(id) => id == group,
        Request::OffsetDelete(request) => {
            let named = request.topics.iter().filter(|one| one.name == *topic);
            let mut partitions = named.flat_map(|one| &one.partitions);
            request.group_id == *group && partitions.any(|one| one.partition_index == *partition)
        }
        Request::TopicsDeleted(topics) => topics.iter().any(|(name, id)| {
            let is_of_it = committed.is_none_or(|commit| is_same_topic(commit.topic_id, *id));
            *topic == name.as_str() && is_of_it
        }),
        _ => false,
    }
}

fn check_commit(
    request: &OffsetCommitRequest,
    response: &OffsetCommitResponse,
    records: &[Record],
) -> Result<(), String> {
    let mut acknowledged = Vec::new();
    for (topic, answers) in request.topics.iter().zip(&response.topics) {
        for (sent, answer) in topic.partitions.iter().zip(&answers.partitions) {
            if answer.error_code == 0 {
                let key = (
                    request.group_id.clone(),
                    topic.name.clone(),
                    sent.partition_index,
                );
                acknowledged.push((key, sent.committed_offset));
            }
        }
    }

    let mut written = Vec::new();
    for record in records {
        if let Record::Plain(record) | Record::Transactional(_, record) = record
            && let GroupRecord::OffsetCommit(key, Some(value)) = record
        {
            written.push((key_of(key), value.offset));
        }
    }

    if written != acknowledged {
        return Err(format!(
            "a commit acknowledges {acknowledged:?}, and writes {written:?}"
        ));
    }
    Ok(())
}

/// A topic that was created again has another id. Old requests and records have none.
fn is_same_topic(one: TopicId, other: TopicId) -> bool {
    one == other || one.is_zero() || other.is_zero()
}

/// The topics in a consumer's subscription. They follow its version, and are the same in each.
fn topics_in(subscription: &Bytes) -> Vec<Str> {
    let mut rest = subscription.slice(size_of::<i16>().min(subscription.len())..);
    let decoded = decode_prefix::<ConsumerProtocolSubscription>(&mut rest, 0);
    decoded.map(|all| all.topics).unwrap_or_default()
}

fn key_of(key: &OffsetCommitKey) -> Key {
    (key.group.clone(), key.topic.clone(), key.partition)
}

fn name((group, topic, partition): &Key) -> String {
    format!("the offset of group {group} for {topic}-{partition}")
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::offset_commit_request::{
        OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    };
    use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;

    use super::*;
    use crate::oracle::model::story::{SECOND, Story, assert_breaks, of_groups};

    fn commit() -> Request {
        let request = OffsetCommitRequest {
            group_id: "g".into(),
            topics: vec![OffsetCommitRequestTopic {
                name: "t".into(),
                partitions: vec![OffsetCommitRequestPartition::default()],
                ..Default::default()
            }],
            ..Default::default()
        };
        Request::OffsetCommit {
            version: 8,
            request,
        }
    }

    fn committed() -> Story<Offsets> {
        let mut story = of_groups();
        assert_eq!(story.ask(commit()), Ok(()));
        story
    }

    #[test]
    fn an_offset_that_expires_early_is_reported() {
        assert_eq!(committed().pass(6 * SECOND, 6 * SECOND), Ok(()));
        let early = committed().pass(4 * SECOND, 6 * SECOND).unwrap_err();
        assert!(early.contains("expires only in 1000 ms"), "{early}");
    }

    #[test]
    fn a_commit_or_a_deletion_without_its_records_is_reported() {
        for request in [commit(), Request::DeleteGroup("g".into())] {
            assert_eq!(committed().ask(request.clone()), Ok(()));
            let verdict = committed().ask_and_falsify(request, |outcome| outcome.records.clear());
            assert!(verdict.is_err());
        }
    }

    #[test]
    fn a_commit_that_is_only_acknowledged_breaks_this_rule_alone() {
        let mut story = of_groups::<Offsets>();
        let mut acknowledgement = None;
        let verdict = story.ask_and_falsify(commit(), |outcome| {
            acknowledgement = Some(outcome.replies[0].1.clone());
        });
        assert_eq!(verdict, Ok(()));
        assert_breaks(commit(), acknowledgement.unwrap(), "offset-expiry");
    }

    #[test]
    fn a_fetch_of_another_offset_is_reported() {
        let fetch = Request::OffsetFetch {
            group: OffsetFetchRequestGroup {
                group_id: "g".into(),
                topics: None,
                ..Default::default()
            },
            require_stable: false,
        };
        assert_eq!(committed().ask(fetch.clone()), Ok(()));

        let verdict = committed().ask_and_falsify(fetch, |outcome| {
            if let Reply::OffsetFetch(group) = &mut outcome.replies[0].1 {
                group.topics[0].partitions[0].committed_offset = 5;
            }
        });
        assert!(verdict.unwrap_err().contains("a fetch gets"));
    }
}
