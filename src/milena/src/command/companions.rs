//! Runs the services of `http.listeners` in a child process, so that a panic in one cannot end the broker.
//!
//! The child gets its settings on standard input, where other users cannot see passwords. It ends when that
//! pipe closes, which also happens if the parent is killed.

#![allow(clippy::disallowed_methods, reason = "the command line starts processes and threads")]

use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use milena::Node;
use milena_config::{Origin, ServerConfig, Setting, broker_key};
use milena_runtime::Runtime;

use super::Problem;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const BACKOFF_MIN: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(30);

/// Whether the services use the key `name`.
pub fn is_key(name: &str) -> bool {
    broker_key(name).is_some()
        && ["http.", "milena.http.", "milena.registry."].iter().any(|start| name.starts_with(start))
}

/// What a node needs to start its child.
pub struct Companions {
    binary: PathBuf,
    /// Pairs of key and value, as one line of JSON.
    settings: String,
    /// The listener for the child: brokers can reach its advertised addresses.
    listener: String,
}

impl Companions {
    /// `None` if the node has no services. Fails if one of their addresses cannot be bound.
    pub async fn of(runtime: &Runtime, config: &ServerConfig) -> Result<Option<Companions>, Problem> {
        if config.http.registry.is_empty() {
            return Ok(None);
        }
        if !config.roles.broker {
            tracing::warn!("http.listeners is ignored, since this node is not a broker");
            return Ok(None);
        }
        for at in &config.http.registry {
            let bind = || runtime.network.listen(&at.host, at.port);
            if bind().await.is_err() {
                // the child of a node that was just killed may still be ending
                runtime.sleep(Duration::from_secs(1)).await;
                bind().await.map_err(|error| format!("http.listeners: {error}"))?;
            }
        }
        let settings = config.settings.iter().filter(|(key, ..)| is_key(key));
        Ok(Some(Companions {
            binary: std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?,
            settings: settings
                .map(|(key, value, _)| vec![key, value])
                .collect::<serde_json::Value>()
                .to_string(),
            listener: config.inter_broker_listener_name.clone(),
        }))
    }

    async fn run_child(&self, runtime: &Runtime, node: &Node) -> io::Result<ExitStatus> {
        let listener = node.broker_listeners().find(|(name, _)| *name == self.listener);
        let mut address = listener.map_or(node.address(), |(_, address)| address);
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        let mut command = Command::new(&self.binary);
        command.args(["registry", "--child", "--bootstrap", &address.to_string()]);
        // its own group, so that Ctrl-C reaches only the parent
        let mut child = KilledOnDrop(command.stdin(Stdio::piped()).process_group(0).spawn()?);
        writeln!(child.0.stdin.as_mut().expect("it is piped"), "{}", self.settings)?;
        loop {
            if let Some(status) = child.0.try_wait()? {
                return Ok(status);
            }
            runtime.sleep(POLL_INTERVAL).await;
        }
    }
}

/// Keeps the child running until the future is dropped. It never returns.
pub async fn supervise(runtime: &Runtime, companions: Option<Companions>, node: &Node) {
    let Some(companions) = companions else { return std::future::pending().await };
    let mut backoff = BACKOFF_MIN;
    loop {
        let started = runtime.clock.now();
        let end = companions.run_child(runtime, node).await;
        let reason = end.map_or_else(|error| error.to_string(), |status| status.to_string());
        if runtime.clock.now().since(started) > BACKOFF_MAX {
            backoff = BACKOFF_MIN;
        }
        tracing::error!("the registry ended ({reason}); it starts again in {backoff:?}");
        runtime.sleep(backoff).await;
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
}

/// All state of the child is in topics, so it needs no clean stop.
struct KilledOnDrop(Child);

impl Drop for KilledOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// In the child: returns the settings, and ends the process when the parent has ended.
pub fn attach_to_parent() -> Result<Vec<Setting>, Problem> {
    let line = io::stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    let pairs: Vec<(String, String)> =
        serde_json::from_str(&line).map_err(|_| "the parent process sent no settings")?;
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(0);
    });
    Ok(pairs.into_iter().map(|(key, value)| Setting { key, value, origin: Origin::CommandLine }).collect())
}
