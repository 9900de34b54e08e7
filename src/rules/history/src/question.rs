//! How a client asks a node, and how the node answers.
//!
//! A question is a DescribeConfigs request for one key of the resource "all brokers". No setting has
//! such a key, so any other Kafka answers with an empty list. Milena answers with an entry for the
//! node and one for each item, all in JSON: a single value could not hold them all.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;

use milena_machine::Subject;
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::{ErrorCode, NodeId, Timestamp};
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Kafka's resource type for brokers.
const RESOURCE_BROKER: i8 = 4;

const CONTROLLER_METRICS: &str = "milena.controller.metrics";
const BROKER_HISTORY: &str = "milena.broker.history";
const CONTROLLER_HISTORY: &str = "milena.controller.history";
const METRICS: &str = "milena.metrics";
const CONDITIONS: &str = "milena.broker.conditions";
const HEALING: &str = "milena.controller.healing";

/// The names of the entries of an answer.
const NODE: &str = "milena.node";
const ITEM: &str = "milena.item";

/// What a client can ask a broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Question {
    /// The [events](crate::Event) that the broker has recorded.
    BrokerHistory(Subject),
    /// Those that the active controller has recorded. The broker forwards this question.
    ControllerHistory(Subject),
    /// [`Question::Metrics`] for a voter that is no broker. The broker forwards this question.
    ControllerMetrics(NodeId),
    /// [Samples](Sample) of the node's metrics of limits, disks and certificates.
    Metrics,
    /// What healing plans and does. The broker forwards this question too.
    Healing,
    /// Which brokers are sidelined or cordoned, as the controller has told this one.
    Conditions,
}

/// A series of a metric.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Sample {
    /// The name of the metric.
    pub name: String,
    /// The labels of the series.
    pub labels: BTreeMap<String, String>,
    /// Its value.
    pub value: f64,
}

/// Collects the samples that a node offers to clients. The error is one sentence.
pub type NodeMetrics = Arc<dyn Fn() -> Collecting + Send + Sync>;

type Collecting = Pin<Box<dyn Future<Output = Result<Vec<Sample>, String>> + Send>>;

/// The answer of a node.
#[derive(Clone, PartialEq, Debug)]
pub struct Answer<T> {
    /// The node that answers.
    pub node: NodeId,
    /// The time on its clock.
    pub time: Timestamp,
    /// Events or samples.
    pub items: Vec<T>,
}

#[derive(Serialize, Deserialize)]
struct Header {
    node: i32,
    time: i64,
}

impl Question {
    /// The request that asks this.
    pub fn to_request(&self) -> DescribeConfigsRequest {
        let about =
            |source, subject: &Subject| format!("{source}:{}:{}", subject.kind(), subject.name());
        let key = match self {
            Question::BrokerHistory(subject) => about(BROKER_HISTORY, subject),
            Question::ControllerHistory(subject) => about(CONTROLLER_HISTORY, subject),
            Question::ControllerMetrics(id) => format!("{CONTROLLER_METRICS}:{id}"),
            Question::Metrics => METRICS.to_owned(),
            Question::Conditions => CONDITIONS.to_owned(),
            Question::Healing => HEALING.to_owned(),
        };

        let resource = DescribeConfigsResource {
            resource_type: RESOURCE_BROKER,
            configuration_keys: Some(vec![Str::from(key)]),
            ..Default::default()
        };
        DescribeConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        }
    }

    /// The question in `request`; `None` if it asks for settings.
    pub fn from_request(request: &DescribeConfigsRequest) -> Option<Question> {
        let [resource] = request.resources.as_slice() else {
            return None;
        };
        let [key] = resource.configuration_keys.as_deref()? else {
            return None;
        };
        if resource.resource_type != RESOURCE_BROKER || !resource.resource_name.is_empty() {
            return None;
        }
        match key.as_str() {
            METRICS => return Some(Question::Metrics),
            CONDITIONS => return Some(Question::Conditions),
            HEALING => return Some(Question::Healing),
            _ => {}
        }

        let (source, subject) = key.as_str().split_once(':')?;
        if source == CONTROLLER_METRICS {
            return Some(Question::ControllerMetrics(NodeId(subject.parse().ok()?)));
        }

        let (kind, name) = subject.split_once(':')?;
        let subject = Subject::parse(kind, name)?;
        match source {
            BROKER_HISTORY => Some(Question::BrokerHistory(subject)),
            CONTROLLER_HISTORY => Some(Question::ControllerHistory(subject)),
            _ => None,
        }
    }

    /// Checks for Describe on the subject. Brokers, metrics and healing need it on the cluster.
    pub fn check(&self, access: &Access) -> Result<(), ErrorCode> {
        let (Question::BrokerHistory(subject) | Question::ControllerHistory(subject)) = self else {
            return access.check_cluster(Operation::Describe);
        };

        let (resource_type, name) = match subject {
            Subject::Topic(name) => (ResourceType::Topic, name),
            Subject::Group(id) => (ResourceType::Group, id),
            Subject::Transaction(id) => (ResourceType::TransactionalId, id),
            Subject::Broker(_) => return access.check_cluster(Operation::Describe),
        };
        access.check(Operation::Describe, resource_type, name)
    }

    /// The response that refuses a question.
    pub fn refusal(code: ErrorCode, message: Option<String>) -> DescribeConfigsResponse {
        response(code, message, Vec::new())
    }
}

impl<T: Serialize + DeserializeOwned> Answer<T> {
    /// The response that carries this answer.
    pub fn to_response(&self) -> DescribeConfigsResponse {
        let header = Header {
            node: self.node.get(),
            time: self.time.get(),
        };

        let mut entries = vec![entry(NODE, &header)];
        entries.extend(self.items.iter().map(|item| entry(ITEM, item)));
        response(ErrorCode::None, None, entries)
    }

    /// The answer in a result without an error; `None` if it comes from another Kafka.
    pub fn from_result(result: &DescribeConfigsResult) -> Result<Option<Self>, serde_json::Error> {
        let values = |name: &'static str| {
            let entries = result.configs.iter();
            let named = entries.filter(move |entry| entry.name.as_str() == name);
            named.map(|entry| entry.value.as_deref().unwrap_or_default())
        };

        let Some(header) = values(NODE).next() else {
            return Ok(None);
        };
        let header: Header = serde_json::from_str(header)?;
        let items: Result<Vec<T>, _> = values(ITEM).map(serde_json::from_str).collect();

        Ok(Some(Answer {
            node: NodeId(header.node),
            time: Timestamp(header.time),
            items: items?,
        }))
    }
}

fn entry(name: &'static str, value: &impl Serialize) -> DescribeConfigsResourceResult {
    let json = serde_json::to_string(value).expect("all keys are strings");
    DescribeConfigsResourceResult {
        name: Str::from(name),
        value: Some(Str::from(json)),
        read_only: true,
        documentation: None,
        ..Default::default()
    }
}

fn response(
    code: ErrorCode,
    message: Option<String>,
    configs: Vec<DescribeConfigsResourceResult>,
) -> DescribeConfigsResponse {
    let result = DescribeConfigsResult {
        error_code: code.code(),
        error_message: message.map(Str::from),
        resource_type: RESOURCE_BROKER,
        configs,
        ..Default::default()
    };
    DescribeConfigsResponse {
        results: vec![result],
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_survives_the_request() {
        for question in [
            Question::Metrics,
            Question::Healing,
            Question::Conditions,
            Question::BrokerHistory(Subject::Group("a:b:\n".to_owned())),
            Question::BrokerHistory(Subject::Transaction(String::new())),
            Question::ControllerHistory(Subject::Broker(NodeId(7))),
            Question::ControllerMetrics(NodeId(7)),
        ] {
            let request = question.to_request();
            assert_eq!(Question::from_request(&request), Some(question));
        }
    }

    #[test]
    fn other_keys_ask_for_settings() {
        for key in [
            "num.partitions",
            "milena.broker.history",
            "milena.broker.history:user:ann",
            "milena.broker.history:broker:one",
        ] {
            let mut request = Question::Metrics.to_request();
            request.resources[0].configuration_keys = Some(vec![Str::from(key)]);
            assert_eq!(Question::from_request(&request), None, "{key}");
        }
    }

    #[test]
    fn an_empty_list_of_settings_is_no_answer_but_an_empty_history_is() {
        let of_kafka = DescribeConfigsResult::default();
        assert_eq!(Answer::<Sample>::from_result(&of_kafka).unwrap(), None);

        let answer = Answer::<Sample> {
            node: NodeId(1),
            time: Timestamp(5),
            items: Vec::new(),
        };
        let response = answer.to_response();
        let read = Answer::from_result(&response.results[0]).unwrap();
        assert_eq!(read, Some(answer));
    }
}
