//! A client that commits offsets of a group without being a member, and fetches them. Each request
//! is sent once, and each committed offset is unique in the run, so that it is known what a fetch
//! may return. `draw/groups.rs` draws it.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_client::Client;
use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_types::{ErrorCode, NodeId, Offset};
use milena_wire::Str;
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use milena_wire::messages::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponsePartitions,
};
use milena_world::{Salt, Stream};

use crate::observation::{Awaited, Observation, OfRegister};
use crate::plan::act::COMMIT_OFFSETS;
use crate::plan::topics::GROUPS_TOPIC;
use crate::plan::typed::{Arguments, arguments};
use crate::plan::{Plan, PlanPartition};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{GROUP_KEY, RunContext, client, find_coordinator};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);
/// Numbers of commits start at a multiple of this for each client.
const COMMITS_MAX: u64 = 10_000;
/// The last version that identifies topics by name.
pub(super) const LAST_WITH_NAMES: i16 = 9;
/// The partition whose offset is committed.
const PARTITION: PlanPartition = PlanPartition {
    topic: 0,
    partition: 0,
};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: COMMIT_OFFSETS,
    what: "commits offsets of a group without being a member, and fetches them",
    guarantees: &["G6", "G11"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct CommitOffsetsArgs {
        number: u64,
        group: u16,
        commits: u64,
        pause_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: CommitOffsetsArgs) {
    let seed = context.cluster.plan().seed;
    let mut random = Stream::new(
        seed,
        Salt::Workload,
        &format!("commit-offsets {}", args.number),
    );
    let mut register = Register::new(&context, &runtime, args.group);
    let first = args.number * COMMITS_MAX;

    for commit in 1..=args.commits.min(COMMITS_MAX - 1) {
        if context.progress.is_over() {
            return;
        }

        if random.below(3) > 0 {
            register.commit(Offset((first + commit) as i64)).await;
        } else if register.fetch().await {
            context.observe(&Observation::Did {
                what: COMMIT_OFFSETS,
            });
        }

        runtime
            .sleep(Duration::from_micros(random.between(0, args.pause_us)))
            .await;
    }
}

/// The numbers of the groups without members.
pub(crate) fn register_groups(plan: &Plan) -> BTreeSet<u16> {
    let all = plan.acts.iter().filter(|act| act.kind == COMMIT_OFFSETS);
    all.map(|act| CommitOffsetsArgs::of(&act.args).group)
        .collect()
}

/// The offset that a group without members has committed for one partition.
pub(crate) struct Register {
    context: RunContext,
    client: Client,
    group: u16,
    coordinator: Option<(NodeId, RpcClient)>,
}

impl Register {
    pub(crate) fn new(context: &RunContext, runtime: &Runtime, group: u16) -> Register {
        let client = client(context, runtime, "commit-offsets", REQUEST);
        Register {
            context: context.clone(),
            client,
            group,
            coordinator: None,
        }
    }

    /// The name of the group.
    pub(crate) fn group_id(group: u16) -> String {
        format!("r{group}")
    }

    fn report(&self, what: OfRegister) {
        self.context.observe(&Observation::Register {
            group: self.group,
            what,
        });
    }

    /// Sends one commit and reports the result.
    async fn commit(&mut self, offset: Offset) {
        let Some((_, connection)) = self.connection().await else {
            return;
        };

        let partition = OffsetCommitRequestPartition {
            partition_index: PARTITION.index().get(),
            committed_offset: offset.get(),
            committed_leader_epoch: -1,
            committed_metadata: Some(Str::from(offset.to_string())),
            ..Default::default()
        };

        let name = Str::from(&PARTITION.topic());
        let topic = OffsetCommitRequestTopic {
            name,
            partitions: vec![partition],
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: Str::from(Register::group_id(self.group)),
            generation_id_or_member_epoch: -1,
            topics: vec![topic],
            ..Default::default()
        };
        self.report(OfRegister::Sent { offset });

        let cluster = &self.context.cluster;
        let sent = self.context.cluster.world.now();
        let reply = connection.call_at(LAST_WITH_NAMES, &request).await;
        self.context.waited(
            &cluster.client(self.context.client),
            Awaited::Commit,
            sent,
            REQUEST,
        );

        let code = reply
            .ok()
            .and_then(|reply| Some(reply.topics.first()?.partitions.first()?.error_code));
        match code {
            Some(code) if code == ErrorCode::None.code() => {
                self.report(OfRegister::Acked { offset })
            }
            // after any other answer it may still take effect
            _ => self.coordinator = None,
        }
    }

    /// Fetches the offset once and reports it. Returns whether there was an answer that counts.
    pub(crate) async fn fetch(&mut self) -> bool {
        let Some((node, connection)) = self.connection().await else {
            return false;
        };

        let name = Str::from(&PARTITION.topic());
        let partition_indexes = vec![PARTITION.index().get()];
        let topic = OffsetFetchRequestTopics {
            name,
            partition_indexes,
            ..Default::default()
        };
        let group_id = Str::from(Register::group_id(self.group));
        let group = OffsetFetchRequestGroup {
            group_id,
            topics: Some(vec![topic]),
            ..Default::default()
        };
        let request = OffsetFetchRequest {
            groups: vec![group],
            ..Default::default()
        };

        let asked = self.context.judge.tick();
        let may_be_old = self.may_be_replaced(node);

        let reply = connection.call_at(LAST_WITH_NAMES, &request).await.ok();
        let Some(found) = reply.and_then(fetched_partition) else {
            self.coordinator = None;
            return false;
        };
        if may_be_old {
            return false;
        }

        let offset = (found.committed_offset >= 0).then_some(Offset(found.committed_offset));
        let metadata = found.metadata.unwrap_or_default();
        let is_whole = offset.map(|offset| offset.to_string()).unwrap_or_default() == *metadata;
        self.report(OfRegister::Fetched {
            asked,
            offset,
            is_whole,
        });
        true
    }

    /// Whether `node` may have been replaced without knowing it. Then it answers with the offsets
    /// that it has.
    fn may_be_replaced(&self, node: NodeId) -> bool {
        let cluster = &self.context.cluster;
        let member = cluster.members().nth(node.get() as usize - 1);
        cluster.plan().nodes > 1
            && member.is_some_and(|member| member.has_old_leaders(GROUPS_TOPIC))
    }

    /// The coordinator of the group, and a connection to it.
    async fn connection(&mut self) -> Option<(NodeId, RpcClient)> {
        if let Some((node, connection)) = &self.coordinator
            && connection.broken().is_none()
        {
            return Some((*node, connection.clone()));
        }

        self.coordinator = coordinator(&self.client, &Register::group_id(self.group)).await;
        self.coordinator.clone()
    }
}

/// The only partition of a response, unless it or its group has an error.
fn fetched_partition(response: OffsetFetchResponse) -> Option<OffsetFetchResponsePartitions> {
    let group = response.groups.into_iter().next()?;
    if group.error_code != ErrorCode::None.code() {
        return None;
    }

    let topic = group.topics.into_iter().next()?;
    let partition = topic.partitions.into_iter().next()?;
    (partition.error_code == ErrorCode::None.code()).then_some(partition)
}

/// Looks for the coordinator of `group` once, and connects to it.
pub(crate) async fn coordinator(client: &Client, group: &str) -> Option<(NodeId, RpcClient)> {
    find_coordinator(client, GROUP_KEY, group).await
}
