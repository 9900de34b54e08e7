//! Spans of time, as scenarios and the requests to a served cluster write them.

use std::time::Duration;

/// `5s`, `20ms`, `3m`, `1h`.
pub fn span(text: &str) -> Option<Duration> {
    // Milliseconds come before seconds, because they also end in `s`.
    for (unit, unit_ms) in [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000)] {
        if let Some(number) = text.strip_suffix(unit) {
            let number: u64 = number.parse().ok()?;
            return number.checked_mul(unit_ms).map(Duration::from_millis);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_have_units() {
        assert_eq!(span("20ms"), Some(Duration::from_millis(20)));
        assert_eq!(span("2h"), Some(Duration::from_secs(7_200)));
        assert_eq!((span("20"), span("ms"), span("-1s")), (None, None, None));
    }
}
