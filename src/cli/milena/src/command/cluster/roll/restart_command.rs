//! Runs the user's command that restarts a node. The shell gets that command as it was typed. What
//! the cluster says of the node reaches it only in environment variables.

#![allow(
    clippy::disallowed_methods,
    reason = "the command line starts processes"
)]

use std::io;
use std::process::{Child, Command};

use milena_broker_admin::roll::Node;
use milena_terminal::Problem;

/// A restart command that was started. It is never killed, because that could leave the node down.
pub struct RestartCommand(Child);

impl RestartCommand {
    /// Starts `script` for `node`. Its output goes to standard error, so that JSON stays valid.
    pub fn start(script: &str, node: &Node) -> Result<RestartCommand, Problem> {
        check_host(node.host())?;

        Command::new("sh")
            .arg("-c")
            .arg(script)
            .env("MILENA_NODE_ID", node.id.to_string())
            .env("MILENA_NODE_HOST", node.host())
            .env("MILENA_NODE_ROLES", node.roles())
            .stdout(io::stderr())
            .spawn()
            .map(RestartCommand)
            .map_err(|error| format!("cannot run the restart command: {error}"))
    }

    /// Whether it has ended. Fails if it has failed.
    pub fn has_ended(&mut self) -> Result<bool, Problem> {
        match self.0.try_wait() {
            Ok(None) => Ok(false),
            Ok(Some(status)) if status.success() => Ok(true),
            Ok(Some(status)) => Err(format!("the restart command failed ({status})")),
            Err(error) => Err(format!("cannot wait for the restart command: {error}")),
        }
    }
}

/// A node can advertise any text as its host. A command may pass the variable on without quotes, or
/// to a program such as `ssh`, which takes options and starts another shell.
fn check_host(host: &str) -> Result<(), Problem> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:%".contains(&byte);
    if host.bytes().all(is_plain) && !host.starts_with('-') {
        Ok(())
    } else {
        Err(format!(
            "its host {host:?} is neither a name nor an address, so no command gets it"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_and_addresses_reach_a_command() {
        for host in ["kafka-1.example.org", "10.0.0.7", "fe80::1%eth0", "node_1"] {
            assert_eq!(check_host(host), Ok(()));
        }
        for host in ["a b", "a;b", "$(a)", "`a`", "*", "-v", "a\nb"] {
            assert!(check_host(host).is_err(), "{host}");
        }
    }
}
