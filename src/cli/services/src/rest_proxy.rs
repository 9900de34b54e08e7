//! `milena rest-server`: runs the REST proxy as the child of `milena serve`.

use clap::Args;
use milena_access::ClusterLogin;
use milena_client::{HostPort, SecuritySettings};
use milena_config::{HttpConfig, RegistryConfig};
use milena_host::Host;
use milena_http::Server;
use milena_rest::{RestProxy, Settings};
use milena_terminal::{Problem, output};

use crate::child;

/// The options with which a node starts its child.
#[derive(Args)]
pub struct RunChild {
    /// The node
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap: HostPort,
    /// Take the settings from the parent process, and end with it
    #[arg(long, required = true)]
    child: bool,
}

/// Runs until SIGINT or SIGTERM. Requests that are in progress then get no answer.
pub async fn run_child(host: &Host, options: RunChild) -> Result<(), Problem> {
    let runtime = &host.runtime();
    let failed = |error: &dyn std::fmt::Display| format!("the REST proxy cannot start: {error}");

    let parent = child::attach_to_parent()?;
    let http = HttpConfig::new(&parent.settings).map_err(|error| failed(&error))?;
    let login: ClusterLogin = match parent.login {
        Some(node) => {
            node.login(runtime, &SecuritySettings::default(), None)
                .await?
        }
        None => vec![options.bootstrap].into(),
    };

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let protection = login
        .protection(runtime, "rest", &http, &http.rest)
        .await
        .map_err(|error| failed(&error))?;

    let keys = [
        "config.storage.topic",
        "offset.storage.topic",
        "status.storage.topic",
    ];
    let mut state_topics = child::connect_topics(&http, &keys)?;
    let registry = RegistryConfig::new(&parent.settings).map_err(|error| failed(&error))?;
    state_topics.push(registry.topic.to_string());

    let settings = Settings {
        http: http.clone(),
        state_topics,
    };
    let proxy = RestProxy::new(runtime, &login, settings);

    let mut servers = Vec::new();
    for address in &http.rest {
        let started =
            Server::start_protected(runtime, address, &http, proxy.clone(), protection.clone());
        servers.push(started.await.map_err(|error| failed(&error))?);
    }
    for server in &servers {
        output::line(format_args!(
            "milena: rest at {}://{}",
            protection.scheme(),
            server.address()
        ));
    }

    signals.next().await;
    Ok(())
}
