//! Exponential backoff with a maximum. Callers add randomness if they need it.

use std::time::Duration;

/// The wait after `failures` earlier failures in a row.
pub fn exponential_backoff(first: Duration, max: Duration, failures: u32) -> Duration {
    let times = 1u32.checked_shl(failures.min(31)).unwrap_or(u32::MAX);
    first.saturating_mul(times).min(max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backoff_doubles_up_to_a_maximum() {
        let wait = |failures| {
            exponential_backoff(Duration::from_millis(100), Duration::from_secs(1), failures)
                .as_millis()
        };
        assert_eq!(
            [0, 1, 2, 3, 4, 40, u32::MAX].map(wait),
            [100, 200, 400, 800, 1000, 1000, 1000]
        );
    }
}
