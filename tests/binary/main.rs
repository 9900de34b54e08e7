//! Tests of the real binary as a process. They are one program, because each program links the
//! product.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "tests use real processes and files"
)]

mod bench;
mod broker_metrics;
mod cluster;
mod command_line;
mod configuration;
mod connect;
mod console;
mod directories;
mod doctor;
mod dynamic_settings;
mod feature_levels;
mod founding;
mod group_command;
mod groups;
mod health;
mod journal;
mod kcat;
mod listeners;
mod logs;
mod maintenance;
mod manual;
mod open_files;
mod producer_state;
mod queues;
mod recovery;
mod registry;
mod replication;
mod security;
mod serve;
mod service_metrics;
mod sql;
mod stored_data;
mod stored_settings;
mod support;
mod tiering;
mod tiering_mistakes;
mod tiering_trouble;
mod version_flag;
mod versions;
