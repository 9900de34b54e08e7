//! Why a topic, group, transaction or broker is in its state.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_access::{Caller, Need, Operation};
use milena_diagnose::{Error as DiagnoseError, OLDER_THAN, Right, Viewer};
use milena_runtime::BoxFuture;
use milena_types::TopicName;
use serde_json::{Value as Json, json};

use crate::call::Call;
use crate::error::{Error, Result};
use crate::permissions::{self, Coordinated};

pub async fn explain(call: &Call<'_>) -> Result<Json> {
    let kind = call.text("kind").unwrap_or_default();
    let name = call.name()?;
    let subject = milena_diagnose::subject(kind, name).map_err(error_of)?;

    // A cause can name any broker or client.
    let mut needs = vec![Need::cluster(Operation::Describe)];
    match kind {
        "topic" => needs.push(Need::topic(Operation::Describe, &call.topic_name()?)),
        "group" => permissions::require_visible(&call.caller, Coordinated::Group, name).await?,
        "transaction" => {
            permissions::require_visible(&call.caller, Coordinated::Transaction, name).await?
        }
        _ => {}
    }
    call.caller.require(&needs).await?;

    let user = Arc::new(User(call.caller.clone()));
    let explanation = milena_diagnose::explain_to(user, call.client(), &subject, OLDER_THAN).await;
    Ok(json!(explanation.map_err(error_of)?))
}

/// The user is logged in at only one broker, so the console explains with its own login.
pub struct User(pub Caller);

impl User {
    async fn granted(&self, right: Right, mut names: BTreeSet<String>) -> Result<BTreeSet<String>> {
        let caller = &self.0;
        if !caller.is_limited() {
            return Ok(names);
        }

        let operation = match right {
            Right::DescribeTopic => Operation::Describe,
            Right::ReadTopic => Operation::Read,
            Right::DescribeTopicConfigs => Operation::DescribeConfigs,
            Right::DescribeBrokerConfigs => {
                if !permissions::allows(caller, Need::cluster(Operation::DescribeConfigs)).await? {
                    names.clear();
                }
                return Ok(names);
            }
            Right::DescribeGroup => {
                let ids = Vec::from_iter(names);
                return permissions::visible(caller, Coordinated::Group, ids).await;
            }
            Right::DescribeTransaction => {
                let ids = Vec::from_iter(names);
                return permissions::visible(caller, Coordinated::Transaction, ids).await;
            }
        };

        let topics = names
            .iter()
            .filter_map(|name| TopicName::new(name.as_str()).ok())
            .collect();
        let topics = permissions::allowed_topics(caller, operation, topics).await?;
        Ok(topics.iter().map(TopicName::to_string).collect())
    }
}

impl Viewer for User {
    fn allowed(
        &self,
        right: Right,
        names: BTreeSet<String>,
    ) -> BoxFuture<'_, std::result::Result<BTreeSet<String>, String>> {
        Box::pin(async move {
            let granted = self.granted(right, names).await;
            granted.map_err(|error| error.message)
        })
    }
}

pub fn error_of(error: DiagnoseError) -> Error {
    match error {
        DiagnoseError::Invalid(message) => Error::invalid(message),
        DiagnoseError::NotFound(message) => Error::not_found(message),
        DiagnoseError::Client(error) => error.into(),
    }
}
