//! `milena probe`: asks the metrics listener of the node on this machine. It takes the node's own
//! configuration, so it also works where that listener has TLS or demands a certificate.

use std::time::Duration;

use clap::Args;
use milena_http::{HttpClient, Method};
use milena_runtime::Runtime;
use milena_services::child::sibling_url;
use milena_terminal::input::configuration::Configuration;
use milena_terminal::{Problem, output};

/// Longer than the node takes to give up on an answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Asks the node on this machine for its health.
#[derive(Args)]
#[command(after_help = "Example:\n  milena probe readyz --config server.properties")]
pub struct Probe {
    /// The question
    #[arg(value_parser = ["livez", "readyz", "safe-to-stop"])]
    path: String,
    #[command(flatten)]
    configuration: Configuration,
}

/// Fails with the node's reason if its answer is no.
pub async fn run(runtime: &Runtime, probe: Probe) -> Result<(), Problem> {
    let response = client(runtime, probe.configuration)?
        .send(Method::GET, &format!("/{}", probe.path), None)
        .await
        .map_err(|error| error.to_string())?;

    let answer = String::from_utf8_lossy(response.body()).trim().to_owned();
    if !response.status().is_success() {
        return Err(answer);
    }
    output::line(answer);
    Ok(())
}

/// A client of the metrics listener of the node with `configuration`.
pub fn client(runtime: &Runtime, configuration: Configuration) -> Result<HttpClient, Problem> {
    let http = configuration.read(None)?.node.http;
    let url = sibling_url(&http, &http.metrics, None)
        .ok_or("http.listeners has no metrics:// address with a port")?;
    Ok(HttpClient::new(runtime, url, TIMEOUT))
}
