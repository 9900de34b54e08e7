//! The contract of the seam. Each test runs on the host and in the simulated world, so that what
//! seeds show holds for real processes too.

mod disk;
mod lanes;
mod network;

use std::sync::mpsc;
use std::time::Duration;

use milena_host::{Host, HostOptions};
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Runtime};
use milena_world::Node;

use crate::common::TempDir;

/// Only a test that fails takes this long.
const LIMIT: Duration = Duration::from_secs(120);
const SEEDS: u64 = 3;

/// One implementation of the seam.
struct Seam {
    runtime: Runtime,
    /// The path of a directory that does not exist yet.
    directory: String,
    /// The machine, if it is simulated.
    node: Option<Node>,
}

/// Runs `test` on the control lane of each implementation.
fn on_both<F>(test: impl Fn(Seam) -> F + Copy + Send + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    let run = move |seam: Seam| async move {
        let runtime = seam.runtime.clone();
        let task = runtime.spawn(Lane::Control, "contract", test(seam));
        assert_eq!(runtime.timeout(LIMIT, task.join()).await, Ok(true));
    };

    let temporary = TempDir::new();
    let host = Host::new(HostOptions {
        data_threads: Some(1),
    })
    .unwrap();
    host.block_on(run(Seam {
        runtime: host.runtime(),
        directory: temporary.at("data"),
        node: None,
    }));

    for seed in 0..SEEDS {
        let result = milena_world::run(seed, LIMIT, move |world| {
            let node = world.node("machine");
            node.let_calls_block();
            node.boot_idle();
            run(Seam {
                runtime: node.runtime().unwrap(),
                directory: "data".to_owned(),
                node: Some(node),
            })
        });
        result.expect();
    }
}

impl Seam {
    /// Blocks the data lane until the result is called.
    async fn block_data_lane(&self) -> Box<dyn FnOnce() + Send> {
        if let Some(node) = self.node.clone() {
            node.block_lane(Lane::Data);
            return Box::new(move || node.unblock_lane(Lane::Data));
        }

        let (release, released) = mpsc::channel();
        let (sender, has_begun) = oneshot::channel();
        self.runtime.spawn(Lane::Data, "blocks", async move {
            sender.send(()).unwrap();
            released.recv_timeout(LIMIT).unwrap()
        });
        has_begun.await.unwrap();
        Box::new(move || release.send(()).unwrap())
    }
}
