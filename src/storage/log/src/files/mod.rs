//! The small files of a log and of a log directory, and how such a file is replaced atomically.

pub mod checkpoint;
pub mod copied;
pub(crate) mod listing;
pub mod meta_properties;
pub mod partition_metadata;
