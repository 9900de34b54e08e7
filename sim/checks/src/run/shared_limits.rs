//! The final check of a plan with small limits: one user takes all that it can get of each resource,
//! and another user must still be served.

use milena_runtime::Runtime;

use super::wait::last_client;
use crate::plan::Plan;
use crate::plan::security::{FETCH_RATE, HOARDER, NEIGHBOUR, PRODUCE_RATE, SMALL_REQUEST_BYTES};
use crate::workload::RunContext;
use crate::workload::security::{Answer, Operator, Resource, Tenant, UNLIMITED};

/// More than any small limit allows.
const HOARDED_MAX: u16 = 1_000;
/// Less than a user's share of any small limit.
const NEEDED: u16 = 5;

/// Each resource, and what a run that has checked it counts.
const RESOURCES: [(Resource, &str); 4] = [
    (Resource::Producers, "user: hoarded producers"),
    (Resource::Groups, "user: hoarded groups"),
    (Resource::ShareSessions, "user: hoarded share sessions"),
    (Resource::RequestMemory, "user: hoarded request memory"),
];

pub(super) async fn check_shared_limits(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if !plan.has_users() || !plan.has_small_limits() {
        return Ok(());
    }

    let (runtime, _) = last_client(context);
    let operator = Operator::new(context, &runtime);
    for user in [HOARDER, NEIGHBOUR] {
        for key in [PRODUCE_RATE, FETCH_RATE] {
            operator
                .set_quota(&[("user", Some(user))], key, Some(UNLIMITED))
                .await;
        }
    }

    for (resource, checked) in RESOURCES {
        // Only one broker is the leader or the coordinator.
        for broker in 0..plan.nodes {
            match ask_beside_hoarder(context, &runtime, broker, resource).await {
                Some(Answer::Granted) => {
                    context.cluster.did(checked);
                    break;
                }
                Some(Answer::Refused) => {
                    return Err(format!(
                        "a user gets no {resource:?}, because another has taken all"
                    ));
                }
                None => {}
            }
        }
    }
    Ok(())
}

/// What the neighbour gets once the hoarder is refused. `None` if it does not come to that.
async fn ask_beside_hoarder(
    context: &RunContext,
    runtime: &Runtime,
    broker: u16,
    resource: Resource,
) -> Option<Answer> {
    let hoarder = Tenant::connect(context, runtime, HOARDER, broker).await?;

    // The first upload gets all memory, and the second waits for it.
    let _uploads = match resource {
        Resource::RequestMemory => vec![
            hoarder.stall_upload(SMALL_REQUEST_BYTES).await?,
            hoarder.stall_upload(SMALL_REQUEST_BYTES).await?,
        ],
        _ => Vec::new(),
    };

    let mut taken = 0;
    while hoarder.take(resource, taken).await? == Answer::Granted {
        taken += 1;
        if taken == HOARDED_MAX {
            return None;
        }
    }

    let neighbour = Tenant::connect(context, runtime, NEIGHBOUR, broker).await?;
    for number in taken..taken + NEEDED {
        if neighbour.take(resource, number).await? == Answer::Refused {
            return Some(Answer::Refused);
        }
    }
    Some(Answer::Granted)
}
