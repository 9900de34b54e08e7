//! Creates the topics of a restore, and gives them their settings.

use milena_client::{Client, ConfigChange, Configured, ErrorCode, NewTopic};
use milena_config::DELETION_PROTECTION;
use milena_mirror_requests::check;
use milena_mirror_requests::topics::{as_copy, origin};
use milena_mirror_rules::MirrorReport;
use milena_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};

use super::plan::Plan;
use crate::error::{Result, unavailable};

const TOPICS_PER_REQUEST: usize = 20;

/// Whether a topic gets its deletion protection. With it, an unfinished restore cannot be discarded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Protection {
    Later,
    Now,
}

/// Fails if the cluster would refuse one of the topics.
pub(super) async fn validate(target: &Client, plan: &Plan) -> Result<()> {
    for topics in missing(plan, plan.begun.as_ref()).chunks(TOPICS_PER_REQUEST) {
        let request = CreateTopicsRequest {
            topics: topics.iter().cloned().map(to_wire).collect(),
            validate_only: true,
            ..Default::default()
        };
        for result in target.any_connection().await?.call(&request).await?.topics {
            let what = format!(
                "topic {} cannot be created (see --set and --replication-factor)",
                result.name
            );
            check(&what, result.error_code, result.error_message.as_ref())?;
        }
    }
    Ok(())
}

/// Creates the topics that `report` lacks. It succeeds only with a report that has all partitions.
pub(super) async fn create(target: &Client, plan: &Plan, report: &MirrorReport) -> Result<()> {
    let mut copies = Vec::new();
    for topic in missing(plan, Some(report)) {
        let old_id = plan.topics[topic.name.as_str()].saved.id.clone();
        copies.push(as_copy(topic, &origin(target, &plan.mirror, old_id)));
    }

    for copies in copies.chunks(TOPICS_PER_REQUEST) {
        for created in target.create_topics(copies).await? {
            // An earlier attempt may have created it. The next report tells.
            if let Err(error) = created.result
                && error.code() != Some(ErrorCode::TopicAlreadyExists)
            {
                return Err(error.into());
            }
        }
    }

    if let Some(NewTopic { name, .. }) = copies.first() {
        return unavailable(format!(
            "topic {name} does not appear, or a client has created it"
        ));
    }
    if let Some((topic, index, _)) = report
        .partitions()
        .iter()
        .find(|(_, _, reported)| reported.is_none())
    {
        return unavailable(format!("no leader of {topic}-{index} answers"));
    }
    Ok(())
}

/// Sets what differs from the plan. That includes the old cluster's defaults, where this one has
/// others: a shorter retention would delete what was just restored.
pub(super) async fn configure(target: &Client, plan: &Plan, protection: Protection) -> Result<()> {
    let names = Vec::from_iter(plan.topics.keys().cloned());
    for names in names.chunks(TOPICS_PER_REQUEST) {
        let mut described = target.topic_settings(names, &[]).await?;
        for name in names {
            let Some(settings) = described.remove(name) else {
                return unavailable(format!("a broker does not know topic {name}"));
            };

            let saved = plan.topics[name].saved.settings.clone();
            let mut wanted = saved.inherited;
            wanted.extend(saved.own);
            if protection == Protection::Later {
                wanted.remove(DELETION_PROTECTION);
            }

            let mut changes = Vec::new();
            for (key, value) in wanted {
                // An earlier attempt may have had a --set that this one lacks.
                let current = settings.iter().find(|setting| setting.name == key);
                let is_kept = current.is_some_and(|current| {
                    current.value.as_ref() == Some(&value)
                        || (current.is_own && !plan.overrides.contains_key(&key))
                });
                if !is_kept {
                    changes.push(ConfigChange::Set(key, value));
                }
            }
            if !changes.is_empty() {
                target
                    .alter(Configured::Topic(name.as_str()), &changes)
                    .await?;
            }
        }
    }
    Ok(())
}

fn missing(plan: &Plan, report: Option<&MirrorReport>) -> Vec<NewTopic> {
    let mut missing = Vec::new();
    for (name, topic) in &plan.topics {
        if report.is_some_and(|report| report.topics.contains_key(name.as_str())) {
            continue;
        }
        let saved = &topic.saved;
        let mut new = NewTopic::new(
            name.as_str(),
            saved.logs.len() as i32,
            saved.replication_factor,
        );
        new.configs.extend(saved.settings.own.clone());
        new.configs.retain(|(key, _)| key != DELETION_PROTECTION);
        missing.push(new);
    }
    missing
}

fn to_wire(topic: NewTopic) -> CreatableTopic {
    let configs = topic
        .configs
        .into_iter()
        .map(|(name, value)| CreatableTopicConfig {
            name: name.into(),
            value: Some(value.into()),
            ..Default::default()
        });
    CreatableTopic {
        name: topic.name.into(),
        num_partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: configs.collect(),
        ..Default::default()
    }
}
