//! Compiles the Rust examples of the manual as doc tests. Those of `docs/use/streams.md` run in the
//! tests of `milena-streams-core`.

#[doc = include_str!("../../../../docs/use/streams-running.md")]
mod streams_running {}
