//! Tests that sweep many runs each, which takes minutes. `cargo xtask qualify sweeps` runs them.

mod disk_faults;
mod fencing;
mod log_directories;
mod replication;
