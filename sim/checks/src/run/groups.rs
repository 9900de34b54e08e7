//! The final checks of consumer groups: once their members stop changing, each group becomes stable
//! and commits the ends of its partitions. Then the state of its coordinator is compared with the
//! records of the coordinator's partition.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{Client, ClientError, GroupState};
use milena_types::Offset;

use super::wait::{TIMEOUT, last_client, until};
use crate::observation::{Observation, OfGroup};
use crate::plan::groups::EXPIRY_JUMP_MS;
use crate::plan::{Plan, PlanPartition};
use crate::workload::{MemberPlan, RunContext, groups_without_members, live, replayed, told};

/// How often groups are described.
const DESCRIBE_INTERVAL: Duration = Duration::from_millis(200);
/// A group is stable when no assignment has changed for so long.
const STABLE: Duration = Duration::from_millis(600);

/// Within this time brokers look for expired offsets.
const EXPIRY_TIME: Duration = Duration::from_secs(1);

/// The ends of partitions.
type Ends = [(PlanPartition, Offset)];

/// Checks all groups of the plan.
pub(super) async fn check_groups(
    context: &RunContext,
    plan: &Plan,
    ends: &Ends,
) -> Result<(), String> {
    if !plan.has_groups() {
        return Ok(());
    }

    let (_, client) = last_client(context);
    let groups = groups(plan);
    for member in groups.values() {
        let ends = of_group(plan, member, ends);
        wait_until_settled(context, &client, member, &ends).await?;
    }

    if plan.offsets_expire() {
        check_offsets_stay(context, plan, &client, ends).await?;
    }

    compare_states(context, plan, &client).await?;

    context.members.end();
    let all_closed = || {
        let machines = context.members.machines();
        machines.iter().all(|(_, machine)| !machine.is_up())
    };
    let what = "a member of a group does not close its consumer";
    until(context, what, all_closed).await
}

/// The settings of each group, as its first member has them.
fn groups(plan: &Plan) -> BTreeMap<u16, MemberPlan> {
    let mut groups = BTreeMap::new();
    for member in plan.acts.iter().filter_map(MemberPlan::of) {
        groups.entry(member.key.group).or_insert(member);
    }
    groups
}

/// The partitions that a group reads, with their ends.
fn of_group(plan: &Plan, member: &MemberPlan, ends: &Ends) -> Vec<(PlanPartition, Offset)> {
    let topics: BTreeSet<u16> = member.topics(plan).collect();
    ends.iter()
        .filter(|(tp, _)| topics.contains(&tp.topic))
        .copied()
        .collect()
}

/// Waits until the group is stable and has committed the ends of all its partitions.
async fn wait_until_settled(
    context: &RunContext,
    client: &Client,
    member: &MemberPlan,
    ends: &Ends,
) -> Result<(), String> {
    let world = &context.cluster.world;
    let group = member.key.group;
    let id = Plan::group_id(group);
    let deadline = world.now() + TIMEOUT;

    loop {
        if context.members.running(group).is_empty() {
            live(context.clone(), member.another()).await;
        }

        let changes = context.members.changes(group);
        let problem = match find_problem(context, client, group, ends).await {
            Ok(None) => {
                world.sleep(STABLE).await;
                if context.members.changes(group) == changes {
                    break;
                }
                "its members get other partitions again and again".to_owned()
            }
            Ok(Some(problem)) => problem,
            Err(error) => error.to_string(),
        };

        if world.now() + TIMEOUT / 2 >= deadline {
            // the delays of `buggify!` sites can be longer than the plan's commit timeout, so that
            // no rebalance ends
            world.stop_buggify();
        }

        if world.now() >= deadline {
            return Err(format!(
                "group {id} is not at rest {TIMEOUT:?} after all faults were repaired: {problem}"
            ));
        }

        world.sleep(DESCRIBE_INTERVAL).await;
    }

    let partitions = ends.iter().map(|(tp, _)| *tp).collect();
    context.observe(&Observation::Group {
        group: id,
        what: OfGroup::AtEnd { partitions },
    });
    Ok(())
}

/// Requires that the offsets of groups with members do not expire: as much time passes for the
/// brokers as offsets are kept without members.
async fn check_offsets_stay(
    context: &RunContext,
    plan: &Plan,
    client: &Client,
    ends: &Ends,
) -> Result<(), String> {
    for member in context.cluster.members() {
        member.node.jump_wall(EXPIRY_JUMP_MS);
    }
    context.cluster.world.sleep(EXPIRY_TIME).await;

    for member in groups(plan).values() {
        let ends = of_group(plan, member, ends);
        let settled = wait_until_settled(context, client, member, &ends).await;
        settled.map_err(|what| {
            format!("{what}, after the time for which offsets are kept without members")
        })?;
    }

    context.observe(&Observation::Did {
        what: "kept offsets of a group with members",
    });
    Ok(())
}

/// What the group lacks to be stable and at the end.
async fn find_problem(
    context: &RunContext,
    client: &Client,
    group: u16,
    ends: &Ends,
) -> Result<Option<String>, ClientError> {
    let id = Plan::group_id(group);
    for (tp, end) in ends {
        if !context.members.has_reached(group, *tp, *end) {
            return Ok(Some(format!("no member has read {tp} up to {end}")));
        }
    }

    let mut described = client.describe_groups(&[&id]).await?;
    let Some(described) = described.remove(&id).transpose()? else {
        return Ok(Some("no answer".to_owned()));
    };

    let running = context.members.running(group).len();
    if described.state != GroupState::Stable || described.members.len() != running {
        let state = described.state;
        let members = described.members.len();
        return Ok(Some(format!(
            "it is {state:?} with {members} members, and {running} run"
        )));
    }

    let assigned = described
        .members
        .iter()
        .flat_map(|member| member.assignment.iter().flatten());
    let mut owned: Vec<String> = assigned.map(ToString::to_string).collect();
    owned.sort_unstable();

    let mut all: Vec<String> = ends.iter().map(|(tp, _)| tp.to_string()).collect();
    all.sort_unstable();
    if owned != all {
        return Ok(Some(format!(
            "its members have the partitions {owned:?} of {all:?}"
        )));
    }

    let committed = client
        .committed_offsets(&[&id])
        .await?
        .remove(&id)
        .transpose()?
        .unwrap_or_default();
    let committed: BTreeMap<String, Offset> = committed
        .into_iter()
        .map(|(partition, committed)| (partition.to_string(), committed.offset))
        .collect();
    for (tp, end) in ends {
        let offset = committed.get(&tp.to_string());
        if offset.is_none_or(|offset| offset < end) {
            return Ok(Some(format!(
                "it has committed {offset:?} of {tp}, which ends at {end}"
            )));
        }
    }

    Ok(None)
}

/// Compares the state of each group with the records of its partition. Nothing changes groups any
/// more, but their coordinators may still delete expired offsets.
async fn compare_states(context: &RunContext, plan: &Plan, client: &Client) -> Result<(), String> {
    let world = &context.cluster.world;
    let deadline = world.now() + TIMEOUT;
    let registers = groups_without_members(plan);
    let names: Vec<String> = groups(plan)
        .into_keys()
        .map(Plan::group_id)
        .chain(registers)
        .collect();

    loop {
        let states = async {
            let replayed = replayed(client, plan).await?;
            let told = told(client, &names).await?;
            Ok::<_, ClientError>((replayed, told))
        };
        let is_last = world.now() >= deadline;

        match states.await {
            Ok((mut replayed, told)) => {
                let mut pairs = Vec::new();
                for (group, told) in told {
                    let replayed = replayed.remove(&group).unwrap_or_default();
                    pairs.push((group, told, replayed));
                }

                if is_last || pairs.iter().all(|(_, told, replayed)| told == replayed) {
                    for (group, told, replayed) in pairs {
                        context.observe(&Observation::Group {
                            group,
                            what: OfGroup::State { told, replayed },
                        });
                    }
                    return Ok(());
                }
            }
            Err(error) if is_last => {
                return Err(format!("the state of groups cannot be read: {error}"));
            }
            Err(_) => {}
        }

        world.sleep(DESCRIBE_INTERVAL).await;
    }
}
