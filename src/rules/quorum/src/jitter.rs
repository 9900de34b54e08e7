//! Random numbers from a seed that the shell provides. The same seed and events give the same
//! waits, so a run can be replayed. Not for secrets.

use std::time::Duration;

use milena_machine::{Rng, SplitMix64};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Jitter(SplitMix64);

impl Jitter {
    pub(crate) fn new(seed: u64) -> Jitter {
        Jitter(SplitMix64::new(seed))
    }

    /// A number below `bound`, which must not be 0.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        // A remainder, unlike `Choose::below`: the elections of saved seeds depend on it.
        self.0.next_u64() % bound.max(1)
    }

    /// A wait between `base` and twice `base`, so that voters whose waits start together do not end
    /// them together.
    pub(crate) fn election(&mut self, base: Duration) -> Duration {
        let nanos = u64::try_from(base.as_nanos()).unwrap_or(u64::MAX);
        base + Duration::from_nanos(self.below(nanos))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_is_between_once_and_twice_the_base() {
        let mut jitter = Jitter::new(7);
        let base = Duration::from_millis(1000);
        let waits: Vec<Duration> = (0..100).map(|_| jitter.election(base)).collect();
        assert!(waits.iter().all(|wait| (base..base * 2).contains(wait)));
        assert!(
            waits.iter().min().unwrap() < &(base * 11 / 10)
                && waits.iter().max() > Some(&(base * 19 / 10))
        );
    }
}
