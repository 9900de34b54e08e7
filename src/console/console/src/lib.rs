//! The web console: static pages, and the JSON that they read. It is a client of any Kafka.
//!
//! [`Site`] is the HTTP service, with one [`Console`] for each cluster.
//!
//! A console reads its cluster with its own login, and asks the brokers for each request what the
//! user may see and do (`permissions`). A `sampler` keeps a short `history` of rates, sizes and
//! lags while someone looks. No request leaves state behind: a search or a tail is a series of
//! short requests, and each carries the cursor of the one before.

mod api;
mod assets;
mod call;
mod changes;
mod companions;
mod error;
mod history;
mod page;
mod permissions;
mod position;
mod records;
mod sampler;
mod secrets;
mod service;
mod site;

pub use call::Settings;
pub use service::Console;
pub use site::{Mount, Site};
