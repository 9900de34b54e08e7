//! `kafka-broker-api-versions`.

use std::collections::BTreeMap;

use clap::Args;
use milena_broker_admin::request;
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_wire::messages::api_versions_response::ApiVersion;
use milena_wire::messages::describe_cluster_response::DescribeClusterBroker;
use milena_wire::{ApiKey, ApiListener};

use super::failure::{Outcome, check};
use super::java::{join, or_null};
use super::session::{Brokers, Session};
use crate::command::contact;

/// Shows the versions of each API that each broker serves.
#[derive(Args)]
pub struct ApiVersions {
    #[command(flatten)]
    brokers: Brokers,
}

pub async fn run(runtime: &Runtime, options: ApiVersions) -> Outcome {
    // Unlike Kafka's other tools, this one does not wait for a broker.
    let session = options.brokers.connect(runtime, contact::GRACE).await?;

    for broker in session.describe(false).await?.brokers {
        // Health checks pass although a container cannot reach the address that is meant for its
        // host.
        let versions = versions_of(&session, &broker).await;
        let versions = versions.unwrap_or_else(|failure| format!("ERROR: {failure}"));
        output::line(format_args!(
            "{}:{} (id: {} rack: {} isFenced: false) -> {versions}",
            broker.host,
            broker.port,
            broker.broker_id,
            or_null(broker.rack.as_deref()),
        ));
    }
    Ok(())
}

async fn versions_of(session: &Session, broker: &DescribeClusterBroker) -> Outcome<String> {
    let connection = session.connect_to(broker).await?;
    let response = connection.call(&request::api_versions()).await?;
    check(response.error_code, None)?;

    let mut lines = BTreeMap::new();
    for api in ApiKey::ALL {
        if api.is_served_by(ApiListener::Broker) {
            lines.insert(
                api.code(),
                format!("{}({}): UNSUPPORTED", api.name(), api.code()),
            );
        }
    }
    for served in &response.api_keys {
        lines.insert(served.api_key, show(served));
    }
    Ok(format!("(\n\t{}\n)", join(lines.values(), ",\n\t")))
}

fn show(served: &ApiVersion) -> String {
    let code = served.api_key;
    let range = if served.min_version == served.max_version {
        served.min_version.to_string()
    } else {
        format!("{} to {}", served.min_version, served.max_version)
    };
    let Some(api) = ApiKey::from_wire(code) else {
        return format!("UNKNOWN({code}): {range}");
    };

    let (oldest, newest) = api.versions_known().into_inner();
    let verdict = if newest < served.min_version {
        "unusable: node too new".to_owned()
    } else if oldest > served.max_version {
        "unusable: node too old".to_owned()
    } else {
        format!("usable: {}", newest.min(served.max_version))
    };
    format!("{}({code}): {range} [{verdict}]", api.name())
}
