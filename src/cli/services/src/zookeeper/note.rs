//! The file beside the data that says that this node has seen another broker. Without it, brokers
//! that restart would take turns, and each would accept records while the others are down.

#![allow(
    clippy::disallowed_methods,
    reason = "the note is kept outside the node"
)]

use std::{fs, io};

use milena_config::ServerConfig;
use milena_terminal::Problem;
use milena_terminal::input::sources;

fn path(config: &ServerConfig) -> String {
    format!("{}/milena-other-broker", config.metadata_log_dir)
}

pub fn read(config: &ServerConfig) -> Option<String> {
    fs::read_to_string(path(config)).ok()
}

pub fn write(config: &ServerConfig, evidence: &str) -> io::Result<()> {
    fs::create_dir_all(&config.metadata_log_dir)?;
    fs::write(path(config), evidence)
}

/// For a node that names no ZooKeeper any more. Fails if it would still stay apart from the others.
pub fn check_cure(config: &ServerConfig) -> Result<(), Problem> {
    if read(config).is_none() {
        return Ok(());
    }

    let directory = &config.metadata_log_dir;
    if !sources::is_formatted(directory) {
        // Only an empty directory can be formatted.
        return fs::remove_file(path(config)).map_err(|error| format!("{directory}: {error}"));
    }

    // Compose keeps volumes when it replaces a container, and the voters in a log win over those
    // in the settings.
    if config
        .quorum
        .voters
        .iter()
        .any(|voter| voter.id != config.node_id)
    {
        return Err(format!(
            "{directory} holds a cluster of this node alone, which cannot join other voters: give \
             the node an empty volume, or remove controller.quorum.voters to read its records"
        ));
    }
    Ok(())
}
