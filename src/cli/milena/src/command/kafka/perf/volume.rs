//! Counts records and their bytes. Pure.

use std::time::Duration;

#[derive(Clone, Copy, Default)]
pub struct Volume {
    pub records: u64,
    bytes: u64,
}

impl Volume {
    pub fn add(&mut self, bytes: usize) {
        self.records += 1;
        self.bytes += bytes as u64;
    }

    /// Kafka's tools call them MB.
    pub fn mebibytes(self) -> f64 {
        self.bytes as f64 / f64::from(1 << 20)
    }

    /// The records and the mebibytes per second. A span counts as at least one millisecond.
    pub fn rates(self, span: Duration) -> (f64, f64) {
        let seconds = span.as_secs_f64().max(0.001);
        (self.records as f64 / seconds, self.mebibytes() / seconds)
    }
}
