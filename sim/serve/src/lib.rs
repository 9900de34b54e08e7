//! A simulated cluster behind real TCP ports, for applications in any language.
//!
//! Threads of `milena_host` hold the ports (`ports`), and one more thread keeps virtual time in step
//! with real time (`pace`). Everything else runs inside the world: `relay` passes each request of a
//! client through `aim` to its node, and `api` answers the HTTP requests that cause `faults`.

mod aim;
mod api;
mod drawn;
mod faults;
mod fields;
mod options;
mod pace;
mod ports;
mod relay;
mod served;
mod target;

use std::time::Duration;

use milena_host::{Host, HostOptions};
use milena_runtime::select;
use milena_sim_cluster::{cluster, fault, plan, plan_file, span, view};
use milena_world::{Options, Ratio, World, run_with};

use api::json;
use fields::{BadRequest, Fields};
pub use options::{ServeOptions, TopicOption};
use pace::{Outside, Pacer};
pub use ports::Addresses;
use ports::{Arrival, Ports};
use relay::BrokerConnection;
use served::{Note, Served};

/// A served cluster runs until it is stopped. This stands for that in its plan and its world.
const FOREVER: Duration = Duration::from_secs(100 * 365 * 24 * 3_600);
/// The unread bytes that a simulated connection holds. Real clients send larger requests than plans.
const WINDOW_BYTES: u32 = 1 << 20;

/// Serves a cluster until SIGINT or SIGTERM. `on_ready` is called when clients can use it.
///
/// An error is one sentence: an option is invalid, a port is taken, or a node has panicked.
pub fn serve(options: ServeOptions, on_ready: fn(&Addresses)) -> Result<(), String> {
    options.check()?;

    let host_options = HostOptions {
        data_threads: Some(1),
    };
    let host = Host::new(host_options).map_err(|error| format!("cannot start threads: {error}"))?;
    let (ports, _api) = Ports::open(&host, &options)?;
    let pacer = Pacer::start().map_err(|error| format!("cannot start a thread: {error}"))?;

    let world_options = Options {
        polls_max: u64::MAX,
        buggify: false,
        interleave: Ratio::ZERO,
        window_bytes: WINDOW_BYTES,
        ..Options::new(options.seed, FOREVER)
    };
    let result = run_with(world_options, move |world| {
        drive(world, options, ports, pacer, on_ready)
    });

    match result.failure {
        Some(failure) => Err(format!("the cluster has failed: {failure}")),
        None => result.value.expect("a run without a value has failed"),
    }
}

async fn drive(
    world: World,
    options: ServeOptions,
    mut ports: Ports,
    pacer: Pacer,
    on_ready: fn(&Addresses),
) -> Result<(), String> {
    // Nobody waits for the first election in real time: it takes only as long as its computation.
    let served = Served::start(&world, &options, &ports.addresses, &pacer).await?;
    if options.draws_faults {
        drawn::begin(&served, options.seed, drawn::PAUSE);
    }
    on_ready(&ports.addresses);

    let outside = pacer.outside();
    let dispatch = async {
        while let Some(arrival) = outside.wait(ports.arrivals.recv()).await {
            match arrival {
                Arrival::Client(client) => relay::start(&served, &outside, client),
                Arrival::Request(request, reply) => api::start(&served, request, reply),
                Arrival::Stop => return,
            }
        }
    };
    select! {
        () = dispatch => {}
        () = pacer.keep_pace(&world, served.started_at()) => {}
    }
    Ok(())
}
