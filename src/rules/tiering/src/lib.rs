//! The rules of tiered storage: what lies in the store, what to copy and what to delete.
