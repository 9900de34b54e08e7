//! Metrics for Prometheus, without a global registry: several nodes can run in one process.
//!
//! A part of a node owns its [`Counter`]s and [`Latency`] histograms as plain fields. Gauges are not
//! stored at all. For each scrape the node makes a [`Report`], and every part adds what it has
//! counted and what its state says at that moment. So a series ends with the thing that it
//! describes.
//!
//! ```
//! use milena_metrics::{Counter, Metric, Report};
//!
//! const BYTES_IN: Metric = Metric::counter("bytes_in_total", "Bytes that producers sent.");
//!
//! let bytes_in = Counter::default();
//! bytes_in.inc_by(512);
//!
//! let mut report = Report::default();
//! report.add(&BYTES_IN, &[("topic", "orders")], bytes_in.get());
//! assert!(report.into_text().contains("bytes_in_total{topic=\"orders\"} 512\n"));
//! ```

mod latency;
mod metric;
mod report;
mod value;
mod window;

pub use latency::Latency;
pub use metric::Metric;
pub use prometheus_client::encoding::prometheus_text::CONTENT_TYPE;
pub use report::{DEFAULT_MAX_SERIES, LABEL_BYTES_MAX, Report};
pub use value::Value;
pub use window::Window;

/// A number that only grows, with `inc`, `inc_by` and `get`. Clones share the number.
pub type Counter = prometheus_client::metrics::counter::Counter<u64>;

/// A number that the owner of some state publishes, because a scrape cannot read that state. It has
/// `set`, `inc`, `dec` and `get`. Clones share the number.
pub type Gauge = prometheus_client::metrics::gauge::Gauge<i64>;
