//! Runs `scenarios` against a new cluster: `streams_scenarios HOST:PORT STATE_DIRECTORY`.

mod scenarios;

use milena_client::{Client, ClientConfig};
use milena_host::{Host, HostOptions};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .init();
    let [server, directory] = &Vec::from_iter(std::env::args().skip(1))[..] else {
        return Err("expected HOST:PORT STATE_DIRECTORY".into());
    };

    let host = Host::new(HostOptions::default())?;
    let client = Client::new(
        &host.runtime(),
        vec![server.parse()?],
        ClientConfig::default(),
    );
    host.block_on(scenarios::all(client, directory.clone()));
    Ok(())
}
