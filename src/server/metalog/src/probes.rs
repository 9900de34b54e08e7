//! Finds out whether a voter answers at a new address.
//!
//! A voter fetches nothing while it waits for the answer to its report, and an address that drops
//! packets takes as long as the fetch timeout to fail. So the call goes on in the background, and a
//! later report gets its result.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_quorum::{Endpoint, Voter};
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Runtime, Shared};
use milena_types::{LeaderEpoch, NodeId};

use crate::RpcPort;

/// How long the first report of an address waits for the call.
const FIRST_WAIT: Duration = Duration::from_millis(100);

/// The last call to each voter.
#[derive(Clone)]
pub(crate) struct Probes {
    runtime: Runtime,
    last: Shared<BTreeMap<NodeId, (Vec<Endpoint>, Probe)>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Probe {
    Running,
    Answered,
    Failed,
}

impl Probes {
    pub(crate) fn new(runtime: &Runtime) -> Probes {
        Probes {
            runtime: runtime.clone(),
            last: runtime.shared(BTreeMap::new()),
        }
    }

    /// Whether `voter` has just answered at its endpoints. If not, it is called there. `leader` is this
    /// node, which leads `epoch`.
    pub(crate) async fn answers(
        &self,
        port: &RpcPort,
        voter: &Voter,
        leader: NodeId,
        epoch: LeaderEpoch,
    ) -> bool {
        let earlier = self.state_of(voter);
        if matches!(earlier, None | Some(Probe::Failed)) {
            let ended = self.start(port, voter, (leader, epoch), earlier.is_none());
            if earlier.is_none() {
                let _ = self.runtime.timeout(FIRST_WAIT, ended).await;
            }
        }

        // An answer counts once. The address may be gone when it is reported the next time.
        let has_answered = self.state_of(voter) == Some(Probe::Answered);
        if has_answered {
            self.last.with(|last| last.remove(&voter.key.id)).await;
        }
        has_answered
    }

    fn state_of(&self, voter: &Voter) -> Option<Probe> {
        self.last.with_now(|last| {
            let (endpoints, probe) = last.get(&voter.key.id)?;
            (*endpoints == voter.endpoints).then_some(*probe)
        })
    }

    /// The returned channel closes when the call has ended.
    fn start(
        &self,
        port: &RpcPort,
        voter: &Voter,
        (leader, epoch): (NodeId, LeaderEpoch),
        warns: bool,
    ) -> oneshot::Receiver<()> {
        let running = (voter.endpoints.clone(), Probe::Running);
        self.last
            .with_now(|last| last.insert(voter.key.id, running));

        let (call, ended) = oneshot::channel();
        let last = self.last.clone();
        let port = port.clone();
        let voter = voter.clone();
        self.runtime
            .spawn(Lane::Control, "probe-voter", async move {
                let result = match port.kraft_versions(&voter, leader, epoch).await {
                    Ok(_) => Probe::Answered,
                    Err(_) => Probe::Failed,
                };
                if result == Probe::Failed && warns {
                    warn_of_silence(&voter);
                }

                last.with(|last| {
                    if let Some((endpoints, probe)) = last.get_mut(&voter.key.id)
                        && *endpoints == voter.endpoints
                    {
                        *probe = result;
                    }
                })
                .await;
                drop(call);
            });
        ended
    }
}

fn warn_of_silence(voter: &Voter) {
    let endpoints = voter.endpoints.iter();
    let addresses = Vec::from_iter(endpoints.map(|at| format!("{}:{}", at.host, at.port)));
    tracing::warn!(
        voter = %voter.key.id,
        reported = addresses.join(","),
        "a voter does not answer at the address that it reports, so it keeps its old one; check its \
         advertised.listeners"
    );
}
