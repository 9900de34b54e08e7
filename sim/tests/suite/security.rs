//! Users who send every kind of request, while their ACLs change and their node restarts.

use milena_sim::plan::Args;
use milena_sim::plan::security::SMALL_LIMITS;

use crate::support::{passes, passes_twice, plan};

const PLAN: &str = "\
world seed=1 safety_ms=5000 security=closed
topic
act at_us=0 client=0 kind=set-password user=ann number=0
act at_us=0 client=0 kind=create-acl user=ann permission=allow operation=all resource=topic:* host=any
act at_us=0 client=0 kind=user-work user=ann count=40 pause_us=200000 seed=1
act at_us=0 client=0 kind=user-requests user=guest listener=broker api=0 count=90 pause_us=10000 seed=2
act at_us=0 client=0 kind=user-requests user=guest listener=controller api=0 count=50 pause_us=10000 seed=3
act at_us=2000000 client=0 kind=delete-acls user=ann permission=any type=topic
fault at_us=3500000 kind=kill down_us=300000
";

#[test]
fn users_are_served_and_denied_as_their_acls_say() {
    let steps = [
        "user: answered",
        "user: denied",
        "user: denied what would harm others",
        "user: worked with all permissions",
    ];
    passes_twice(plan(PLAN), &steps);
}

#[test]
fn a_user_who_takes_everything_does_not_stop_another() {
    let mut knobs = Args::new();
    for (key, value) in SMALL_LIMITS {
        knobs = knobs.with(key, value);
    }
    let mut plan = plan(PLAN);
    plan.knobs = vec![knobs];

    let steps = [
        "user: hoarded producers",
        "user: hoarded groups",
        "user: hoarded share sessions",
        "user: hoarded request memory",
    ];
    passes(plan, &steps);
}
