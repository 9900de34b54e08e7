//! The SQL server.
