//! The control plane of several nodes under faults: the leader of the metadata quorum, the content
//! of the metadata log, and the topics and producer ids that clients are told about. A seed draws
//! roles, faults and requests during the run. No records are written; that is tested by plans of
//! several nodes (`run`).

mod clients;
pub(crate) mod faults;
mod known_state;
pub(crate) mod nodes;
mod oracles;
mod voter_changes;

use std::time::Duration;

use milena_world::{Options, RunResult, Salt, World, run_with};

use crate::cluster::MetadataReader;

use known_state::KnownState;
use nodes::{Nodes, Shape};

/// The time limit of a run in virtual time.
const LIMIT: Duration = Duration::from_secs(900);
/// How long nodes may take to serve without faults.
const TIMEOUT: Duration = Duration::from_secs(120);
/// How long faults happen, at least and at most.
const FAULT_PHASE: (Duration, Duration) = (Duration::from_secs(8), Duration::from_secs(40));
/// The number of clients.
const CLIENTS: u16 = 2;

/// The result of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    /// Topics whose creation was acknowledged.
    pub made: u64,
    /// Topics whose deletion was acknowledged.
    pub deleted: u64,
    /// Producer ids that were given out.
    pub producer_ids: u64,
    /// Requests of clients without a result.
    pub unanswered: u64,
    /// Terms of active controllers.
    pub terms: u64,
    /// Batches of the metadata log that were compared with what another process had read.
    pub compared: u64,
    /// Snapshots of the metadata that were compared with the whole log.
    pub snapshots: u64,
    /// The number of faults.
    pub faults: u64,
    /// The faults that struck right after a vote, a change of voters or a truncation.
    pub aimed: u64,
    /// How often a voter was removed and added again.
    pub voter_changes: u64,
}

impl Counts {
    /// The sum of two results.
    pub fn plus(&self, other: &Counts) -> Counts {
        Counts {
            made: self.made + other.made,
            deleted: self.deleted + other.deleted,
            producer_ids: self.producer_ids + other.producer_ids,
            unanswered: self.unanswered + other.unanswered,
            terms: self.terms + other.terms,
            compared: self.compared + other.compared,
            snapshots: self.snapshots + other.snapshots,
            faults: self.faults + other.faults,
            aimed: self.aimed + other.aimed,
            voter_changes: self.voter_changes + other.voter_changes,
        }
    }
}

/// Runs `seed` with this number of controllers.
pub fn execute(seed: u64, controllers: u16, record: bool) -> RunResult<Counts> {
    let options = Options {
        record,
        ..Options::new(seed, LIMIT)
    };
    run_with(options, move |world| run_phases(world, controllers))
}

/// The phases of a run. Public, so that a test can run it twice.
pub async fn run_phases(world: World, controllers: u16) -> Counts {
    let known = KnownState::default();
    let metadata_reader = MetadataReader::default();
    let nodes = Nodes::new(&world, Shape::draw(&world, controllers), &metadata_reader);

    nodes.supervise();
    if !nodes.until_all_serve(TIMEOUT).await {
        let message = format!("not all nodes serve before any fault: {}", nodes.last_end());
        world.fail("liveness", message);
    }

    let mut clients: Vec<_> = (0..CLIENTS)
        .map(|client| clients::begin(&nodes, &known, client))
        .collect();

    // every other seed keeps its voters, and with them a majority more often
    if world.random(Salt::Workload).below(2) == 0 {
        clients.push(voter_changes::begin(&nodes, &known, controllers, TIMEOUT));
    }

    faults::aim(&nodes, &known);
    let span = world
        .random(Salt::Faults)
        .span(FAULT_PHASE.0, FAULT_PHASE.1);
    let faults = faults::inject_faults(&nodes, span).await;

    known.end();
    nodes.heal();
    for client in clients {
        client.join().await;
    }

    if !nodes.until_all_serve(TIMEOUT).await {
        let ends = nodes.last_end();
        let message = format!("not all nodes serve after all faults were repaired: {ends}");
        world.fail("liveness", message);
    }

    clients::check_brokers(&nodes, &known, TIMEOUT).await;

    let read = metadata_reader.counts();
    Counts {
        faults,
        terms: read.terms,
        snapshots: read.snapshots,
        compared: read.compared,
        ..known.counts()
    }
}
