//! Sends commands to the mirrors of a cluster, and collects the reports of its brokers.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::{Client, ErrorCode, NodeId, RpcError};
use milena_mirror_rules::protocol::{Command, FEATURE, Update};
use milena_mirror_rules::{BrokerReport, MirrorReport, Phase};
use milena_runtime::BoxFuture;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;

use crate::error::{Error, Result, check, incomplete};

/// How long a command is repeated, and how long brokers may take to show its result.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
const REPORT_TIMEOUT: Duration = Duration::from_secs(4);
const RETRY_DELAY: Duration = Duration::from_millis(200);
const UPDATES_PER_COMMAND: usize = 100;

const NO_MIRRORS: &str = "this cluster has no support for mirrors: they need a current Milena";

/// Has the controller carry out `command` for the mirror `name`.
pub fn send<'a>(target: &'a Client, name: &'a str, command: Command) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let runtime = target.runtime();
        let deadline = runtime.clock.now().after(COMMAND_TIMEOUT);
        loop {
            match send_once(target, name, &command).await {
                Err(Error::Client(error))
                    if error.is_retriable() && runtime.clock.now() < deadline =>
                {
                    runtime.sleep(RETRY_DELAY).await
                }
                result => return result,
            }
        }
    })
}

/// Changes the state of any number of partitions.
pub async fn update(target: &Client, name: &str, updates: &[Update]) -> Result<()> {
    for updates in updates.chunks(UPDATES_PER_COMMAND) {
        send(target, name, Command::Update(updates.to_vec())).await?;
    }
    Ok(())
}

/// Changes the phase, and waits until every live broker acts on it.
pub fn enter<'a>(target: &'a Client, name: &'a str, phase: Phase) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        send(target, name, Command::Enter(phase)).await?;
        until_confirmed(target, name, phase, &|known| known.mirror.phase == phase).await
    })
}

/// Like [`enter`], for only the copies in `wave`.
pub async fn enter_wave(
    target: &Client,
    name: &str,
    wave: &MirrorReport,
    phase: Phase,
) -> Result<()> {
    if wave.topics.is_empty() {
        return Ok(());
    }
    let ids = wave.topics.values().map(|copy| copy.id.clone()).collect();
    send(target, name, Command::EnterWave(ids, phase)).await?;

    let has_phase = |known: &MirrorReport| {
        wave.topics
            .keys()
            .all(|topic| known.phase_of(topic) == phase)
    };
    until_confirmed(target, name, phase, &has_phase).await
}

async fn until_confirmed(
    target: &Client,
    name: &str,
    phase: Phase,
    has_phase: &(dyn Fn(&MirrorReport) -> bool + Sync),
) -> Result<()> {
    let confirms = |report: Result<BrokerReport>| {
        report.is_ok_and(|report| report.mirrors.get(name).is_some_and(has_phase))
    };
    let runtime = target.runtime();
    let deadline = runtime.clock.now().after(COMMAND_TIMEOUT);
    while runtime.clock.now() < deadline {
        let reports = ask_all(target).await?;
        if !reports.is_empty() && reports.into_iter().all(confirms) {
            return Ok(());
        }
        runtime.sleep(RETRY_DELAY).await;
    }
    Err(Error::Refused(format!(
        "not all brokers confirm the phase `{}`; repeat the command",
        phase.name()
    )))
}

/// All mirrors by name. The partitions of a broker that does not answer have no report.
pub fn list(target: &Client) -> BoxFuture<'_, Result<BTreeMap<String, MirrorReport>>> {
    Box::pin(async move {
        let all = merged(target).await?;
        match all.unreadable.first() {
            Some(name) => Err(unreadable(name)),
            None => Ok(all.mirrors),
        }
    })
}

/// The mirror `name`.
pub async fn describe(target: &Client, name: &str) -> Result<MirrorReport> {
    let mut all = merged(target).await?;
    if all.unreadable.iter().any(|other| other == name) {
        return Err(unreadable(name));
    }
    all.mirrors
        .remove(name)
        .ok_or_else(|| Error::Refused(format!("there is no mirror {name}")))
}

fn unreadable(name: &str) -> Error {
    Error::Refused(format!(
        "the brokers cannot read the stored definition of mirror {name}"
    ))
}

fn merged(target: &Client) -> BoxFuture<'_, Result<BrokerReport>> {
    Box::pin(async move {
        let mut reports = Vec::new();
        let mut failure = incomplete("listing the brokers");
        for answer in ask_all(target).await? {
            match answer {
                Ok(report) => reports.push(report),
                Err(error) => failure = error,
            }
        }

        if reports.is_empty() {
            return Err(failure);
        }
        Ok(BrokerReport::merge(reports))
    })
}

/// Like [`list`], for any Kafka and any user: first asks `broker` whether there ever was a mirror.
pub async fn list_if_used(
    target: &Client,
    broker: NodeId,
) -> Result<BTreeMap<String, MirrorReport>> {
    let request = ApiVersionsRequest {
        client_software_name: "milena".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    let response = target.connection(broker).await?.call(&request).await?;
    let mut features = response.finalized_features.iter();
    if !features.any(|feature| feature.name.as_str() == FEATURE) {
        return Ok(BTreeMap::new());
    }
    list(target).await
}

async fn send_once(target: &Client, name: &str, command: &Command) -> Result<()> {
    let what = format!("changing mirror {name}");
    let response = target
        .any_connection()
        .await?
        .call(&command.to_request(name))
        .await?;
    let result = response
        .responses
        .first()
        .ok_or_else(|| incomplete(&what))?;

    match (
        ErrorCode::from_wire(result.error_code),
        &result.error_message,
    ) {
        (Some(ErrorCode::InvalidRequest), _) => Err(Error::Refused(NO_MIRRORS.to_owned())),
        (Some(ErrorCode::InvalidConfig), Some(reason)) => Err(Error::Refused(reason.to_string())),
        (_, message) => check(&what, result.error_code, message.as_ref()),
    }
}

async fn ask_all(target: &Client) -> Result<Vec<Result<BrokerReport>>> {
    let brokers = target.describe_cluster().await?.brokers;
    Ok(join_all(brokers.into_keys().map(|broker| ask(target, broker))).await)
}

async fn ask(target: &Client, broker: NodeId) -> Result<BrokerReport> {
    let what = format!("asking broker {broker} about mirrors");
    let call = async {
        let connection = target.connection(broker).await?;
        Ok::<_, Error>(connection.call(&BrokerReport::request()).await?)
    };
    let Ok(response) = target.runtime().timeout(REPORT_TIMEOUT, call).await else {
        return Err(RpcError::TimedOut { what }.into());
    };

    let result = response?.results.pop().ok_or_else(|| incomplete(&what))?;
    if result.error_code == ErrorCode::InvalidRequest.code() {
        return Err(Error::Refused(NO_MIRRORS.to_owned()));
    }
    check(&what, result.error_code, result.error_message.as_ref())?;
    BrokerReport::from_result(&result).ok_or_else(|| incomplete(&what))
}
