//! Finds out whether the command that has set a throttle still runs.
//!
//! Commands run on any machine, and can be killed. They share only the cluster. So the command that
//! wants to know sets a key for all brokers, and the owner of the throttle answers by removing it.
//! Unlike a lease, this compares no clocks, and writes nothing while nobody asks.

use std::convert::Infallible;
use std::time::Duration;

use milena_client::{Client, ClientError, ConfigChange, Configured};
use milena_runtime::select;
use milena_types::ErrorCode;

use crate::error::Error;

const QUESTION: &str = "milena.throttle.question";
/// How often the owner looks for the question.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// An owner that has not answered after this time counts as gone.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// Runs `work`, and meanwhile tells other commands that its throttle is in use.
pub async fn while_in_use<T>(client: &Client, work: impl Future<Output = T>) -> T {
    select! {
        done = work => done,
        never = keep_answering(client) => match never {},
    }
}

/// Whether a command is within [`while_in_use`].
pub(super) async fn answers(client: &Client) -> Result<bool, Error> {
    match ask(client).await {
        // Under rates that an administrator has set, a balance needs no permission to set any.
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Ok(false),
        answer => answer.map_err(Error::from),
    }
}

async fn ask(client: &Client) -> Result<bool, ClientError> {
    let question = ConfigChange::Set(QUESTION.to_owned(), "true".to_owned());
    client.alter(Configured::Brokers, &[question]).await?;

    // An earlier look could reach a broker that has not heard of the question yet.
    client.runtime().sleep(ANSWER_MAX).await;
    Ok(!remove_question(client).await?)
}

async fn keep_answering(client: &Client) -> Infallible {
    loop {
        client.runtime().sleep(LOOK_INTERVAL).await;

        // If the cluster stays out of reach, the work fails too, and reports that.
        _ = remove_question(client).await;
    }
}

/// Returns whether there was a question.
async fn remove_question(client: &Client) -> Result<bool, ClientError> {
    let settings = client.settings(Configured::Brokers).await?;
    let is_asked = settings.iter().any(|setting| setting.name == QUESTION);
    if is_asked {
        let removal = ConfigChange::Unset(QUESTION.to_owned());
        client.alter(Configured::Brokers, &[removal]).await?;
    }
    Ok(is_asked)
}
