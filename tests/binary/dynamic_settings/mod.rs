//! Tests of the settings that change while a broker runs: the answers are Kafka's, and the changes
//! take effect.

mod effects;
mod listeners;
mod verdicts;

use milena_host::Host;
use milena_rpc::RpcClient;

/// A plaintext connection to `port`, if the node accepts one.
fn connect(host: &Host, port: u16) -> Option<RpcClient> {
    let runtime = host.runtime();
    host.block_on(RpcClient::connect(
        &runtime,
        "127.0.0.1",
        port,
        "settings-test",
    ))
    .ok()
}

fn port_of(address: &str) -> u16 {
    address.rsplit_once(':').unwrap().1.parse().unwrap()
}
