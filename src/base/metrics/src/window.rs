//! The recent past of a counter, for Kafka's gauges that are rates or averages.

use std::time::Duration;

/// Kafka's default for `metrics.sample.window.ms`.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(30);

/// Keeps two earlier readings of some totals. Only scrapes take readings, so it needs no timer.
#[derive(Debug)]
pub struct Window<T> {
    older: (Duration, T),
    newer: (Duration, T),
}

impl<T: Copy> Window<T> {
    /// Starts with the totals at the time `now`. Times count from any fixed moment.
    pub fn new(now: Duration, totals: T) -> Window<T> {
        Window {
            older: (now, totals),
            newer: (now, totals),
        }
    }

    /// Takes a reading, and returns an earlier one with its age. With regular scrapes it is 30 to 60
    /// seconds old, however many servers scrape.
    pub fn advance(&mut self, now: Duration, totals: T) -> (Duration, T) {
        if now.saturating_sub(self.newer.0) >= SAMPLE_INTERVAL {
            self.older = self.newer;
            self.newer = (now, totals);
        }

        let (then, earlier) = self.older;
        (now.saturating_sub(then), earlier)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_readings_do_not_shorten_the_window() {
        let mut window = Window::new(Duration::ZERO, 0);
        for second in 1..200 {
            let (age, earlier) = window.advance(Duration::from_secs(second), second);
            assert_eq!(earlier + age.as_secs(), second);
            assert!((second.min(30)..60).contains(&age.as_secs()), "{second}");
        }
    }
}
