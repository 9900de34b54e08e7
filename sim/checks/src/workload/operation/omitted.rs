//! The numbers that an [`Act`] may leave out if a program builds it. The text of a plan has them all.

use super::operation;
use crate::plan::Act;
use crate::plan::act::{COMPACT_GROUPS, MONITOR, RECREATE_TOPIC};
use crate::plan::security::{USER_FLOODS, USER_MIXES, USER_REQUESTS, USER_WORK};

/// Gives each number that `act` lacks its default.
pub(crate) fn add_omitted_numbers(act: &mut Act) {
    let Some(operation) = operation(&act.kind) else {
        return;
    };

    for key in operation.numbers {
        if !act.args.has(key) {
            act.args = std::mem::take(&mut act.args).with(key, default_of(&act.kind, key));
        }
    }
}

fn default_of(kind: &str, key: &str) -> u64 {
    match (kind, key) {
        ("delete-records", "percent") => 100,
        ("pipeline", "count") => 2,
        (COMPACT_GROUPS, "segment_bytes")
        | ("create-topic", "partitions")
        | ("crowd", "count" | "us")
        | ("delete-cleaned", "topics")
        | ("drip", "bytes" | "pause_us")
        | (MONITOR, "rounds" | "pause_us")
        | ("pipeline", "ids")
        | (RECREATE_TOPIC, "number" | "lives" | "batches" | "pause_us")
        | (USER_WORK | USER_REQUESTS | USER_MIXES | USER_FLOODS, "count") => 1,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use crate::plan::{Act, Args, Plan};
    use crate::run::{How, execute};

    #[test]
    fn an_operation_runs_with_the_defaults_of_omitted_numbers() {
        let text = "milena-plan form=2\nworld seed=1 safety_ms=1000\ntopic\n";
        let mut plan: Plan = text.parse().unwrap();
        let args = Args::new().with("count", 3);
        plan.acts.push(Act::new(500_000, 0, "crowd", args));

        let outcome = execute(plan, &How::default());
        assert_eq!(outcome.result.failure, None);
        assert!(outcome.counts.did.contains_key("crowd"));
    }
}
