//! The tasks with which a broker copies for its mirrors. The rules are in `milena-mirror-rules`.
//!
//! | task | on | job |
//! | --- | --- | --- |
//! | `router` | each broker | finds the source's leader of each partition that this broker leads |
//! | `fetcher` | each broker, for each broker of the source | fetches, and appends through a `link` |
//! | `metadata_sync` | the active broker with the lowest id | topics, settings, groups and ACLs |
//! | `opener` | each broker | the cut-over, which needs no source |
//!
//! Tasks are never cancelled, so an old one may overlap with its successor. Every append names the
//! leader epoch, the gate and the log end from which it was decided, and is refused otherwise.

mod fetcher;
mod leader;
mod link;
mod login;
mod metadata_sync;
mod opener;
mod router;
mod run;
mod status;
mod supervisor;

pub use supervisor::Copier;
