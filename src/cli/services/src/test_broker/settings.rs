//! The configuration of a test's broker. It comes from the command line alone: a `KAFKA_…` variable
//! in a test's environment is meant for the application.

use std::path::Path;

use milena_config::{Origin, ServerConfig, Setting, parse_set};
use milena_node::services::is_secured;
use milena_terminal::Problem;
use milena_terminal::input::sources::read_settings;

use crate::usual_ports;

const LOGGER: &str = "milena::services::test_broker";

/// Defaults that let tests use short timeouts, and spare them waiting.
const QUICK: [(&str, &str); 8] = [
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.min.session.timeout.ms", "100"),
    ("offsets.topic.num.partitions", "1"),
    (
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        "1",
    ),
    ("transaction.state.log.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    // The journal only makes syncs faster.
    ("milena.log.journal.enable", "false"),
];

/// The keys that a user cannot set. A node that does not sync must never open a directory that
/// somebody keeps, nor hold the replicas of a real cluster.
pub const RESERVED: [&str; 9] = [
    "advertised.listeners",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "http.listeners",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "process.roles",
];

/// A node with the log directory `data`. `given`: the values of `--set`.
pub fn config(
    data: &Path,
    has_companions: bool,
    given: &[String],
) -> Result<ServerConfig, Problem> {
    let setting = |key: &str, value: &str| Setting {
        key: key.to_owned(),
        value: value.to_owned(),
        origin: Origin::CommandLine,
    };

    // A comma would make a list of other directories out of the path.
    let data = data.to_str().filter(|path| !path.contains(','));
    let data = data.ok_or("TMPDIR must be UTF-8, and have no comma")?;

    let mut settings = Vec::from(QUICK.map(|(key, value)| setting(key, value)));
    settings.push(setting("log.dirs", data));
    settings.push(setting("listeners", "PLAINTEXT://127.0.0.1:0"));
    if has_companions {
        settings.push(setting("http.listeners", &usual_ports::all_on_free_ports()));
    }

    for text in given {
        let parsed = parse_set(text).map_err(|error| format!("{text:?}: {error}"))?;
        let key = parsed.key.as_str();
        if RESERVED.contains(&key) {
            return Err(format!(
                "--set {key}: a test broker chooses this itself; use `milena serve`"
            ));
        }
        settings.push(parsed);
    }

    let (config, warnings) = ServerConfig::new(settings).map_err(|error| error.to_string())?;
    for warning in warnings {
        tracing::warn!(target: LOGGER, "{warning}");
    }

    if has_companions && is_secured(&config) {
        refuse_other_brokers(&config)?;
    }
    Ok(config)
}

/// The companion of a secured node can log in at the brokers that its own file names. With a file
/// from production, a test would change the connectors and queries there.
fn refuse_other_brokers(config: &ServerConfig) -> Result<(), Problem> {
    for file in [&config.http.connect_config, &config.http.sql_config] {
        for Setting { key, origin, .. } in read_settings(file.as_deref())? {
            if key == "bootstrap.servers" {
                return Err(format!(
                    "{origin}: remove `{key}`, since a test's companions must use its broker"
                ));
            }
        }
    }
    Ok(())
}
