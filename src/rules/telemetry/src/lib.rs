//! Client telemetry (KIP-714): which metrics a client is asked for, whether its push is accepted,
//! and what a scrape shows of it. Pure: time and new ids are parameters.
//!
//! ```text
//! GetTelemetrySubscriptions → Subscriptions::of_client → Clients::subscribe
//! PushTelemetry             → Subscriptions::of_client → Clients::admit_push
//!                           → Push::decode → Clients::store
//! scrape                    → Clients::metrics → TelemetryMetrics::report
//! ```
//!
//! Matching and decoding can take long, so they need no access to [`Clients`]. Its memory is
//! bounded however many clients appear, and whatever they push.

mod client;
mod clients;
mod metrics;
mod otlp;
mod protobuf;
mod push;
mod subscriptions;
#[cfg(test)]
mod tests;

pub use client::Client;
pub use clients::Clients;
pub use metrics::TelemetryMetrics;
pub use push::{InvalidPush, Push};
pub use subscriptions::{Subscription, Subscriptions};
