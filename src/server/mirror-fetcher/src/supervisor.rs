//! Starts and ends the tasks of each mirror as the metadata says.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_broker::Broker;
use milena_client::Client;
use milena_config::ServerConfig;
use milena_mirror_rules::{CopyError, FetchSize, Phase, Problem, ProblemKind};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared};

use crate::run::Run;
use crate::status::StatusTable;
use crate::{login, metadata_sync, opener, router};

/// The name that users give in `RUST_LOG`.
const LOGGER: &str = "milena_copier::supervisor";

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const LOGIN_RETRY_DELAY: Duration = Duration::from_secs(5);

/// Copies for the mirrors of one broker.
pub struct Copier {
    runtime: Runtime,
    broker: Arc<Broker>,
    status: StatusTable,
    logins_directory: Option<String>,
    is_stopped: Shared<bool>,
}

impl Copier {
    /// Lets `broker` answer questions about mirrors. It copies nothing yet.
    pub fn new(runtime: &Runtime, broker: &Arc<Broker>, config: &ServerConfig) -> Copier {
        let status = StatusTable::new(runtime, config.node_id);
        broker.offer_mirrors(Arc::new(status.clone()));
        Copier {
            runtime: runtime.clone(),
            broker: broker.clone(),
            status,
            logins_directory: config.settings.get(login::DIRECTORY).map(str::to_owned),
            is_stopped: runtime.shared(false),
        }
    }

    /// Copies until [`Copier::stop`]. `target` is a super user's client of the broker's cluster.
    pub fn run(&self, target: Client) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut runs = BTreeMap::new();
            while !self.is_stopped.with(|flag| *flag).await {
                self.review(&mut runs, &target);
                self.runtime.sleep(POLL_INTERVAL).await;
            }
            runs.values().for_each(|run| run.end());
        })
    }

    /// Lets the tasks end. A closed log refuses what they still append.
    pub fn stop(&self) {
        self.is_stopped.with_now(|flag| *flag = true);
    }

    fn review(&self, runs: &mut BTreeMap<String, Arc<Run>>, target: &Client) {
        let snapshot = self.broker.snapshot_now();
        let image = &snapshot.image;

        runs.retain(|name, run| {
            let is_current =
                image.mirror(name) == Some(&run.mirror) && image.mirror_login(name) == run.login;
            if !is_current {
                run.end();
                self.status.forget(&snapshot, name);
            }
            is_current
        });

        for (name, mirror) in image.mirrors() {
            if runs.contains_key(name) {
                continue;
            }
            tracing::info!(
                target: LOGGER,
                mirror = name,
                phase = mirror.phase.name(),
                "a mirror is applied"
            );
            let run = Arc::new(Run {
                runtime: self.runtime.clone(),
                broker: self.broker.clone(),
                status: self.status.clone(),
                target: target.clone(),
                name: name.to_owned(),
                mirror: mirror.clone(),
                login: image.mirror_login(name),
                logins_directory: self.logins_directory.clone(),
                fetch_size: self.runtime.shared(FetchSize::default()),
                next_fetch: self.runtime.shared(self.runtime.clock.now()),
                has_ended: self.runtime.shared(false),
            });
            self.runtime.spawn(Lane::Data, "mirror", work(run.clone()));
            runs.insert(name.to_owned(), run);
        }
    }
}

async fn work(run: Arc<Run>) {
    run.runtime
        .spawn(Lane::Data, "mirror-opener", opener::work(run.clone()));

    let phase = run.mirror.phase;
    if phase == Phase::Paused {
        return metadata_sync::remember_pause(&run).await;
    }

    while phase == Phase::Following && run.goes_on() {
        match login::connect(&run).await {
            Ok(source) => {
                let metadata_sync = metadata_sync::work(run.clone(), source.with_own_connections());
                run.runtime
                    .spawn(Lane::Data, "mirror-metadata", metadata_sync);
                return router::work(run, source).await;
            }
            Err(error) => {
                let text = format!(
                    "the login cannot be used by broker {}: {error}",
                    run.status.node
                );
                for leader in run.led_partitions(Phase::Following).values() {
                    run.status
                        .set_error(leader, &CopyError::Unavailable(text.clone()));
                }
                run.set_problems(vec![Problem {
                    kind: ProblemKind::Login,
                    text,
                }]);
            }
        }
        run.runtime.sleep(LOGIN_RETRY_DELAY).await;
    }
}
