//! The first contact with a cluster. The client repeats a call until its time is up, which suits a
//! service. A person who has mistyped an address should hear of it at once.

use std::fmt;
use std::pin::pin;
use std::time::Duration;

use milena_client::{Client, ClientError, RpcError};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_wire::messages::metadata_request::MetadataRequest;

/// How long a command tries again before it believes that something is not there. A broker that
/// the previous line of a script has started, or a topic that it has created, needs a moment.
pub const GRACE: Duration = Duration::from_secs(1);
/// The time between those attempts.
pub const PAUSE: Duration = Duration::from_millis(100);
/// After this time, a command says what it is waiting for.
pub const SILENCE_MAX: Duration = Duration::from_secs(3);

/// Why a command has no client.
#[derive(Debug)]
pub enum ContactError {
    /// A broker has refused the login or the certificate.
    LoginRefused(Problem),
    /// The settings are wrong, or no broker answers.
    Other(Problem),
}

impl fmt::Display for ContactError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (ContactError::LoginRefused(problem) | ContactError::Other(problem)) = self;
        f.write_str(problem)
    }
}

impl From<Problem> for ContactError {
    fn from(problem: Problem) -> ContactError {
        ContactError::Other(problem)
    }
}

impl From<ContactError> for Problem {
    fn from(error: ContactError) -> Problem {
        error.to_string()
    }
}

/// Like [`reach`], with advice that names the options of `milena`.
pub async fn establish(client: &Client, patience: Duration) -> Result<(), ContactError> {
    reach(client, patience).await.map_err(|error| {
        let advice = match &error {
            ClientError::Rpc(RpcError::Authentication { .. }) => {
                let advice = "check the settings of --profile or --command-config";
                return ContactError::LoginRefused(format!("{error}; {advice}"));
            }
            ClientError::Rpc(RpcError::Disconnected { .. }) => {
                "if the listener needs a login or TLS, give --profile or --command-config"
            }
            _ => "check the address of -b or of the profile, or start a broker with milena serve",
        };
        ContactError::Other(format!("{error}; {advice}"))
    })
}

/// Fails if no broker answers within `patience`, or if one refuses the login.
pub async fn reach(client: &Client, patience: Duration) -> Result<(), ClientError> {
    let runtime = client.runtime();
    let deadline = runtime.clock.now().after(patience);

    while let Err(error) = greet(client).await {
        match &error {
            ClientError::Rpc(RpcError::Authentication { .. }) => return Err(error),
            ClientError::NoBroker { .. }
            | ClientError::Rpc(RpcError::TimedOut { .. } | RpcError::Disconnected { .. }) => {}
            // Somebody has answered, such as a controller, which does not serve this request.
            _ => break,
        }

        if runtime.clock.now() >= deadline {
            return Err(error);
        }
        runtime.sleep(PAUSE).await;
    }
    Ok(())
}

/// A listener with SASL accepts a connection without a login, and closes it at the first request.
async fn greet(client: &Client) -> Result<(), ClientError> {
    let request = MetadataRequest {
        topics: Some(Vec::new()),
        allow_auto_topic_creation: false,
        ..Default::default()
    };
    client.any_connection().await?.call(&request).await?;
    Ok(())
}

/// Waits for `work`, and says that it waits for `what` if that takes long.
pub async fn wait_for<T>(runtime: &Runtime, what: &str, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    if let Ok(result) = runtime.timeout(SILENCE_MAX, &mut work).await {
        return result;
    }

    output::problem(format_args!("still waiting for {what}"));
    work.await
}
