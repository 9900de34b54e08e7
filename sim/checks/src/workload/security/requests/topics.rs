//! Requests about topics and configurations.

use milena_metadata::ConfigResource;
use milena_security::acl::ResourceType;
use milena_wire::Str;

use crate::observation::Form;
use crate::workload::BROKERS_CHOICE;
use crate::workload::security::probe::{Probe, Sending};

/// A key of topics that takes any mark, and has no effect without compaction.
const TOPIC_KEY: &str = "delete.retention.ms";
const TIMEOUT_MS: i32 = 1_000;

pub(super) fn metadata(probe: &Probe) -> Sending {
    use milena_wire::messages::metadata_request::*;

    if probe.asked.form == Form::AllTopics {
        let request = MetadataRequest {
            topics: None,
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        return probe.ask(request, |response, outcome| {
            for name in response
                .topics
                .iter()
                .filter_map(|topic| topic.name.as_ref())
            {
                outcome.list(ResourceType::Topic, name);
            }
        });
    }

    let request = MetadataRequest {
        topics: Some(probe.parts(|part| MetadataRequestTopic {
            name: Some(part.topic()),
            ..Default::default()
        })),
        allow_auto_topic_creation: probe.asked.form == Form::Creating,
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .topics
                .retain(|topic| topic.name == Some(own.topic()))
        },
        |response, outcome| {
            for topic in &response.topics {
                outcome.reply.has_data |= !topic.partitions.is_empty() || !topic.topic_id.is_zero();
            }
        },
    )
}

pub(super) fn describe_topic_partitions(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_topic_partitions_request::*;

    if probe.asked.form == Form::AllTopics {
        return probe.ask(
            DescribeTopicPartitionsRequest::default(),
            |response, outcome| {
                for name in response
                    .topics
                    .iter()
                    .filter_map(|topic| topic.name.as_ref())
                {
                    outcome.list(ResourceType::Topic, name);
                }
            },
        );
    }

    let request = DescribeTopicPartitionsRequest {
        topics: vec![TopicRequest {
            name: probe.topic(),
            ..Default::default()
        }],
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        for topic in &response.topics {
            outcome.reply.has_data |= !topic.partitions.is_empty() || !topic.topic_id.is_zero();
        }
    })
}

pub(super) fn create_topics(probe: &Probe) -> Sending {
    use milena_wire::messages::create_topics_request::*;

    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: probe.topic(),
            num_partitions: 1,
            replication_factor: BROKERS_CHOICE,
            configs: vec![CreatableTopicConfig {
                name: TOPIC_KEY.into(),
                value: Some(probe.mark()),
                ..Default::default()
            }],
            ..Default::default()
        }],
        timeout_ms: TIMEOUT_MS,
        ..Default::default()
    };
    probe.ask(request, |response, outcome| {
        for topic in &response.topics {
            outcome.reply.has_data |= !topic.topic_id.is_zero();
            if topic
                .configs
                .as_ref()
                .is_some_and(|configs| !configs.is_empty())
            {
                outcome.list(ResourceType::Topic, &topic.name);
            }
        }
    })
}

pub(super) fn delete_topics(probe: &Probe) -> Sending {
    use milena_wire::messages::delete_topics_request::*;

    let mut request = DeleteTopicsRequest {
        timeout_ms: TIMEOUT_MS,
        ..Default::default()
    };
    if probe.asked.form == Form::Usual {
        request.topic_names.push(probe.topic());
    } else {
        request.topics.push(DeleteTopicState {
            topic_id: probe.topic_id,
            name: None,
            ..Default::default()
        });
    }
    probe.send(request)
}

pub(super) fn create_partitions(probe: &Probe) -> Sending {
    use milena_wire::messages::create_partitions_request::*;

    probe.send(CreatePartitionsRequest {
        topics: vec![CreatePartitionsTopic {
            name: probe.topic(),
            count: 70,
            assignments: None,
            ..Default::default()
        }],
        timeout_ms: TIMEOUT_MS,
        validate_only: !probe.is_harmful,
        ..Default::default()
    })
}

/// The type and the name of the resource whose configuration is meant, and one of its keys.
fn configured(probe: &Probe) -> (i8, Str, Str) {
    match probe.asked.form {
        Form::AboutGroup => (
            ConfigResource::GROUP,
            probe.group(),
            "consumer.session.timeout.ms".into(),
        ),
        Form::AboutCluster => (
            ConfigResource::CLIENT_METRICS,
            "users".into(),
            "metrics".into(),
        ),
        _ => (ConfigResource::TOPIC, probe.topic(), TOPIC_KEY.into()),
    }
}

/// Whether a result is about the resource of `probe`.
fn is_configured(probe: &Probe, resource_type: i8, name: &Str) -> bool {
    let (own_type, own_name, _) = configured(probe);
    resource_type == own_type && *name == own_name
}

pub(super) fn describe_configs(probe: &Probe) -> Sending {
    use milena_wire::messages::describe_configs_request::*;

    let request = DescribeConfigsRequest {
        resources: probe.parts(|part| {
            let (resource_type, resource_name, key) = configured(part);
            DescribeConfigsResource {
                resource_type,
                resource_name,
                configuration_keys: Some(vec![key]),
                ..Default::default()
            }
        }),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .results
                .retain(|result| is_configured(own, result.resource_type, &result.resource_name))
        },
        |response, outcome| {
            outcome.reply.has_data = response
                .results
                .iter()
                .any(|found| !found.configs.is_empty());
        },
    )
}

pub(super) fn alter_configs(probe: &Probe) -> Sending {
    use milena_wire::messages::alter_configs_request::*;

    let request = AlterConfigsRequest {
        resources: probe.parts(|part| {
            let (resource_type, resource_name, name) = configured(part);
            AlterConfigsResource {
                resource_type,
                resource_name,
                configs: vec![AlterableConfig {
                    name,
                    value: Some(part.mark()),
                    ..Default::default()
                }],
                ..Default::default()
            }
        }),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .responses
                .retain(|result| is_configured(own, result.resource_type, &result.resource_name))
        },
        |_, _| {},
    )
}

pub(super) fn incremental_alter_configs(probe: &Probe) -> Sending {
    use milena_wire::messages::incremental_alter_configs_request::*;

    let request = IncrementalAlterConfigsRequest {
        resources: probe.parts(|part| {
            let (resource_type, resource_name, name) = configured(part);
            AlterConfigsResource {
                resource_type,
                resource_name,
                configs: vec![AlterableConfig {
                    name,
                    value: Some(part.mark()),
                    ..Default::default()
                }],
                ..Default::default()
            }
        }),
        ..Default::default()
    };
    probe.ask_in_parts(
        request,
        |response, own| {
            response
                .responses
                .retain(|result| is_configured(own, result.resource_type, &result.resource_name))
        },
        |_, _| {},
    )
}

pub(super) fn list_config_resources(probe: &Probe) -> Sending {
    use milena_wire::messages::list_config_resources_request::*;

    probe.ask(
        ListConfigResourcesRequest::default(),
        |response, outcome| {
            outcome.reply.has_data = !response.config_resources.is_empty();
        },
    )
}
