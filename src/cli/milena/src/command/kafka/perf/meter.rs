//! Measures how long records wait for their acknowledgement, and prints the figures.

use std::pin::pin;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use milena_bench::Histogram;
use milena_client::{Delivery, ProduceError};
use milena_runtime::{BoxFuture, Runtime, select};
use milena_terminal::output;
use milena_types::Instant;

use super::volume::Volume;
use crate::command::kafka::failure::Outcome;

pub struct Sent {
    pub at: Instant,
    pub bytes: usize,
    /// Whether there was a warm-up before this record.
    pub is_steady: bool,
}

pub struct Meter {
    runtime: Runtime,
    interval: Duration,
    /// Not a queue, in which a slow partition would add its latency to that of the others.
    waiting: FuturesUnordered<BoxFuture<'static, Result<Sent, ProduceError>>>,
    total: Period,
    steady: Option<Period>,
    has_announced_steady: bool,
    window: Period,
    lost: u64,
}

impl Meter {
    pub fn start(runtime: &Runtime, interval: Duration) -> Meter {
        let now = runtime.clock.now();
        Meter {
            runtime: runtime.clone(),
            interval,
            waiting: FuturesUnordered::new(),
            total: Period::new(now),
            steady: None,
            has_announced_steady: false,
            window: Period::new(now),
            lost: 0,
        }
    }

    pub fn watch(&mut self, sent: Sent, delivery: Delivery) {
        if sent.is_steady && self.steady.is_none() {
            self.steady = Some(Period::new(sent.at));
        }
        self.waiting
            .push(Box::pin(async move { delivery.await.map(|_| sent) }));
    }

    /// Waits for `work`, and meanwhile counts acknowledgements as they come.
    pub async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            select! {
                Some(result) = self.waiting.next() => self.count(result),
                done = &mut work => return done,
            }
        }
    }

    /// Waits for the last records, and prints the totals.
    pub async fn finish(mut self) -> Outcome {
        while let Some(result) = self.waiting.next().await {
            self.count(result);
        }

        let now = self.runtime.clock.now();
        output::line(self.total.summary("records", now));
        if let Some(steady) = &self.steady {
            output::line(steady.summary("steady state records", now));
        }

        match self.lost {
            0 => Ok(()),
            lost => Err(format!("records that were not acknowledged: {lost}").into()),
        }
    }

    fn count(&mut self, result: Result<Sent, ProduceError>) {
        let sent = match result {
            Ok(sent) => sent,
            Err(error) => {
                // The cause is usually the same for millions of records.
                self.lost += 1;
                if self.lost.is_power_of_two() {
                    output::progress(format_args!("ERROR {error} ({} so far)", self.lost));
                }
                return;
            }
        };

        let now = self.runtime.clock.now();
        self.total.add(&sent, now);
        self.window.add(&sent, now);
        if sent.is_steady
            && let Some(steady) = &mut self.steady
        {
            steady.add(&sent, now);
        }

        if now.since(self.window.start) >= self.interval {
            if self.steady.is_some() && !self.has_announced_steady {
                output::line("In steady state.");
                self.has_announced_steady = true;
            }
            output::line(self.window.progress(now));
            self.window = Period::new(now);
        }
    }
}

struct Period {
    start: Instant,
    volume: Volume,
    latencies: Histogram,
    latency_sum: Duration,
}

impl Period {
    fn new(start: Instant) -> Period {
        Period {
            start,
            volume: Volume::default(),
            latencies: Histogram::default(),
            latency_sum: Duration::ZERO,
        }
    }

    fn add(&mut self, sent: &Sent, now: Instant) {
        let latency = now.since(sent.at);
        self.volume.add(sent.bytes);
        self.latencies.add(latency, 1);
        self.latency_sum += latency;
    }

    fn progress(&self, now: Instant) -> String {
        let (records, mebibytes) = self.volume.rates(now.since(self.start));
        format!(
            "{} records sent, {records:.1} records/sec ({mebibytes:.2} MB/sec), {:.1} ms avg \
             latency, {:.1} ms max latency.",
            self.volume.records,
            self.average_ms(),
            self.quantile_ms(1.0),
        )
    }

    fn summary(&self, what: &str, now: Instant) -> String {
        let (records, mebibytes) = self.volume.rates(now.since(self.start));
        let [p50, p95, p99, p999] =
            [0.5, 0.95, 0.99, 0.999].map(|share| self.quantile_ms(share).floor());
        format!(
            "{} {what} sent, {records:.6} records/sec ({mebibytes:.2} MB/sec), {:.2} ms avg \
             latency, {:.2} ms max latency, {p50} ms 50th, {p95} ms 95th, {p99} ms 99th, {p999} \
             ms 99.9th.",
            self.volume.records,
            self.average_ms(),
            self.quantile_ms(1.0),
        )
    }

    fn average_ms(&self) -> f64 {
        self.latency_sum.as_secs_f64() * 1000.0 / self.volume.records.max(1) as f64
    }

    fn quantile_ms(&self, share: f64) -> f64 {
        self.latencies.quantile(share).as_secs_f64() * 1000.0
    }
}
