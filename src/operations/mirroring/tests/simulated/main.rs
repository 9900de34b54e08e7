//! Two clusters in one simulated world, and a mirror between them.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    reason = "the environment chooses seeds and logs"
)]
#![recursion_limit = "256"]

mod lab;
mod seeds;
mod site;
mod stops;
