//! The final checks of security: no file has the mark of a forbidden request, and a user who is
//! given all permissions and small quotas can work.

use std::time::Duration;

use milena_security::acl::Permission;

use super::wait::{TIMEOUT, last_client};
use crate::observation::Observation;
use crate::plan::Plan;
use crate::plan::security::{FETCH_RATE, PRINCIPALS, PRODUCE_RATE, SCRAM_USERS};
use crate::workload::RunContext;
use crate::workload::security::{Operator, User, WORK, all_acls, allow_all, report_marks};

/// The last quotas in bytes per second. No batch fits into a window of that of consumers.
const LAST_RATES: [(&str, f64); 2] = [(PRODUCE_RATE, 1_000.0), (FETCH_RATE, 100.0)];
/// The number of a password that seeds do not draw.
const LAST_PASSWORD: u64 = 1_000;
/// The pause between two attempts of the user.
const AGAIN: Duration = Duration::from_millis(100);
/// How often everything is permitted again, in case an older change arrives late.
const PERMIT_INTERVAL: Duration = Duration::from_secs(10);

pub(super) async fn check_security(context: &RunContext, plan: &Plan) -> Result<(), String> {
    if !plan.has_users() {
        return Ok(());
    }

    report_marks(context);

    let (runtime, _) = last_client(context);
    let operator = Operator::new(context, &runtime);
    operator.delete_spare_topics().await;

    // No operator replaces a corrupted leader of the users' topics.
    if context.cluster.excuses.now().is_repairing(None) {
        return Ok(());
    }

    let name = PRINCIPALS[(plan.seed % 3) as usize];
    let mut user = User::new(context, &runtime, name, plan.seed);
    let world = &context.cluster.world;
    let deadline = world.now() + TIMEOUT;
    let mut next_permit = world.now();

    for work in WORK {
        for broker in (0..plan.nodes).cycle() {
            if world.now() >= next_permit {
                permit_everything(&operator, name).await;
                next_permit = world.now() + PERMIT_INTERVAL;
            }

            let broker = context.cluster.members().nth(usize::from(broker));
            if user
                .succeeds(broker.expect("it is in the plan"), work)
                .await
            {
                break;
            }

            if world.now() >= deadline {
                return Err(format!(
                    "a user with all permissions does not succeed with {} within {TIMEOUT:?} \
                     after all faults were repaired",
                    work.0.name()
                ));
            }
            world.sleep(AGAIN).await;
        }
    }

    context.observe(&Observation::Did {
        what: "user: worked with all permissions",
    });
    Ok(())
}

/// If a step fails, the user fails too, and this is called again.
async fn permit_everything(operator: &Operator, user: &'static str) {
    operator.set_up().await;
    operator.delete_acls(all_acls(Permission::Deny)).await;
    for resource in ["topic:*", "group:*"] {
        operator.create_acl(allow_all(user, resource)).await;
    }

    if SCRAM_USERS.contains(&user) {
        operator.set_password(user, LAST_PASSWORD).await;
    }
    for (key, rate) in LAST_RATES {
        operator
            .set_quota(&[("user", Some(user))], key, Some(rate))
            .await;
    }
}
