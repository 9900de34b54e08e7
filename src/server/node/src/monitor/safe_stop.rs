//! Whether this node may stop now. `milena_healing_rules::placement` has the rule; this file finds the facts for
//! it, and words the verdict.

use std::time::Duration;

use milena_broker::Snapshot;
use milena_healing_rules::placement::{PartitionState, Risk, StopVerdict, Voter, check_stop};
use milena_metalog::wire::describe_quorum::response_to_wire;
use milena_runtime::Runtime;
use milena_types::{NodeId, Offset};
use milena_wire::messages::describe_quorum_response::PartitionData as DescribedQuorum;

use super::parts::{Parts, Phase};

/// The longest wait for the leader of the quorum, and then for the broker's metadata.
const STEP_TIMEOUT: Duration = Duration::from_secs(2);
/// How many partitions an answer names in each of its two lists.
const PARTITIONS_LISTED: usize = 20;

/// What a stop of `node` would do. Fails with the reason if the node cannot know.
pub(super) async fn verdict(
    runtime: &Runtime,
    node: NodeId,
    parts: &Parts,
) -> Result<StopVerdict, String> {
    if matches!(parts.phase, Phase::Recovering | Phase::StartingBroker) {
        return Err("the node is still starting".to_owned());
    }

    let quorum = match runtime.timeout(STEP_TIMEOUT, describe_quorum(parts)).await {
        Ok(Ok(quorum)) => quorum,
        Ok(Err(reason)) => return Err(format!("the active controller cannot be asked: {reason}")),
        Err(_) => return Err("the active controller does not answer".to_owned()),
    };
    let voters = Voter::all_of(&quorum);
    let Some(broker) = &parts.broker else {
        return Ok(check_stop(node, [], &voters));
    };

    if broker.keeps_lone_records() {
        return Err("no follower gets the records that this leader has acknowledged".to_owned());
    }

    // Old metadata may show replicas in sync that have dropped out since.
    let committed = Offset(quorum.high_watermark);
    let caught_up = broker.until(|snapshot| snapshot.image.next_offset() >= committed);
    if runtime.timeout(STEP_TIMEOUT, caught_up).await.is_err() {
        return Err("the metadata of this broker is behind the controller's".to_owned());
    }

    let snapshot = broker.snapshot_now();
    Ok(check_stop(node, partitions(&snapshot), &voters))
}

/// The quorum as its leader sees it.
async fn describe_quorum(parts: &Parts) -> Result<DescribedQuorum, String> {
    let (Some(member), Some(channel)) = (&parts.member, &parts.channel) else {
        return Err("the node has stopped".to_owned());
    };
    let Some(own) = member.metalog.describe().await else {
        return channel.describe_quorum().await;
    };

    let response = response_to_wire(&own, member.metalog.node_id().get(), 1);
    let mut described = response
        .topics
        .into_iter()
        .flat_map(|topic| topic.partitions);
    described
        .find(|quorum| quorum.high_watermark >= 0)
        .ok_or_else(|| "it was only just elected".to_owned())
}

fn partitions(snapshot: &Snapshot) -> Vec<PartitionState<'_>> {
    let mut all = Vec::new();
    for topic in snapshot.image.topics() {
        let settings = &snapshot.settings[&topic.id];
        for (index, partition) in &topic.partitions {
            all.push(PartitionState {
                topic: &topic.name,
                index: *index,
                replicas: &partition.replicas,
                isr: &partition.isr,
                min_insync_replicas: usize::try_from(settings.min_insync_replicas).unwrap_or(1),
            });
        }
    }
    all
}

/// The lines that say why a stop is not safe. Without `shows_topics` they only count partitions.
pub(super) fn explain(verdict: &StopVerdict, shows_topics: bool) -> String {
    let mut lines = Vec::new();
    for (heading, risks) in [
        (
            "not safe until other nodes have caught up:",
            &verdict.temporary,
        ),
        (
            "not safe without more replicas or voters:",
            &verdict.unavoidable,
        ),
    ] {
        if !risks.is_empty() {
            lines.push(heading.to_owned());
            list(risks, shows_topics, &mut lines);
        }
    }
    lines.join("\n")
}

fn list(risks: &[Risk], shows_topics: bool, lines: &mut Vec<String>) {
    let names_max = if shows_topics { PARTITIONS_LISTED } else { 0 };

    let mut partitions = 0;
    for risk in risks {
        let is_of_quorum = matches!(risk, Risk::NoMajority { .. });
        if !is_of_quorum {
            partitions += 1;
        }
        if is_of_quorum || partitions <= names_max {
            lines.push(format!("  {risk}"));
        }
    }

    if partitions > names_max {
        lines.push(format!("  partitions at risk in all: {partitions}"));
    }
}

#[cfg(test)]
mod tests {
    use milena_config::{ServerConfig, parse_properties};
    use milena_rpc::RpcClient;
    use milena_wire::Str;
    use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
    use milena_world::{Options, run_with};

    use super::*;
    use crate::Node;

    const PROPERTIES: &str = "process.roles=broker,controller\nnode.id=1\nlog.dirs=data\n\
        listeners=PLAINTEXT://n1:9092,CONTROLLER://n1:9093\n\
        advertised.listeners=PLAINTEXT://n1:9092\nhttp.listeners=\n\
        milena.log.journal.bytes=65536";

    /// The verdict of a single node that has two topics with two partitions each.
    async fn verdict_of_single_node(runtime: Runtime) -> StopVerdict {
        let settings = parse_properties(PROPERTIES, "the test").unwrap();
        let (config, _) = ServerConfig::new(settings).unwrap();
        let node = Node::start(&runtime, config).await.unwrap();

        let topic = |name| CreatableTopic {
            name: Str::from_static(name),
            num_partitions: 2,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![topic("orders"), topic("wages")],
            timeout_ms: 30_000,
            ..Default::default()
        };
        let client = RpcClient::connect(&runtime, "n1", 9092, "test")
            .await
            .unwrap();
        client.call(&request).await.unwrap();

        let parts = node.monitor().parts.with_now(|parts| parts.clone());
        verdict(&runtime, NodeId(1), &parts).await.unwrap()
    }

    #[test]
    fn the_verdict_covers_every_partition_of_every_topic() {
        let options = Options {
            buggify: false,
            ..Options::new(1, Duration::from_secs(60))
        };
        let result = run_with(options, |world| async move {
            let host = world.node("n1");
            host.disk("data");
            host.boot_idle();
            let verdict = host
                .run(verdict_of_single_node)
                .await
                .expect("the node runs");

            let text = explain(&verdict, true);
            for partition in ["orders-0", "orders-1", "wages-0", "wages-1"] {
                let risk = format!("{partition} would go offline");
                assert!(text.contains(&risk), "{text}");
            }
        });
        result.expect();
    }
}
