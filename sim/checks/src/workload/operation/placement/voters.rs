//! An operator who removes a running controller from the quorum and adds it again (KIP-853). Before
//! that, voters from a static configuration are written to the log (`kraft.version` 1). No
//! controller may be left out for good.

use std::time::Duration;

use milena_client::Client;
use milena_runtime::Runtime;
use milena_types::internal_topics::CLUSTER_METADATA;
use milena_types::{DirectoryId, ErrorCode};
use milena_wire::messages::add_raft_voter_request::{AddRaftVoterRequest, Listener};
use milena_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use milena_wire::messages::describe_quorum_response::PartitionData as Described;
use milena_wire::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use milena_wire::{Request, Str};

use crate::observation::Observation;
use crate::plan::act::VOTERS;
use crate::plan::typed::arguments;
use crate::plan::{CONTROLLER_PORT, Plan};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, call_any_broker, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// The pause before a retry.
const AGAIN: Duration = Duration::from_millis(200);
/// How often the operator tries.
const TRIES: u32 = 30;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: VOTERS,
    what: "removes a voter from the controller quorum and adds it again",
    guarantees: &["C1", "C4", "C6"],
    draw: |work| {
        for _ in 0..work.times().min(3) {
            let args = VotersArgs {
                which: work.random.below(1_000),
                away_us: work.random.between(1_000, 4_000_000),
            };
            work.add(VOTERS, args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct VotersArgs {
        which: u64,
        away_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: VotersArgs) {
    let voters = context.cluster.plan().voters();
    let which = args.which as usize % voters.len();
    let id = i32::from(voters.start) + which as i32 + 1;
    let operator = Operator {
        client: client(&context, &runtime, VOTERS, REQUEST),
        runtime: runtime.clone(),
    };
    if !operator.raise().await {
        return;
    }

    context.observe(&Observation::Did { what: "voters" });

    // after a single try, a removal that is truncated is not repeated
    let tries = if args.away_us.is_multiple_of(3) {
        1
    } else {
        TRIES
    };

    context.progress.removal_begins();
    let may_be_removed = operator.remove(id, tries).await;
    context.progress.removal_ends(context.cluster.world.now());
    if !may_be_removed {
        return;
    }

    let machine = context.client as u16;
    context.progress.addition_begins(machine);
    runtime.sleep(Duration::from_micros(args.away_us)).await;
    let is_added = operator.add(id).await;
    context.progress.addition_ends(machine);

    if is_added {
        context.observe(&Observation::Did {
            what: "voters: one more",
        });
    }
}

/// Sends the requests of an operator.
struct Operator {
    client: Client,
    runtime: Runtime,
}

impl Operator {
    /// Sends a request to any node, once.
    async fn ask<R: Request>(&self, request: &R) -> Option<R::Response> {
        call_any_broker(&self.client, request).await
    }

    /// Raises `kraft.version` to 1. Returns whether that is known to be done.
    async fn raise(&self) -> bool {
        let feature = Str::from("kraft.version");
        let update = FeatureUpdateKey {
            feature,
            max_version_level: 1,
            upgrade_type: 1,
            ..Default::default()
        };
        let request = UpdateFeaturesRequest {
            timeout_ms: REQUEST.as_millis() as i32,
            feature_updates: vec![update],
            ..Default::default()
        };

        for _ in 0..TRIES {
            if let Some(response) = self.ask(&request).await
                && response.error_code == 0
            {
                return true;
            }

            self.runtime.sleep(AGAIN).await;
        }

        false
    }

    async fn describe(&self) -> Option<Described> {
        let topic_name = Str::from(CLUSTER_METADATA);
        let topic = TopicData {
            topic_name,
            partitions: vec![PartitionData::default()],
            ..Default::default()
        };
        let request = DescribeQuorumRequest {
            topics: vec![topic],
            ..Default::default()
        };

        let response = self.ask(&request).await?;
        let topic = response.topics.into_iter().next()?;
        let partition = topic.partitions.into_iter().next()?;
        (partition.error_code == 0).then_some(partition)
    }

    /// Removes `id` from the voters. Returns whether it may have been removed by this request.
    async fn remove(&self, id: i32, tries: u32) -> bool {
        let mut has_asked = false;
        for _ in 0..tries {
            if let Some(quorum) = self.describe().await {
                let voters = &quorum.current_voters;
                let Some(voter) = voters.iter().find(|voter| voter.replica_id == id) else {
                    // A request without a response or another operator has removed it.
                    return has_asked;
                };
                if voters.len() == 1 {
                    return false;
                }

                let request = RemoveRaftVoterRequest {
                    cluster_id: None,
                    voter_id: id,
                    voter_directory_id: voter.replica_directory_id,
                    ..Default::default()
                };

                has_asked = true;
                if let Some(response) = self.ask(&request).await
                    && response.error_code == 0
                {
                    return true;
                }
            }

            self.runtime.sleep(AGAIN).await;
        }

        // the last request may have had an effect
        true
    }

    /// Retries as long as the run lasts, since the quorum may lose its majority at the next fault
    /// otherwise. Returns whether it is known that this has changed the voters.
    async fn add(&self, id: i32) -> bool {
        loop {
            if let Some(quorum) = self.describe().await {
                if quorum
                    .current_voters
                    .iter()
                    .any(|voter| voter.replica_id == id)
                {
                    return false;
                }

                let observer = quorum
                    .observers
                    .iter()
                    .find(|observer| observer.replica_id == id);
                if let Some(observer) = observer {
                    let request = add_request(id, observer.replica_directory_id);
                    let response = self.ask(&request).await;
                    match response.and_then(|response| ErrorCode::from_wire(response.error_code)) {
                        Some(ErrorCode::None) => return true,
                        Some(ErrorCode::DuplicateVoter) => return false,
                        _ => {}
                    }
                }
            }

            self.runtime.sleep(AGAIN).await;
        }
    }
}

fn add_request(id: i32, voter_directory_id: DirectoryId) -> AddRaftVoterRequest {
    let host = Str::from(Plan::node_name((id - 1) as u16));
    let listener = Listener {
        name: Str::from("CONTROLLER"),
        host,
        port: CONTROLLER_PORT,
        ..Default::default()
    };

    AddRaftVoterRequest {
        // the default is an empty id, which no cluster has
        cluster_id: None,
        timeout_ms: REQUEST.as_millis() as i32,
        voter_id: id,
        voter_directory_id,
        listeners: vec![listener],
        ..Default::default()
    }
}
