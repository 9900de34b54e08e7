//! `sim registry`, `sim connect` and `sim streams`: run seeds of a companion, one after the other.

use clap::Args;

use crate::RunResult;
use crate::registry::Counts;

#[derive(Args)]
pub(super) struct Seeds {
    /// The number of seeds
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    from: u64,
}

/// Returns whether all seeds passed.
pub(super) fn run(asked: &Seeds, execute: fn(u64) -> RunResult<Counts>) -> bool {
    let (mut sum, mut failed) = (Counts::new(), 0_u64);
    for seed in (0..asked.seeds).map(|number| asked.from.wrapping_add(number)) {
        let result = execute(seed);
        if let Some(failure) = result.failure {
            failed += 1;
            say!("seed {seed}: {failure}");
        }
        for (name, count) in result.value.into_iter().flatten() {
            *sum.entry(name).or_default() += count;
        }
    }
    say!("{} seeds, {failed} failed: {sum:?}", asked.seeds);
    failed == 0
}
