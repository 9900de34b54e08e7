//! Gives the target the topics, partitions and settings of the source. It never changes a topic that
//! is not a copy of this mirror.

use std::collections::BTreeMap;

use milena_client::{
    Client, ConfigChange, ConfigSetting, Configured, ErrorCode, NewTopic, TopicInfo, TopicName,
};
use milena_mirror_rules::protocol::{ORIGIN_KEY, encode};
use milena_mirror_rules::settings::{self, Settings, TIMESTAMP_DIFFERENCE, is_same};
pub use milena_mirror_rules::settings::{FOLLOWED, SEGMENT_BYTES_MIN};
use milena_mirror_rules::{CopyError, MirrorReport, Origin, Phase, Selection, TopicReport};
use milena_runtime::BoxFuture;
use milena_wire::Str;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};

use crate::error::{Error, Result, check, incomplete};

const TOPICS_PER_REQUEST: usize = 20;
const CREATE_TIMEOUT_MS: i32 = 5_000;

/// Topics by name.
pub type Topics = BTreeMap<TopicName, TopicInfo>;

/// The topics of the source that the mirror selects, or has copies of.
pub async fn of_source(source: &Client, report: &MirrorReport) -> Result<Topics> {
    let cluster = source.list_topics().await?;
    let id = cluster.cluster_id.unwrap_or_default();
    if id != report.mirror.source.cluster_id {
        return Err(Error::Refused(CopyError::OtherCluster(id).to_string()));
    }

    let selection = Selection::of(&report.mirror.options).map_err(Error::Refused)?;
    let mut topics = Topics::new();
    for (name, topic) in cluster.topics {
        let is_selected = selection.has_topic(name.as_str()).map_err(Error::Refused)?
            && !report.retired.contains(name.as_str());
        if (is_selected && !topic.is_internal) || report.topics.contains_key(name.as_str()) {
            topics.insert(name, topic);
        }
    }
    Ok(topics)
}

/// Creates and changes the copies of `topics`. Returns a sentence for each that it could not.
pub fn follow<'a>(
    source: &'a Client,
    target: &'a Client,
    mirror: &'a str,
    report: &'a MirrorReport,
    topics: &'a Topics,
) -> BoxFuture<'a, Result<Vec<String>>> {
    Box::pin(async move {
        let options = &report.mirror.options;
        let mut names = Vec::from_iter(topics.keys().cloned());
        names.retain(|name| report.phase_of(name.as_str()) != Phase::CutOver);
        let mut keys = FOLLOWED.to_vec();
        keys.push(TIMESTAMP_DIFFERENCE);
        keys.extend(options.settings.keys().map(String::as_str));

        let mut problems = Vec::new();
        let mut there = readable_settings(source, &names, &keys, &mut problems).await?;
        let mut here = target.topic_settings(&names, &keys).await?;

        let mut missing = Vec::new();
        for (name, topic) in topics {
            let Some(of_source) = there.remove(name) else {
                continue;
            };
            let wanted = settings::wanted(&values(of_source), options);
            if !wanted.contains_key("cleanup.policy") || !wanted.contains_key("retention.ms") {
                problems.push(format!(
                    "the source does not tell how long {name} keeps records"
                ));
                continue;
            }

            match (report.topics.get(name.as_str()), here.remove(name)) {
                (Some(copy), Some(current)) if copy.origin.has_source(topic.id) => {
                    let grown = grow(target, name, copy, topic).await;
                    let configured = configure(target, name, &values(current), wanted).await;
                    if let Err(error) = grown.and(configured) {
                        problems.push(format!("topic {name} does not follow: {error}"));
                    }
                }
                // The partitions of a topic that was created again say so themselves.
                (Some(_), _) => {}
                (None, Some(_)) => problems.push(name_taken(name)),
                (None, None) => {
                    let factor = options.replication_factor.unwrap_or(-1);
                    let mut new =
                        NewTopic::new(name.as_str(), topic.partitions.len() as i32, factor);
                    new.configs.extend(wanted);
                    missing.push(as_copy(new, &origin(target, mirror, topic.id.to_string())));
                }
            }
        }

        for missing in missing.chunks(TOPICS_PER_REQUEST) {
            for created in target.create_topics(missing).await? {
                match created.result {
                    Err(error) if error.code() == Some(ErrorCode::InvalidConfig) => {
                        problems.push(format!("{error}; --set overrides a setting of the source"))
                    }
                    Err(error) => problems.push(error.to_string()),
                    Ok(_) => {}
                }
            }
        }
        Ok(problems)
    })
}

/// The settings of those `topics` that the login may read. Each other one is added to `problems`.
pub async fn readable_settings(
    source: &Client,
    topics: &[TopicName],
    keys: &[&str],
    problems: &mut Vec<String>,
) -> Result<BTreeMap<TopicName, Vec<ConfigSetting>>> {
    let mut readable = BTreeMap::new();

    // One denial fails the whole call, so the list is halved until that topic is alone.
    let mut waiting = vec![topics];
    while let Some(part) = waiting.pop() {
        let error = match source.topic_settings(part, keys).await {
            Ok(settings) => {
                readable.extend(settings);
                continue;
            }
            Err(error) => error,
        };
        if error.code() != Some(ErrorCode::TopicAuthorizationFailed) {
            return Err(error.into());
        }

        match part {
            [topic] => problems.push(format!("topic {topic} does not follow: {error}")),
            _ => waiting.extend(part.chunks(part.len().div_ceil(2))),
        }
    }
    Ok(readable)
}

/// The sentence for a selected topic whose name the target uses already.
pub fn name_taken(topic: &TopicName) -> String {
    format!(
        "topic {topic} already exists here, and a mirror overwrites nothing: delete it, or leave \
         it out with --exclude"
    )
}

/// The origin of a copy that begins now.
pub fn origin(target: &Client, mirror: &str, source_id: String) -> Origin {
    Origin {
        mirror: mirror.to_owned(),
        source_id,
        since_ms: target.runtime().clock.wall().get(),
        is_adopted: false,
        wave: None,
    }
}

/// `topic`, read-only from its first moment.
pub fn as_copy(mut topic: NewTopic, origin: &Origin) -> NewTopic {
    topic.configs.push((ORIGIN_KEY.to_owned(), encode(origin)));
    topic
}

/// The `settings` that have a value.
pub fn values(settings: Vec<ConfigSetting>) -> Settings {
    settings
        .into_iter()
        .filter_map(|setting| Some((setting.name, setting.value?)))
        .collect()
}

async fn configure(
    target: &Client,
    name: &TopicName,
    current: &Settings,
    wanted: Settings,
) -> Result<()> {
    let mut changes = Vec::new();
    for (key, value) in wanted {
        if current.get(&key).is_none_or(|own| !is_same(own, &value)) {
            changes.push(ConfigChange::Set(key, value));
        }
    }
    if !changes.is_empty() {
        target
            .alter(Configured::Topic(name.as_str()), &changes)
            .await?;
    }
    Ok(())
}

async fn grow(
    target: &Client,
    name: &TopicName,
    copy: &TopicReport,
    source: &TopicInfo,
) -> Result<()> {
    const WHAT: &str = "adding partitions";

    if copy.partitions.len() >= source.partitions.len() {
        return Ok(());
    }
    let topic = CreatePartitionsTopic {
        name: Str::from(name),
        count: source.partitions.len() as i32,
        assignments: None,
        ..Default::default()
    };
    let request = CreatePartitionsRequest {
        topics: vec![topic],
        timeout_ms: CREATE_TIMEOUT_MS,
        ..Default::default()
    };

    let response = target.any_connection().await?.call(&request).await?;
    let result = response.results.first().ok_or_else(|| incomplete(WHAT))?;
    check(WHAT, result.error_code, result.error_message.as_ref())
}
