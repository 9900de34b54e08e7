//! Draws programs for Streams and SQL.

use milena_world::{Ratio, Salt, Stream};

use super::is_large;
use crate::plan::{Act, Plan, ServiceKind};
use crate::workload::companion::program::{
    Emit, Fold, Join, Operator, Program, Route, operation_of,
};

/// How many seeds have generated programs in place of the fixed ones.
const GENERATED: Ratio = Ratio::new(1, 2);
/// Half of the programs have one of these operators, whose results depend on stream time.
const TIMED: [Operator; 5] = [
    Operator::Tumbling,
    Operator::Hopping,
    Operator::Session,
    Operator::Sliding,
    Operator::SelfJoin,
];

/// Adds programs for `service` to some plans. Returns whether this is one of them.
pub(super) fn draw_programs(plan: &mut Plan, service: ServiceKind) -> bool {
    let random = &mut Stream::new(plan.seed, Salt::Workload, operation_of(service));
    if !random.chance(GENERATED) {
        return false;
    }

    let counts: &[u8] = if is_large(plan.seed) {
        &[1, 2, 2, 3]
    } else {
        &[1]
    };
    for id in 0..pick(random, counts) {
        let mut operators = pick(random, &[TIMED.as_slice(), Operator::ALL]).to_vec();
        if service == ServiceKind::Sql {
            operators.retain(|operator| !operator.is_of_streams_only());
        }

        // The operator stays, or those that take few of the other arguments would be rare.
        let operator = pick(random, &operators);
        let program = loop {
            let program = any_program(random, id, operator);
            if program.refusal(service).is_none() {
                break program;
            }
        };
        plan.acts
            .push(Act::new(0, 0, operation_of(service), program));
    }
    true
}

fn any_program(random: &mut Stream, id: u8, operator: Operator) -> Program {
    Program {
        id,
        keys: pick(random, &[4, 12, 12, 100]),
        backlog: pick(random, &[0, 30, 150]),
        pause_us: pick(random, &[500_000, 1_500_000]),
        late_ms: pick(random, &[0, 500, 2_000, 2_000, 5_000]),
        filter: pick(random, &[0, 0, 3, 7]),
        add: pick(random, &[0, 1, 50]),
        size_ms: pick(random, &[100, 300, 500, 1_000]),
        grace_ms: pick(random, &[0, 200, 1_000]),
        having: pick(random, &[0, 0, 3]),
        route: pick(random, Route::ALL),
        operator,
        fold: pick(random, &[Fold::Count, Fold::Sum, Fold::Sum]),
        join: pick(random, Join::ALL),
        emit: pick(random, Emit::ALL),
    }
}

fn pick<T: Copy>(random: &mut Stream, items: &[T]) -> T {
    items[random.below(items.len() as u64) as usize]
}
