//! A partition's segments in an object store.
