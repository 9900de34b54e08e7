//! `kafka-topics`.

mod describe;
mod options;

use std::collections::BTreeMap;
use std::time::Duration;

use milena_admin::reply::only;
use milena_client::{NewTopic, TopicInfo};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_types::{ErrorCode, TopicName, Uuid};
use milena_wire::Str;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
use milena_wire::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};

pub use self::options::Topics;
use super::failure::{Outcome, check};
use super::java::{TopicPattern, join};
use super::session::{CHANGE_MS, PATIENCE, Session};
use crate::command::contact;

/// How long a new topic waits for enough brokers. Compose starts them together with the container
/// that creates topics, and the first of them answers before the last has registered.
const REGISTRATION: Duration = Duration::from_secs(3);

pub async fn run(runtime: &Runtime, options: Topics) -> Outcome {
    options.brokers.servers()?;
    if options.create && options.replica_assignment.is_some() && options.partitions.is_some() {
        return Err("--replica-assignment cannot be used with --partitions".into());
    }
    if options.if_exists && options.topic.is_none() && options.topic_id.is_none() {
        return Err("--if-exists needs --topic or --topic-id".into());
    }

    act(runtime, &options).await.inspect_err(|failure| {
        let message = output::printable(&failure.message);
        output::line(format_args!(
            "Error while executing topic command : {message}"
        ));
    })
}

async fn act(runtime: &Runtime, options: &Topics) -> Outcome {
    let session = options.brokers.connect(runtime, PATIENCE).await?;
    if options.create {
        return create(&session, options).await;
    }

    let topics = select(&session, options).await?;
    let names = Vec::from_iter(topics.keys().cloned());
    if options.list {
        output::line(join(names, "\n"));
        return Ok(());
    }
    if names.is_empty() {
        return Ok(());
    }
    if options.describe {
        return describe::run(&session, options, &names).await;
    }

    if options.alter {
        grow(&session, options, &topics).await?;
    } else {
        assert!(
            options.delete && options.topic.is_some(),
            "the parser demands both"
        );
        for deleted in session.client.delete_topics(&names).await? {
            deleted.result?;
        }
    }
    session.settle().await;
    Ok(())
}

async fn select(session: &Session, options: &Topics) -> Outcome<BTreeMap<TopicName, TopicInfo>> {
    let pattern = TopicPattern::new(options.topic.as_deref())?;
    let id = options.topic_id.filter(|id| *id != Uuid::ZERO);

    let mut selected = BTreeMap::new();
    for (name, info) in session.client.list_topics().await?.topics {
        let matches = match id {
            Some(id) => info.id == id,
            None => pattern.matches(name.as_str())?,
        };
        if matches && !(info.is_internal && options.exclude_internal) {
            selected.insert(name, info);
        }
    }

    if !selected.is_empty() || options.list || options.if_exists {
        return Ok(selected);
    }
    match (id, options.topic.as_deref()) {
        (Some(id), _) => Err(format!("TopicId '{id}' does not exist as expected").into()),
        (None, None | Some("")) => Ok(selected),
        (None, Some(name)) => Err(format!("Topic '{name}' does not exist as expected").into()),
    }
}

async fn create(session: &Session, options: &Topics) -> Outcome {
    let topic = new_topic(options)?;
    let assignment = assignment(options)?;

    let runtime = session.client.runtime();
    let deadline = runtime.clock.now().after(REGISTRATION);
    while let Err(failure) = create_once(session, &topic, assignment.as_deref()).await {
        match failure.code {
            Some(ErrorCode::TopicAlreadyExists) if options.if_not_exists => return Ok(()),
            Some(ErrorCode::InvalidReplicationFactor) if runtime.clock.now() < deadline => {
                runtime.sleep(contact::PAUSE).await;
            }
            _ => return Err(failure),
        }
    }

    output::line(format_args!("Created topic {}.", topic.name));
    session.settle().await;
    Ok(())
}

fn new_topic(options: &Topics) -> Outcome<NewTopic> {
    let mut configs = BTreeMap::new();
    for setting in &options.config {
        let pair = setting.split_once('=');
        let (key, value) = pair.ok_or_else(|| format!("--config {setting}: expected KEY=VALUE"))?;
        configs.insert(key.trim().to_owned(), value.trim().to_owned());
    }

    let name = options.topic.clone().expect("--create requires it");
    if name.contains(['.', '_']) {
        output::line(
            "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore \
             ('_') could collide. To avoid issues it is best to use either, but not both.",
        );
    }

    if options.replication_factor.is_some_and(|count| count < 1) {
        return Err("The replication factor must be between 1 and 32767 inclusive".into());
    }
    if options.partitions.is_some_and(|count| count < 1) {
        return Err("The partitions must be greater than 0".into());
    }
    Ok(NewTopic {
        name,
        partitions: options.partitions.unwrap_or(-1),
        replication_factor: options.replication_factor.unwrap_or(-1),
        configs: configs.into_iter().collect(),
    })
}

/// The brokers of each partition, from the first partition on.
fn assignment(options: &Topics) -> Outcome<Option<Vec<Vec<i32>>>> {
    let Some(text) = &options.replica_assignment else {
        return Ok(None);
    };

    let mut partitions = Vec::new();
    for brokers in text.split(',') {
        let ids: Result<_, _> = brokers
            .split(':')
            .map(|id| id.trim().parse::<i32>())
            .collect();
        partitions.push(ids.map_err(|_| format!("`{brokers}` is not a list of broker ids"))?);
    }
    Ok(Some(partitions))
}

async fn create_once(
    session: &Session,
    topic: &NewTopic,
    assignment: Option<&[Vec<i32>]>,
) -> Outcome {
    const WHAT: &str = "creating a topic";

    let Some(assignment) = assignment else {
        let created = session
            .client
            .create_topics(std::slice::from_ref(topic))
            .await?;
        only(WHAT, &created)?.result.clone()?;
        return Ok(());
    };

    // The client library leaves the choice of brokers to the controller.
    let assignments =
        assignment
            .iter()
            .zip(0..)
            .map(|(brokers, index)| CreatableReplicaAssignment {
                partition_index: index,
                broker_ids: brokers.clone(),
                ..Default::default()
            });
    let configs = topic
        .configs
        .iter()
        .map(|(key, value)| CreatableTopicConfig {
            name: Str::copy_from(key),
            value: Some(Str::copy_from(value)),
            ..Default::default()
        });
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: Str::copy_from(&topic.name),
            num_partitions: -1,
            replication_factor: -1,
            assignments: assignments.collect(),
            configs: configs.collect(),
            ..Default::default()
        }],
        timeout_ms: CHANGE_MS,
        ..Default::default()
    };

    let response = session.ask(&request).await?;
    let result = only(WHAT, &response.topics)?;
    check(result.error_code, result.error_message.as_ref())
}

async fn grow(
    session: &Session,
    options: &Topics,
    topics: &BTreeMap<TopicName, TopicInfo>,
) -> Outcome {
    let assignment = assignment(options)?;
    let to_wire = |brokers: &Vec<i32>| CreatePartitionsAssignment {
        broker_ids: brokers.clone(),
        ..Default::default()
    };

    let mut request = CreatePartitionsRequest {
        timeout_ms: CHANGE_MS,
        ..Default::default()
    };
    for (name, info) in topics {
        let added = assignment
            .as_ref()
            .map(|all| all.iter().skip(info.partitions.len()));
        request.topics.push(CreatePartitionsTopic {
            name: Str::from(name),
            count: options.partitions.expect("--alter requires it"),
            assignments: added.map(|added| added.map(to_wire).collect()),
            ..Default::default()
        });
    }

    for result in session.ask(&request).await?.results {
        check(result.error_code, result.error_message.as_ref())?;
    }
    Ok(())
}
