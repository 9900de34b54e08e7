//! Asks a cluster, and remembers what it could not find out.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::{Client, ClientError, RpcClient, RpcError};
use milena_history::{Answer, Event, EventKind, Question, Sample, Subject};
use milena_runtime::{BoxFuture, Shared};
use milena_types::{ErrorCode, NodeId, Timestamp, TopicPartition};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::finding::Finding;
use crate::rules::node::{ClockReading, NodeFacts};
use crate::viewer::{Right, Viewer};

/// How long a question may take.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(6);

const NOT_MILENA: &str = "history, clocks, limits, file systems and certificates: only Milena's \
                          nodes report them";

/// One look at a cluster.
pub(crate) struct Observer {
    /// Has its own connections, so that slow answers do not delay the caller's other requests.
    pub(crate) client: Client,
    /// For requests that brokers forward. Without a controller they block their connection.
    pub(crate) controller: Client,
    /// Whether such a request has timed out. Further ones would only cost time.
    lacks_controller: Shared<bool>,
    unknown: Shared<BTreeSet<String>>,
    /// `None` if `client` has the login of the user.
    viewer: Option<Arc<dyn Viewer>>,
}

impl Observer {
    pub(crate) fn new(client: &Client) -> Observer {
        Observer {
            client: client.with_own_connections(),
            controller: client.with_own_connections(),
            lacks_controller: client.runtime().shared(false),
            unknown: client.runtime().shared(BTreeSet::new()),
            viewer: None,
        }
    }

    pub(crate) fn for_viewer(client: &Client, viewer: Arc<dyn Viewer>) -> Observer {
        Observer {
            viewer: Some(viewer),
            ..Observer::new(client)
        }
    }

    /// Those of `names` on which the viewer has `right`; none if that is not known.
    pub(crate) async fn allowed(&self, right: Right, names: BTreeSet<String>) -> BTreeSet<String> {
        let Some(viewer) = &self.viewer else {
            return names;
        };

        viewer.allowed(right, names).await.unwrap_or_else(|reason| {
            self.note_unknown(format!("the permissions of the user: {reason}"));
            BTreeSet::new()
        })
    }

    /// Whether the viewer has `right` on all of `names`. If not, `what` is noted as unknown.
    pub(crate) async fn may_see(&self, what: &str, right: Right, names: BTreeSet<String>) -> bool {
        let is_allowed = self.allowed(right, names.clone()).await == names;
        if !is_allowed {
            self.note_unknown(format!("{what}: the user lacks a permission"));
        }
        is_allowed
    }

    /// The topics that the viewer may not describe; `None` if they are not known.
    pub(crate) async fn hidden_topics(&self) -> Option<BTreeSet<String>> {
        if self.viewer.is_none() {
            return Some(BTreeSet::new());
        }

        let listing = Box::pin(self.client.list_topics());
        let cluster = self.attempt("the topics", listing).await?;
        let all = BTreeSet::from_iter(cluster.topics.keys().map(ToString::to_string));
        let visible = self.allowed(Right::DescribeTopic, all.clone()).await;
        Some(&all - &visible)
    }

    /// For `findings` about `what` whose causes can name any topic: only a viewer who may describe
    /// all topics gets the causes.
    pub(crate) async fn withhold_causes(&self, what: &str, findings: &mut [Finding]) {
        if findings.iter().all(|finding| finding.cause.is_none()) {
            return;
        }

        let hidden = self.hidden_topics().await;
        if hidden.is_none_or(|topics| !topics.is_empty()) {
            self.note_unknown(format!(
                "why {what} fail: that needs Describe on all topics"
            ));
            for finding in findings {
                finding.cause = None;
            }
        }
    }

    /// Removes the partitions whose topics the viewer may not describe.
    pub(crate) async fn keep_visible(&self, partitions: &mut BTreeSet<TopicPartition>) {
        let topics = self
            .allowed(Right::DescribeTopic, topics_of(&*partitions))
            .await;
        partitions.retain(|partition| topics.contains(partition.topic.as_str()));
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.client.runtime().clock.wall()
    }

    /// What could not be found out, and why.
    pub(crate) fn unknown(&self) -> Vec<String> {
        self.unknown
            .with_now(|unknown| unknown.iter().cloned().collect())
    }

    pub(crate) fn note_unknown(&self, sentence: String) {
        self.unknown.with_now(|unknown| unknown.insert(sentence));
    }

    /// The result of `call`, which must only read: it is dropped if it takes too long.
    pub(crate) async fn in_time<T>(
        &self,
        call: BoxFuture<'_, Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        let answer = self.client.runtime().timeout(ANSWER_TIMEOUT, call).await;
        answer.unwrap_or_else(|_| {
            let what = format!("no answer within {ANSWER_TIMEOUT:?}");
            Err(RpcError::TimedOut { what }.into())
        })
    }

    /// Like [`Observer::in_time`]. After an error, `what` is noted as unknown.
    pub(crate) async fn attempt<T>(
        &self,
        what: &str,
        call: BoxFuture<'_, Result<T, ClientError>>,
    ) -> Option<T> {
        let answer = self.in_time(call).await;
        answer
            .inspect_err(|error| self.note_unknown(format!("{what}: {error}")))
            .ok()
    }

    /// Like [`Observer::attempt`], for a call that the active controller must answer.
    pub(crate) async fn attempt_at_controller<T>(
        &self,
        what: &str,
        call: BoxFuture<'_, Result<T, ClientError>>,
    ) -> Option<T> {
        if !self.lacks_controller() {
            match self.in_time(call).await {
                Ok(answer) => return Some(answer),
                // A broker may wait for a controller longer than we wait for the broker.
                Err(error) if is_timeout(&error) => {
                    self.lacks_controller.with(|lacks| *lacks = true).await;
                }
                Err(error) => {
                    self.note_unknown(format!("{what}: {error}"));
                    return None;
                }
            }
        }

        self.note_unknown(format!("{what}: no active controller answers"));
        None
    }

    /// Whether a question to the active controller has timed out.
    pub(crate) fn lacks_controller(&self) -> bool {
        self.lacks_controller.with_now(|lacks| *lacks)
    }

    /// The answer of `broker`.
    pub(crate) async fn ask<T: Serialize + DeserializeOwned + Send>(
        &self,
        broker: NodeId,
        question: Question,
    ) -> Option<Answer<T>> {
        let what = match question {
            Question::Metrics => {
                format!("limits, file systems and certificates of broker {broker}")
            }
            _ => format!("the history and the clock of broker {broker}"),
        };

        // A sick broker closes the connection if another part of this look asks it for metadata.
        let once = || async { send(self.client.connection(broker).await?, &question).await };
        let call = async {
            match once().await {
                Err(ClientError::Rpc(_)) => once().await,
                answer => answer,
            }
        };
        let answer = self.attempt(&what, Box::pin(call)).await?;
        self.note_if_foreign(answer)
    }

    /// What `broker` has recorded about `subject`.
    pub(crate) async fn broker_history(&self, broker: NodeId, subject: Subject) -> Vec<Event> {
        // Finding a coordinator does not tell the client the addresses of the brokers.
        if !self.client.cluster().await.brokers.contains_key(&broker) {
            self.attempt("the brokers", Box::pin(self.client.describe_cluster()))
                .await;
        }

        let answer = self.ask(broker, Question::BrokerHistory(subject)).await;
        answer.map(|answer| answer.items).unwrap_or_default()
    }

    /// What `coordinator` has recorded about `subject`, with the other brokers' events of one `kind`.
    pub(crate) async fn history_of_all_brokers(
        &self,
        coordinator: NodeId,
        subject: Subject,
        kind: EventKind,
    ) -> Vec<Event> {
        let mut history = self.broker_history(coordinator, subject.clone()).await;

        let cluster = self.client.cluster().await;
        let others = cluster.brokers.keys().filter(|id| **id != coordinator);
        let questions = others.map(|&broker| self.broker_history(broker, subject.clone()));
        let elsewhere = join_all(Vec::from_iter(questions)).await.concat();

        history.extend(elsewhere.into_iter().filter(|event| event.kind == kind));
        history.sort_by_key(|event| event.time);
        history
    }

    /// What the active controller has recorded about `subject`.
    pub(crate) async fn controller_history(&self, subject: Subject) -> Vec<Event> {
        let question = Question::ControllerHistory(subject);
        let call = async { send(self.controller.any_connection().await?, &question).await };
        let answer = self
            .attempt_at_controller("the controller's history", Box::pin(call))
            .await;

        let answer = answer.and_then(|answer| self.note_if_foreign(answer));
        answer.map(|answer| answer.items).unwrap_or_default()
    }

    /// What a voter that is no broker says about itself.
    pub(crate) async fn controller_facts(&self, id: NodeId) -> Option<NodeFacts> {
        // A voter that is down holds up the connection.
        let client = self.client.with_own_connections();
        let question = Question::ControllerMetrics(id);
        let call = async { send::<Sample>(client.any_connection().await?, &question).await };

        let asked = self.now();
        let what = format!("the disk, the clock and the certificates of controller {id}");
        let answer = self.note_if_foreign(self.attempt(&what, Box::pin(call)).await?)?;
        let reading = ClockReading {
            asked,
            theirs: answer.time,
            answered: self.now(),
        };
        Some(NodeFacts {
            clock: Some(reading),
            samples: answer.items,
        })
    }

    fn note_if_foreign<T>(&self, answer: Option<T>) -> Option<T> {
        if answer.is_none() {
            self.note_unknown(NOT_MILENA.to_owned());
        }
        answer
    }
}

pub(crate) fn topics_of<'a>(
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
) -> BTreeSet<String> {
    partitions
        .into_iter()
        .map(|partition| partition.topic.to_string())
        .collect()
}

fn is_timeout(error: &ClientError) -> bool {
    matches!(error, ClientError::Rpc(RpcError::TimedOut { .. }))
        || error.code() == Some(ErrorCode::RequestTimedOut)
}

/// `None` if the broker is not Milena.
async fn send<T: Serialize + DeserializeOwned>(
    connection: RpcClient,
    question: &Question,
) -> Result<Option<Answer<T>>, ClientError> {
    let response = connection.call(&question.to_request()).await?;
    let incomplete = || ClientError::Incomplete("DescribeConfigs".to_owned());
    let result = response.results.first().ok_or_else(incomplete)?;

    match ErrorCode::from_wire(result.error_code) {
        Some(ErrorCode::None) => Answer::from_result(result).map_err(|_| incomplete()),
        code => Err(ClientError::Api {
            what: "asking the node".to_owned(),
            code: code.unwrap_or(ErrorCode::UnknownServerError),
            message: result.error_message.as_ref().map(ToString::to_string),
        }),
    }
}
