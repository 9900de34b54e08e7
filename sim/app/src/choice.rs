//! Which seeds or which plan a test runs, and the variables that overrule the test.

use std::ops::Range;
use std::{env, fs};

/// The variable that names the file of a plan to run.
pub(super) const PLAN_VARIABLE: &str = "MILENA_SIM_PLAN";
/// The variable with the seeds to run: `7`, or `0..1000`.
const SEEDS_VARIABLE: &str = "MILENA_SIM_SEEDS";

/// What to run.
#[derive(Clone)]
pub(super) enum Choice {
    Seeds(Range<u64>),
    /// The text of a plan.
    Plan(String),
}

impl Choice {
    /// What the variables of the process ask for, if anything.
    pub(super) fn of_environment() -> Result<Option<Choice>, String> {
        if let Some(file) = env::var_os(PLAN_VARIABLE) {
            let text = fs::read_to_string(&file)
                .map_err(|error| format!("{PLAN_VARIABLE}={}: {error}", file.display()))?;
            return Ok(Some(Choice::Plan(text)));
        }

        let Some(text) = env::var_os(SEEDS_VARIABLE) else {
            return Ok(None);
        };
        match text.to_str().and_then(seeds_of) {
            Some(seeds) => Ok(Some(Choice::Seeds(seeds))),
            None => Err(format!(
                "{SEEDS_VARIABLE}={} is not a seed, such as 7, or a range, such as 0..1000",
                text.display()
            )),
        }
    }
}

fn seeds_of(text: &str) -> Option<Range<u64>> {
    if let Some((first, end)) = text.split_once("..") {
        return Some(first.parse().ok()?..end.parse().ok()?);
    }

    let seed: u64 = text.parse().ok()?;
    Some(seed..seed.checked_add(1)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_one_number_or_a_range() {
        assert_eq!(seeds_of("7"), Some(7..8));
        assert_eq!(seeds_of("0..1000"), Some(0..1000));
        for text in ["", "x", "1..", "-1", "18446744073709551615"] {
            assert_eq!(seeds_of(text), None, "{text}");
        }
    }
}
