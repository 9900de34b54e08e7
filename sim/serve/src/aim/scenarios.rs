//! Named scenarios: what applications meet in production, played while they run. A scenario that
//! finds nothing to act on fails, so that no test passes without its fault.

use std::time::Duration;

use milena_client::{GroupFilter, GroupMember, MemberRef, TransactionState};
use milena_metadata::Image;
use milena_runtime::BoxFuture;
use milena_types::NodeId;
use milena_types::internal_topics::is_internal;
use milena_wire::ApiKey;
use serde_json::{Value, json};

use super::report::open_transactions;
use super::stage::{HOLD_MAX, POLL_INTERVAL, Stage};
use crate::{BadRequest, Fields, Served};

/// How long a scenario waits for the cluster to recover.
const RECOVERY_MAX: Duration = Duration::from_secs(60);
/// How long a scenario waits for an application to do what it is about. Consumers commit every 5 s
/// by default.
const APPLICATION_MAX: Duration = Duration::from_secs(20);
/// The default of the fields `down`, `every` and `for`.
const USUAL_SPAN: Duration = Duration::from_secs(1);
const USUAL_ROUNDS: usize = 5;
const ROUNDS_MAX: usize = 100;
/// How long other clients have to send a request too, after the first one is held.
const GATHERING: Duration = Duration::from_millis(500);
const NOBODY_EXPELLED: &str = "no member could be removed from its group; the history says why";

type Played = Result<(), BadRequest>;

struct Scenario {
    name: &'static str,
    what: &'static str,
    play: for<'s> fn(&'s mut Stage, Fields) -> BoxFuture<'s, Played>,
}

const SCENARIOS: [Scenario; 5] = [
    Scenario {
        name: "rolling-restart",
        what: "each node in turn stops cleanly, stays `down`, and catches up",
        play: |stage, fields| Box::pin(rolling_restart(stage, fields)),
    },
    Scenario {
        name: "rebalance-storm",
        what: "each group loses a member, as by a session timeout, `rounds` times and `every` so \
               often",
        play: |stage, fields| Box::pin(rebalance_storm(stage, fields)),
    },
    Scenario {
        name: "frozen-leader",
        what: "the busiest leader, or `node`, freezes with its connections open, and wakes `for` \
               some time after it has been replaced",
        play: |stage, fields| Box::pin(frozen_leader(stage, fields)),
    },
    Scenario {
        name: "duplicated-delivery",
        what: "consumers lose their groups while their commits are on the way, so that the records \
               are delivered again",
        play: |stage, fields| Box::pin(duplicated_delivery(stage, fields)),
    },
    Scenario {
        name: "expired-transaction",
        what: "EndTxn requests are held until the coordinator has aborted their transactions for \
               their timeout",
        play: |stage, fields| Box::pin(expired_transaction(stage, fields)),
    },
];

/// `GET /scenarios`.
pub(super) fn list() -> Value {
    let listed = SCENARIOS.map(|scenario| json!({ "name": scenario.name, "what": scenario.what }));
    json!({ "scenarios": listed })
}

/// `POST /scenarios/NAME`. It answers with the steps when the scenario is over.
pub(super) async fn play(served: &Served, name: &str, fields: Fields) -> Result<Value, BadRequest> {
    let Some(scenario) = SCENARIOS.iter().find(|scenario| scenario.name == name) else {
        let names = SCENARIOS.map(|scenario| scenario.name);
        return Err(BadRequest::unknown("scenario", name, names));
    };

    let mut stage = Stage::enter(served, scenario.name)?;
    (scenario.play)(&mut stage, fields).await?;
    Ok(json!({ "scenario": name, "steps": stage.steps() }))
}

async fn rolling_restart(stage: &mut Stage, mut fields: Fields) -> Played {
    let down = fields.span("down")?.unwrap_or(USUAL_SPAN);
    fields.end(&["down"])?;

    let members: Vec<_> = stage.served.cluster.members().collect();
    for member in members {
        recovery(stage).await?;

        let incarnation = member.node.incarnation();
        member.stop(down);
        stage.did(format!("{} is told to stop", member.node.name()));

        let is_back = || member.is_up() && member.node.incarnation() > incarnation;
        stage
            .until("the node starts again", down + RECOVERY_MAX, is_back)
            .await?;
    }
    recovery(stage).await
}

async fn rebalance_storm(stage: &mut Stage, mut fields: Fields) -> Played {
    let rounds = fields.number("rounds")?.unwrap_or(USUAL_ROUNDS);
    let every = fields.span("every")?.unwrap_or(USUAL_SPAN);
    let group = fields.take("group");
    fields.end(&["rounds", "every", "group"])?;
    if !(1..=ROUNDS_MAX).contains(&rounds) {
        return Err(BadRequest::new(format!(
            "`rounds` is from 1 to {ROUNDS_MAX}"
        )));
    }

    let mut has_expelled = false;
    for round in 0..rounds {
        if round > 0 {
            stage.sleep(every).await?;
        }
        for (group, members) in groups_with_members(stage, group.as_deref()).await? {
            has_expelled |= expel(stage, &group, &members[round % members.len()]).await?;
        }
    }

    if !has_expelled {
        return Err(stage.ended(NOBODY_EXPELLED));
    }
    Ok(())
}

async fn frozen_leader(stage: &mut Stage, mut fields: Fields) -> Played {
    let longer = fields.span("for")?.unwrap_or(USUAL_SPAN);
    let target = fields.take("node");
    fields.end(&["for", "node"])?;
    if stage.served.cluster.members().count() < 3 {
        return Err(stage.ended("with fewer than three nodes, nobody can replace a leader"));
    }

    let target = match target {
        Some(target) => target,
        None => match stage.metadata(busiest_leader) {
            Some(node) => node.to_string(),
            None => return Err(stage.ended("no topic has a leader")),
        },
    };
    let leader = stage.served.find(&target)?;
    let name = leader.node.name();

    stage.freeze(&leader.node);
    stage.did(format!("{name} is frozen"));
    let is_replaced = || stage.metadata(|image| !image.is_active(leader.node_id()));
    stage
        .until("the node is fenced", RECOVERY_MAX, is_replaced)
        .await?;
    stage.did(format!("{name} is fenced, and leads nothing"));

    stage.sleep(longer).await?;
    stage.thaw();
    stage.did(format!("{name} is awake"));
    recovery(stage).await
}

async fn duplicated_delivery(stage: &mut Stage, fields: Fields) -> Played {
    fields.end(&[])?;

    stage.hold(ApiKey::OffsetCommit)?;
    stage.hold(ApiKey::TxnOffsetCommit)?;
    stage
        .until("a consumer commits", APPLICATION_MAX, || stage.held() > 0)
        .await?;
    stage.sleep(GATHERING).await?;

    let mut has_expelled = false;
    for (group, members) in groups_with_members(stage, None).await? {
        for member in &members {
            has_expelled |= expel(stage, &group, member).await?;
        }
    }
    if !has_expelled {
        return Err(stage.ended(NOBODY_EXPELLED));
    }

    stage.did(format!(
        "held commits that arrive too late: {}",
        stage.held()
    ));
    Ok(())
}

async fn expired_transaction(stage: &mut Stage, fields: Fields) -> Played {
    fields.end(&[])?;

    stage.hold(ApiKey::EndTxn)?;
    stage
        .until("a producer ends a transaction", APPLICATION_MAX, || {
            stage.held() > 0
        })
        .await?;
    stage.sleep(GATHERING).await?;

    let open = open_transactions(&stage.client).await;
    let open = open.map_err(|error| stage.ended(error))?;
    if open.is_empty() {
        return Err(stage.ended("no transaction is open"));
    }

    // After this the first request that was held goes on.
    let deadline = stage.now() + HOLD_MAX - 2 * GATHERING;
    for transaction in open {
        let id = &transaction.id;
        if stage.now() + transaction.timeout >= deadline {
            return Err(stage.ended(format!(
                "{id:?} would not expire within {HOLD_MAX:?}; lower its transaction.timeout.ms"
            )));
        }

        loop {
            let described = stage.client.describe_transaction(id).await;
            let now = described.map_err(|error| stage.ended(error))?;
            if now.state != TransactionState::Ongoing || now.started != transaction.started {
                stage.did(format!(
                    "{id:?} is {} after {:?}",
                    now.state, transaction.timeout
                ));
                break;
            }
            if stage.now() >= deadline {
                return Err(stage.ended(format!("{id:?} has not expired")));
            }
            stage.sleep(POLL_INTERVAL).await?;
        }
    }
    Ok(())
}

/// Waits until all nodes serve, and all replicas are in sync.
async fn recovery(stage: &Stage) -> Played {
    let healthy = stage.served.until_healthy().await;
    healthy.map_err(|problem| stage.ended(problem))
}

/// The node that leads the most partitions of applications.
fn busiest_leader(image: &Image) -> Option<NodeId> {
    let mut leaders = Vec::new();
    for topic in image
        .topics()
        .filter(|topic| !is_internal(topic.name.as_str()))
    {
        leaders.extend(
            topic
                .partitions
                .values()
                .filter_map(|partition| partition.leader),
        );
    }

    leaders.sort_unstable();
    let busiest = leaders
        .chunk_by(|left, right| left == right)
        .max_by_key(|led| led.len());
    busiest.map(|led| led[0])
}

/// The consumer groups that have members, or only the `wanted` one. Waits until there is one.
async fn groups_with_members(
    stage: &Stage,
    wanted: Option<&str>,
) -> Result<Vec<(String, Vec<GroupMember>)>, BadRequest> {
    let deadline = stage.now() + APPLICATION_MAX;
    loop {
        let listed = stage.client.list_groups(&GroupFilter::default()).await;
        let mut listed = listed.map_err(|error| stage.ended(error))?;
        listed.retain(|group| group.protocol_type == "consumer");

        let mut ids: Vec<String> = listed.into_iter().map(|group| group.id).collect();
        if let Some(wanted) = wanted {
            if stage.now() >= deadline && !ids.iter().any(|id| id == wanted) {
                return Err(BadRequest::unknown("consumer group", wanted, ids));
            }
            ids.retain(|id| id == wanted);
        }

        let described = stage.client.describe_groups(&ids).await;
        let mut groups = Vec::new();
        for (id, group) in described.map_err(|error| stage.ended(error))? {
            // A group that cannot be described has been deleted meanwhile.
            if let Ok(group) = group
                && !group.members.is_empty()
            {
                groups.push((id, group.members));
            }
        }

        if !groups.is_empty() {
            return Ok(groups);
        }
        if stage.now() >= deadline {
            return Err(stage.ended("no consumer group has a member"));
        }
        stage.sleep(POLL_INTERVAL).await?;
    }
}

/// Removes a member from its group. It learns that with its next request, and joins again.
/// Returns false if the coordinator has refused.
async fn expel(stage: &mut Stage, group: &str, member: &GroupMember) -> Result<bool, BadRequest> {
    let leaving = match &member.instance_id {
        Some(instance) => [MemberRef::Instance(instance.clone())],
        None => [MemberRef::Id(member.id.clone())],
    };
    let removed = stage
        .client
        .remove_members(group, &leaving, "a scenario")
        .await;
    let refused = removed.map_err(|error| stage.ended(error))?;

    let client = &member.client_id;
    stage.did(match refused.first() {
        None => format!("{client:?} is removed from group {group:?}"),
        Some((_, error)) => format!("{client:?} was not removed from group {group:?}: {error}"),
    });
    Ok(refused.is_empty())
}
