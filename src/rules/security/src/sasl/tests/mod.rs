//! Tests of SASL, and what they share: settings from text, and a login between a client and a
//! server.

mod bearer;
mod jaas;
mod passwords;

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use milena_config::SaslSettings;
use milena_types::Timestamp;

use super::*;

const NOW: Timestamp = Timestamp(1_500_000);

fn settings(mechanism: &str, values: &[(&str, &str)]) -> SaslSettings {
    let values = values
        .iter()
        .map(|(key, value)| (format!("sasl.{key}"), (*value).to_owned()))
        .collect();
    SaslSettings {
        mechanism: mechanism.to_owned(),
        values,
        ..Default::default()
    }
}

fn with_jaas(mechanism: &str, jaas: &str) -> SaslSettings {
    settings(mechanism, &[("jaas.config", jaas)])
}

fn server(settings: SaslSettings, parts: ServerParts) -> Result<SaslServer, SettingsError> {
    SaslServer::new("OUTSIDE", &[settings], parts)
}

fn ready<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(value) => value,
        Poll::Pending => panic!("nothing here waits"),
    }
}

/// The name that was logged in with the end of its credential, or the failure.
fn log_in(
    client: &SaslClient,
    server: &SaslServer,
    credentials: &dyn Credentials,
) -> Result<(crate::Identity, Option<Timestamp>), Failure> {
    let mut exchange = server
        .start(client.mechanism().name(), [1, 2, 3, 4])
        .unwrap();
    let (mut own, mut message) = ready(client.start(NOW, [5, 6, 7, 8])).unwrap();
    loop {
        ready(exchange.prepare(&message));
        match exchange.step(&message, credentials, NOW) {
            ServerStep::Challenge(challenge) => match own.step(&challenge).unwrap() {
                ClientStep::Send(next) => message = next,
                ClientStep::Done => panic!("the client ended before the server"),
            },
            ServerStep::Done {
                reply,
                identity,
                expires,
            } => {
                assert_eq!(own.step(&reply), Ok(ClientStep::Done));
                return Ok((identity, expires));
            }
            ServerStep::Failed(failure) => return Err(failure),
        }
    }
}
