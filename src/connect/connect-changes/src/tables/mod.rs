//! What the JDBC sinks do alike in every database: their keys, the row that a record becomes, and
//! the columns that a table needs for it. Pure.
//!
//! A database adds its SQL and its connection, as a [`plugin::Database`].

#![allow(missing_docs, reason = "only the crates of the databases use this one")]

pub mod evolution;
pub mod keys;
pub mod logical;
pub mod parameters;
pub mod plugin;
pub mod row;
pub mod settings;
pub mod unavailable;
pub mod value;
pub mod zones;
