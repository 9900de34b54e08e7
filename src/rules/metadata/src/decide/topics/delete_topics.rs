//! DeleteTopics, by name or by id. It must never delete another topic that got the same name, nor
//! reveal a topic to a client that may not describe it.

use std::collections::{BTreeMap, BTreeSet};

use milena_security::acl::{Access, Operation, ResourceType};
use milena_tiering::METADATA_TOPIC;
use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;
use milena_wire::messages::delete_topics_response::{DeletableTopicResult, DeleteTopicsResponse};
use milena_wire::messages::remove_topic_record::RemoveTopicRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::decide::mirrors::note_deletion;
use crate::image::{Image, Topic};
use crate::mutation_quota::MutationQuota;
use crate::permissions::denied;

/// Kafka's messages for unknown topics.
const UNKNOWN_NAME: &str = "This server does not host this topic-partition.";
const UNKNOWN_ID: &str = "This server does not host this topic ID.";

/// Deletes each topic that can be deleted. Each has its own result.
pub(crate) fn delete_topics(
    image: &Image,
    access: &Access,
    quota: &mut MutationQuota<'_>,
    request: DeleteTopicsRequest,
) -> (Decision, DeleteTopicsResponse) {
    let mut responses = Vec::new();

    // How often the request has each name and each id.
    let mut names = BTreeMap::new();
    let mut ids = BTreeMap::new();
    for name in &request.topic_names {
        *names.entry(name.clone()).or_insert(0) += 1;
    }

    for topic in &request.topics {
        match &topic.name {
            None if topic.topic_id.is_zero() => responses.push(failure(
                None,
                TopicId::ZERO,
                ErrorCode::InvalidRequest,
                "Neither topic name nor id were specified.",
            )),
            None => *ids.entry(topic.topic_id).or_insert(0) += 1,
            Some(name) if topic.topic_id.is_zero() => *names.entry(name.clone()).or_insert(0) += 1,
            Some(name) => responses.push(failure(
                Some(name),
                topic.topic_id,
                ErrorCode::InvalidRequest,
                "You may not specify both topic name and topic id.",
            )),
        }
    }

    let access = if access.allows_cluster(Operation::Delete) {
        &Access::OPEN
    } else {
        access
    };

    let mut deletion = Deletion {
        image,
        access,
        quota,
        removed: BTreeSet::new(),
    };

    // A topic that the request has by name and by id is not deleted, so the names are decided
    // first.
    let mut by_name = Vec::new();
    for (name, times) in &names {
        by_name.push(deletion.by_name(name, *times, &mut ids));
    }
    for (id, times) in ids {
        responses.push(deletion.by_id(id, times));
    }
    responses.extend(by_name);

    let mut records = Vec::new();
    for topic_id in deletion.removed {
        records.extend(note_deletion(image, topic_id));
        let record = RemoveTopicRecord {
            topic_id,
            ..Default::default()
        };
        records.push(MetadataRecord::RemoveTopic(record));
    }

    let response = DeleteTopicsResponse {
        responses,
        throttle_time_ms: deletion.quota.throttle_time_ms(),
        ..Default::default()
    };
    (Decision::of(records), response)
}

/// The state of one request while its topics are decided.
struct Deletion<'a, 'q> {
    image: &'a Image,
    access: &'a Access,
    quota: &'a mut MutationQuota<'q>,
    removed: BTreeSet<TopicId>,
}

impl<'a> Deletion<'a, '_> {
    /// Takes the topic out of `ids` if it is there as well.
    fn by_name(
        &mut self,
        name: &Str,
        times: u32,
        ids: &mut BTreeMap<TopicId, u32>,
    ) -> DeletableTopicResult {
        if times > 1 {
            return failure(
                Some(name),
                TopicId::ZERO,
                ErrorCode::InvalidRequest,
                "Duplicate topic name.",
            );
        }

        match self.find_deletable(name) {
            Err(error) => failure(Some(name), TopicId::ZERO, error.code, &error.message),
            Ok(topic) if ids.remove(&topic.id).is_some() => {
                let message = "The provided topic name maps to an ID that was already supplied.";
                failure(Some(name), topic.id, ErrorCode::InvalidRequest, message)
            }
            Ok(topic) => self.remove(topic),
        }
    }

    /// The topic, if the client may delete it. Only a client that may describe it learns whether it
    /// exists.
    fn find_deletable(&self, name: &str) -> Result<&'a Topic, ApiError> {
        self.check(Operation::Describe, name)?;
        let Some(topic) = self.image.topic(name) else {
            return Err(ApiError::new(
                ErrorCode::UnknownTopicOrPartition,
                UNKNOWN_NAME,
            ));
        };
        self.check(Operation::Delete, name)?;
        Ok(topic)
    }

    fn by_id(&mut self, id: TopicId, times: u32) -> DeletableTopicResult {
        if times > 1 {
            return failure(None, id, ErrorCode::InvalidRequest, "Duplicate topic id.");
        }
        let Some(topic) = self.image.topic_by_id(id) else {
            return failure(None, id, ErrorCode::UnknownTopicId, UNKNOWN_ID);
        };

        let name = Str::from(&topic.name);
        match self.check(Operation::Delete, &name) {
            Ok(()) => self.remove(topic),
            Err(error) => {
                let is_visible =
                    self.access
                        .allows(Operation::Describe, ResourceType::Topic, &name);
                failure(is_visible.then_some(&name), id, error.code, &error.message)
            }
        }
    }

    fn check(&self, operation: Operation, name: &str) -> Result<(), ApiError> {
        self.access
            .check(operation, ResourceType::Topic, name)
            .map_err(denied)
    }

    fn remove(&mut self, topic: &Topic) -> DeletableTopicResult {
        let name = Str::from(&topic.name);
        let topic_id = topic.id;

        if self.image.is_protected(&name) {
            let message = "The topic is protected: set milena.deletion.protection=false first.";
            return failure(Some(&name), topic_id, ErrorCode::PolicyViolation, message);
        }
        if topic.name.as_str() == METADATA_TOPIC && has_tiered_topic(self.image) {
            let message = "Tiered topics exist, and this topic says where their records are.";
            return failure(Some(&name), topic_id, ErrorCode::PolicyViolation, message);
        }

        if let Err(error) = self.quota.take(topic.partitions.len()) {
            return failure(Some(&name), topic_id, error.code, &error.message);
        }

        self.removed.insert(topic_id);
        DeletableTopicResult {
            name: Some(name),
            topic_id,
            ..Default::default()
        }
    }
}

fn has_tiered_topic(image: &Image) -> bool {
    image.topics().any(|topic| {
        let settings = image.topic_overrides(topic.name.as_str());
        let value = settings.get("remote.storage.enable");
        value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    })
}

fn failure(
    name: Option<&Str>,
    topic_id: TopicId,
    code: ErrorCode,
    message: &str,
) -> DeletableTopicResult {
    DeletableTopicResult {
        name: name.map(Str::detached),
        topic_id,
        error_code: code.code(),
        error_message: Some(Str::copy_from(message)),
        ..Default::default()
    }
}
