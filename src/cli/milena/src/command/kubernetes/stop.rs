//! Delays the stop of a node while the cluster needs it and waiting can change that.
//!
//! After an uninstall, the missing nodes never come back. A node has no access to Kubernetes' API,
//! and the volumes of a stopping pod are no longer refreshed. But the release's Service is deleted
//! too, so its name disappears from DNS.

use std::time::Duration;

use clap::Args;
use milena_http::header::RETRY_AFTER;
use milena_http::{HttpClient, Method};
use milena_runtime::Runtime;

use super::api::POLL_INTERVAL;
use super::error::Error;
use super::node::SERVER_FILE;
use super::release::options;
use crate::command::probe;

/// A name server that takes longer is in trouble, and says nothing about the Service.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// After so many failed lookups in a row, the Service counts as deleted.
const FAILED_LOOKUPS_MAX: u32 = 5;

#[derive(Args)]
pub struct Delay {
    /// The longest wait
    #[arg(long)]
    seconds: u64,
    /// The host name of the release's Service
    #[arg(long)]
    service: String,
    /// A host name that exists as long as DNS works
    #[arg(long)]
    known_host: String,
}

pub async fn run(runtime: &Runtime, delay: Delay) -> Result<(), Error> {
    let node =
        probe::client(runtime, options(&["--config", SERVER_FILE])?).map_err(Error::Command)?;
    let deadline = runtime
        .clock
        .now()
        .after(Duration::from_secs(delay.seconds));

    let mut failed_lookups = 0;
    while failed_lookups < FAILED_LOOKUPS_MAX
        && runtime.clock.now() < deadline
        && waiting_helps(&node).await
    {
        if is_service_missing(runtime, &delay).await {
            failed_lookups += 1;
        } else {
            failed_lookups = 0;
        }
        runtime.sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

async fn waiting_helps(node: &HttpClient) -> bool {
    let answer = node.send(Method::GET, "/safe-to-stop", None).await;
    answer.is_ok_and(|answer| answer.headers().contains_key(RETRY_AFTER))
}

/// The drain of a machine may also take the name server away, just when the wait matters most.
async fn is_service_missing(runtime: &Runtime, delay: &Delay) -> bool {
    let network = &runtime.network;
    let service = runtime
        .timeout(LOOKUP_TIMEOUT, network.resolve(&delay.service))
        .await;
    let known = runtime
        .timeout(LOOKUP_TIMEOUT, network.resolve(&delay.known_host))
        .await;
    matches!((service, known), (Ok(Err(_)), Ok(Ok(_))))
}
