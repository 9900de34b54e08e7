//! Connectors that read changes from Postgres and write records to it.
