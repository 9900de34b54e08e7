//! A simulated cluster behind real TCP ports, for applications in any language.
//!
//! Threads of `milena_host` hold the ports (`ports`), and one more thread keeps virtual time in step
//! with real time (`pace`). Everything else runs inside the world: `relay` passes each request of a
//! client through `aim` to its node, and `api` answers the HTTP requests that cause `faults`.
//! `judge` says what became of the clients' records, and a `trial` directs a program by itself.

mod aim;
mod api;
mod drawn;
mod faults;
mod fields;
mod judge;
mod misses;
mod options;
mod pace;
mod ports;
mod registry;
mod relay;
mod replication;
mod served;
mod target;
mod trial;

use std::time::Duration;

use milena_host::{Host, HostOptions};
use milena_runtime::select;
use milena_sim_cluster::{cluster, fault, plan, plan_file, span, view};
use milena_world::{Options, Ratio, World, run_with};

use api::json;
use fields::{BadRequest, Fields};
pub use options::{Extras, Login, ServeOptions, TopicOption};
use pace::{Outside, Pacer};
pub use ports::Addresses;
use ports::{AllAddresses, Arrival, Ports};
use relay::BrokerConnection;
use served::{Note, Served};
pub use trial::{InputOption, Promise, SchemaOption, StrikeOption, TestOptions, TestResult, test};

/// A served cluster runs until it is stopped. This stands for that in its plan and its world.
const FOREVER: Duration = Duration::from_secs(100 * 365 * 24 * 3_600);
/// The unread bytes that a simulated connection holds. Real clients send larger requests than plans.
const WINDOW_BYTES: u32 = 1 << 20;

/// Serves a cluster until SIGINT or SIGTERM. `on_ready` is called when clients can use it.
///
/// An error is one sentence: an option is invalid, a port is taken, or a node has panicked.
pub fn serve(options: ServeOptions, on_ready: fn(&Addresses)) -> Result<(), String> {
    serve_with(options, Extras::default(), move |addresses, _| {
        on_ready(addresses)
    })
}

/// As [`serve`], with a login or a Schema Registry. `on_ready` also gets the registry's URL.
pub fn serve_with(
    options: ServeOptions,
    extras: Extras,
    on_ready: impl FnOnce(&Addresses, Option<&str>) + Send + 'static,
) -> Result<(), String> {
    options.check()?;

    let stopped = direct(options, extras, async move |served| {
        let all = &served.addresses;
        let addresses = Addresses {
            nodes: all.entrances[0].clone(),
            api: all.api.clone(),
        };
        on_ready(&addresses, all.registry.as_deref());
        std::future::pending::<()>().await;
    });
    stopped.map(drop)
}

/// Serves a cluster until `director` returns, which runs inside the world. `None` after a signal.
fn direct<T: Send + 'static>(
    options: ServeOptions,
    extras: Extras,
    director: impl AsyncFnOnce(Served) -> T + Send + 'static,
) -> Result<Option<T>, String> {
    let host_options = HostOptions {
        data_threads: Some(1),
    };
    let host = Host::new(host_options).map_err(|error| format!("cannot start threads: {error}"))?;
    let (ports, _servers) = Ports::open(&host, &options, &extras)?;
    let pacer = Pacer::start().map_err(|error| format!("cannot start a thread: {error}"))?;

    let world_options = Options {
        polls_max: u64::MAX,
        buggify: false,
        interleave: Ratio::ZERO,
        window_bytes: WINDOW_BYTES,
        ..Options::new(options.seed, FOREVER)
    };
    let result = run_with(world_options, move |world| {
        drive(world, options, extras, ports, pacer, director)
    });

    match result.failure {
        Some(failure) => Err(format!("the cluster has failed: {failure}")),
        None => result.value.expect("a run without a value has failed"),
    }
}

async fn drive<T>(
    world: World,
    options: ServeOptions,
    extras: Extras,
    mut ports: Ports,
    pacer: Pacer,
    director: impl AsyncFnOnce(Served) -> T,
) -> Result<Option<T>, String> {
    // Nobody waits for the first election in real time: it takes only as long as its computation.
    let served = Served::start(&world, &options, &extras, &ports.addresses, &pacer).await?;
    let _watching = replication::watch(&served);
    if options.draws_faults {
        drawn::begin(&served, options.seed, drawn::PAUSE);
    }

    let outside = pacer.outside();
    let dispatch = async {
        while let Some(arrival) = outside.wait(ports.arrivals.recv()).await {
            match arrival {
                Arrival::Client(client) => relay::start(&served, &outside, client),
                Arrival::Request(request, reply) => api::start(&served, request, reply),
                Arrival::ForRegistry(request, reply) => registry::answer(&served, request, reply),
                Arrival::Stop => return,
            }
        }
    };
    select! {
        value = director(served.clone()) => Ok(Some(value)),
        () = dispatch => Ok(None),
        () = pacer.keep_pace(&world, served.started_at(), extras.copies.is_none()) => Ok(None),
    }
}
