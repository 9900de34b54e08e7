//! Exponential backoff with a maximum, randomized by up to 20% so that clients do not reconnect at
//! the same moment (KIP-580). The caller passes the random number.

use std::time::Duration;

use milena_machine::exponential_backoff;

/// The wait after `failures` earlier failures. `random` spreads it; `u64::MAX / 2` does not change
/// it.
pub(crate) fn backoff(initial: Duration, max: Duration, failures: u32, random: u64) -> Duration {
    let spread = 0.8 + 0.4 * (random as f64 / u64::MAX as f64);
    exponential_backoff(initial, max, failures).mul_f64(spread)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backoff_doubles_up_to_a_maximum_and_is_randomized() {
        let first = Duration::from_millis(100);
        let most = Duration::from_secs(1);

        for (failures, expected) in [
            (0, 100),
            (1, 200),
            (2, 400),
            (3, 800),
            (4, 1000),
            (40, 1000),
        ] {
            let low = backoff(first, most, failures, 0).as_millis();
            let high = backoff(first, most, failures, u64::MAX).as_millis();
            assert_eq!(
                (low, high),
                (expected * 8 / 10, expected * 12 / 10),
                "{failures}"
            );
        }
    }
}
