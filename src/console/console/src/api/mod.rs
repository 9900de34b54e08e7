//! The JSON of the pages, with one file for each kind of resource.

pub mod access;
pub mod backups;
pub mod cluster;
pub mod connectors;
pub mod explain;
pub mod groups;
pub mod healing;
mod health;
mod mirrors;
pub mod problems;
pub mod schemas;
mod settings;
pub mod sql;
pub mod tiering;
pub mod topics;
pub mod transactions;
