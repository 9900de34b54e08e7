//! Starts and ends the tasks of each mirror as the metadata says.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_broker::Broker;
use milena_client::Client;
use milena_mirror::Phase;
use milena_mirror_client::source;
use milena_runtime::{BoxFuture, Lane, Runtime, Shared};
use milena_types::NodeId;

use crate::board::Board;
use crate::run::Run;
use crate::{opener, router, steward};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const LOGIN_RETRY_DELAY: Duration = Duration::from_secs(5);

/// Copies for the mirrors of one broker.
pub struct Copier {
    runtime: Runtime,
    broker: Arc<Broker>,
    board: Board,
    is_stopped: Shared<bool>,
}

impl Copier {
    /// Lets `broker`, whose id is `node`, answer questions about mirrors. It copies nothing yet.
    pub fn new(runtime: &Runtime, broker: &Arc<Broker>, node: NodeId) -> Copier {
        let board = Board::new(runtime, node);
        broker.offer_mirrors(Arc::new(board.clone()));
        Copier {
            runtime: runtime.clone(),
            broker: broker.clone(),
            board,
            is_stopped: runtime.shared(false),
        }
    }

    /// Copies until [`Copier::stop`]. `target` is a super user's client of the broker's cluster.
    pub fn run(&self, target: Client) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut runs = BTreeMap::new();
            while !self.is_stopped.with_now(|flag| *flag) {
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
        let mirrors = BTreeMap::from_iter(image.mirrors());

        runs.retain(|name, run| {
            let is_current = mirrors.get(name.as_str()) == Some(&run.mirror)
                && image.mirror_login(name) == run.login;
            if !is_current {
                run.end();
                self.board.forget(&snapshot, name);
            }
            is_current
        });

        for (name, mirror) in mirrors {
            if runs.contains_key(name) {
                continue;
            }
            tracing::info!(
                mirror = name,
                phase = mirror.phase.name(),
                "a mirror is applied"
            );
            let run = Arc::new(Run {
                runtime: self.runtime.clone(),
                broker: self.broker.clone(),
                board: self.board.clone(),
                target: target.clone(),
                name: name.to_owned(),
                mirror,
                login: image.mirror_login(name),
                next_fetch: self.runtime.shared(self.runtime.clock.now()),
                has_ended: self.runtime.shared(false),
            });
            self.runtime.spawn(Lane::Data, "mirror", work(run.clone()));
            runs.insert(name.to_owned(), run);
        }
    }
}

async fn work(run: Arc<Run>) {
    let phase = run.mirror.phase;
    if phase == Phase::CutOver {
        return opener::work(&run).await;
    }

    while phase == Phase::Following && run.goes_on() {
        match source::connect(&run.runtime, &run.mirror.source.servers, &run.login).await {
            Ok(source) => {
                let steward = steward::work(run.clone(), source.with_own_connections());
                run.runtime.spawn(Lane::Data, "mirror-steward", steward);
                return router::work(run, source).await;
            }
            Err(error) => run.set_problems(vec![format!("the login cannot be used: {error}")]),
        }
        run.runtime.sleep(LOGIN_RETRY_DELAY).await;
    }
}
