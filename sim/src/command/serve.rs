//! `serve`: a simulated cluster behind real ports.

use std::io;
use std::net::IpAddr;

use clap::Args;
use milena_config::{Setting, parse_set};
use serde_json::json;

use super::Problem;
use crate::serve::{Addresses, Extras, Login, ServeOptions, TopicOption};

const EXAMPLES: &str = "\
Examples:
  milena-sim serve --topic orders:6          three nodes on the ports 9092 to 9094
  milena-sim serve --seed 7 --faults         the same, with one drawn fault after the other
  milena-sim serve --port 0 --api-port 0     on free ports, which it prints
  milena-sim ctl fault kill leader:orders-3  in another terminal";

/// Serve a simulated cluster on real ports, to test an application in any language
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Serve {
    /// The number of nodes.
    #[arg(long, default_value_t = 3)]
    nodes: u16,
    /// The seed of latencies, of crashes' damage and of drawn faults.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The port of the first node; the others follow it. 0: free ports.
    #[arg(long, default_value_t = 9092)]
    port: u16,
    /// The port of the HTTP API. 0: a free port.
    #[arg(long, value_name = "PORT", default_value_t = 9091)]
    api_port: u16,
    /// Take free ports, print them as JSON, and end with standard input.
    #[arg(long, conflicts_with_all = ["port", "api_port"])]
    for_tests: bool,
    /// Create a topic. May be repeated.
    #[arg(long = "topic", value_name = "NAME[:PARTITIONS]", value_parser = topic)]
    topics: Vec<TopicOption>,
    /// A setting of all nodes. May be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<Setting>,
    /// Draw faults from the seed, from the start on.
    #[arg(long)]
    faults: bool,
    /// The number of log directories of each node.
    #[arg(long, default_value_t = 1)]
    disks: u16,
    /// The size of each disk in MiB. Disks are in memory.
    #[arg(long, value_name = "MIB", default_value_t = 128)]
    // A node keeps 1 MiB of each disk in reserve.
    #[arg(value_parser = clap::value_parser!(u32).range(4..))]
    disk_mib: u32,
    /// The address to listen at. Whoever reaches it can cause faults: there is no login.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1")]
    bind: IpAddr,
    /// The host that clients are told to connect to [default: the address, or 127.0.0.1 for all].
    #[arg(long, value_name = "HOST", value_parser = host)]
    advertise: Option<String>,
    /// Start a Schema Registry, on this port or on a free one.
    #[arg(long, value_name = "PORT", num_args = 0..=1, default_missing_value = "0")]
    registry: Option<u16>,
    /// Let clients log in with SASL/PLAIN.
    #[arg(long, value_name = "USER:PASSWORD")]
    sasl: Option<Login>,
    /// End at the first answer that contradicts the simulator's model of Kafka.
    #[arg(long, hide = true)]
    model: bool,
}

pub(super) fn serve(serve: Serve) -> Result<bool, Problem> {
    let advertised_host = match serve.advertise {
        Some(host) => host,
        None if serve.bind.is_unspecified() => "127.0.0.1".to_owned(),
        None => serve.bind.to_string(),
    };

    let options = ServeOptions {
        nodes: serve.nodes,
        disks: serve.disks,
        disk_bytes: u64::from(serve.disk_mib) << 20,
        seed: serve.seed,
        bind: serve.bind,
        advertised_host,
        port: serve.port,
        api_port: serve.api_port,
        topics: serve.topics,
        settings: serve.settings,
        draws_faults: serve.faults,
    };
    let mut extras = Extras::default();
    extras.registry_port = serve.registry;
    extras.login = serve.sasl;
    if serve.model {
        extras.watch = Some(crate::run::watch_with_model);
    }

    if serve.for_tests {
        serve_for_tests(options, extras)?;
    } else {
        crate::serve::serve_with(options, extras, print_addresses)?;
    }
    Ok(true)
}

/// Serves the packages in `testkit`, in the way of `milena test-broker`.
fn serve_for_tests(mut options: ServeOptions, mut extras: Extras) -> Result<(), String> {
    // The pipe ends with the test's process, even after SIGKILL. All data is in memory.
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(0);
    });

    options.port = 0;
    options.api_port = 0;
    extras.defers_registry = extras.registry_port.is_none();
    extras.registry_port.get_or_insert(0);
    crate::serve::serve_with(options, extras, |addresses, registry| {
        let mut line = json!({ "bootstrap": addresses.nodes.join(","), "api": addresses.api });
        if let Some(url) = registry {
            line["registry"] = url.into();
        }
        say!("{line}");
    })
}

fn print_addresses(addresses: &Addresses, registry: Option<&str>) {
    say!("bootstrap.servers={}", addresses.nodes.join(","));
    say!("api={}", addresses.api);
    if let Some(url) = registry {
        say!("registry={url}");
    }
}

pub(super) fn topic(text: &str) -> Result<TopicOption, String> {
    let (name, partitions) = text.split_once(':').unwrap_or((text, "1"));
    let invalid = |_| "expected a name and a number of partitions, such as orders:6".to_owned();
    Ok(TopicOption {
        name: name.to_owned(),
        partitions: partitions.parse().map_err(invalid)?,
    })
}

pub(super) fn setting(text: &str) -> Result<Setting, String> {
    parse_set(text).map_err(|_| "expected KEY=VALUE".to_owned())
}

fn host(text: &str) -> Result<String, String> {
    let is_of_name = |letter: char| letter.is_ascii_alphanumeric() || ".-_".contains(letter);
    let is_name = !text.is_empty() && text.chars().all(is_of_name);
    if !is_name && text.parse::<IpAddr>().is_err() {
        return Err("expected a host name or an address, without a port".to_owned());
    }
    Ok(text.to_owned())
}
