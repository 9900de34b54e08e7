//! The `main` of every example: reads the arguments, and runs a topology until Ctrl-C.

use std::error::Error;
use std::process::ExitCode;

use milena_client::{Client, ClientConfig};
use milena_host::{Host, HostOptions};
use milena_streams::{Builder, Streams, StreamsConfig};

/// The arguments are `HOST:PORT [KEY=VALUE…]`.
pub fn main(builder: &Builder) -> ExitCode {
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .init();

    match run(builder) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn run(builder: &Builder) -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let server = arguments
        .next()
        .ok_or("expected HOST:PORT [KEY=VALUE…]")?
        .parse()?;
    let mut config = StreamsConfig::default();
    config.set("processing.guarantee", "exactly_once_v2")?;

    for argument in arguments {
        let (key, value) = argument.split_once('=').ok_or("expected KEY=VALUE")?;
        config.set(key, value)?;
    }

    let host = Host::new(HostOptions::default())?;
    let mut signals = host.shutdown_signal()?;
    host.block_on(async {
        // A tokio application passes `milena_host::current()` as the runtime.
        let client = Client::new(&host.runtime(), vec![server], ClientConfig::default());
        let streams = Streams::start(&client, builder.build()?, config).await?;
        milena_runtime::select! {
            outcome = streams.until_stopped() => Ok(outcome?),
            _ = signals.next() => Ok(streams.close().await?),
        }
    })
}
