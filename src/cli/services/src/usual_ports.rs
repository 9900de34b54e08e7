//! Adds companions to `http.listeners`, on loopback at their usual ports: all of this build for
//! `--all`, and the console for a node that nobody has configured.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the command line tries ports before any node runs"
)]

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use milena_config::{Origin, Setting};

const LOGGER: &str = "milena::services::usual_ports";

const HTTP_LISTENERS: &str = "http.listeners";

/// How long the child of a node that was just killed may still hold its port.
const CHILD_EXIT_TIME: Duration = Duration::from_millis(300);

const CONSOLE: &str = "console";

/// The companions of this build, with the ports of their originals.
const USUAL_PORTS: &[(&str, u16)] = &[
    #[cfg(feature = "registry")]
    ("registry", 8081),
    #[cfg(feature = "connect")]
    ("connect", 8083),
    #[cfg(feature = "sql")]
    ("sql", 8088),
    #[cfg(feature = "console")]
    (CONSOLE, 8080),
];

/// Adds the companions to which `settings` give no address. One whose port is taken is left out,
/// with a warning.
pub fn add_all(settings: &mut Vec<Setting>) {
    add(settings, USUAL_PORTS);
}

/// A value of `http.listeners` with all companions, at ports that the system selects.
pub(crate) fn all_on_free_ports() -> String {
    let entries = USUAL_PORTS
        .iter()
        .map(|(name, _)| format!("{name}://127.0.0.1:0"));
    Vec::from_iter(entries).join(",")
}

/// Adds the console, unless `settings` name the HTTP listeners, even as an empty list. Nor does a
/// node get it whose port the system selects: many of those can run on one machine.
pub fn add_console(settings: &mut Vec<Setting>) {
    let is_decided = settings.iter().any(|setting| setting.key == HTTP_LISTENERS);
    let listeners = entries(settings, "listeners");
    if is_decided || listeners.iter().any(|entry| entry.ends_with(":0")) {
        return;
    }

    if let Some(console) = USUAL_PORTS.iter().find(|(name, _)| *name == CONSOLE) {
        add(settings, &[*console]);
    }
}

fn add(settings: &mut Vec<Setting>, companions: &[(&str, u16)]) {
    let (listeners, warnings) = with_companions(settings, companions, try_port);
    for warning in warnings {
        tracing::warn!(target: LOGGER, "{warning}");
    }

    settings.push(Setting {
        key: HTTP_LISTENERS.to_owned(),
        value: listeners.join(","),
        origin: Origin::CommandLine,
    });
}

/// The line of a banner that tells of `--all`; none if this build has no companion.
pub fn hint() -> Option<String> {
    let mut names: Vec<&str> = USUAL_PORTS.iter().map(|(name, _)| *name).collect();
    names.retain(|name| *name != CONSOLE);
    if names.is_empty() {
        return None;
    }
    Some(format!(
        "--all also starts these services: {}",
        names.join(", ")
    ))
}

/// The entries of `http.listeners`, and a warning for each companion that is left out.
fn with_companions(
    settings: &[Setting],
    companions: &[(&str, u16)],
    try_port: impl Fn(u16) -> io::Result<()>,
) -> (Vec<String>, Vec<String>) {
    let mut listeners = entries(settings, HTTP_LISTENERS);
    let mut warnings = Vec::new();

    // The node has not bound these yet, so their ports still look free.
    let own = [listeners.clone(), entries(settings, "listeners")].concat();

    for (name, port) in companions {
        let scheme = format!("{name}://");
        let is_given = |entry: &String| entry.to_ascii_lowercase().starts_with(&scheme);
        if listeners.iter().any(is_given) {
            continue;
        }

        let is_own = own.iter().any(|entry| entry.ends_with(&format!(":{port}")));
        let tried = if is_own {
            Err(io::Error::other("another listener of this node has it"))
        } else {
            try_port(*port)
        };

        match tried {
            Ok(()) => listeners.push(format!("{scheme}127.0.0.1:{port}")),
            Err(error) => warnings.push(format!(
                "{name} does not start, because port {port} is not free ({error}): give it \
                 another with --set {HTTP_LISTENERS}={scheme}127.0.0.1:PORT"
            )),
        }
    }

    (listeners, warnings)
}

/// The entries of the list `key`.
fn entries(settings: &[Setting], key: &str) -> Vec<String> {
    let last = settings.iter().rev().find(|setting| setting.key == key);
    let list = last.map_or("", |setting| setting.value.as_str());

    list.split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
        .map(str::to_owned)
        .collect()
}

fn try_port(port: u16) -> io::Result<()> {
    let bind = || TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map(drop);
    bind().or_else(|_| {
        std::thread::sleep(CHILD_EXIT_TIME);
        bind()
    })
}

#[cfg(all(test, feature = "connect", feature = "console", feature = "sql"))]
mod tests {
    use milena_config::parse_set;

    use super::*;

    #[test]
    fn a_given_address_stays_and_the_others_get_their_usual_ports() {
        let settings = [parse_set("http.listeners= Registry://10.0.0.1:81 ,").unwrap()];

        let (listeners, warnings) = with_companions(&settings, USUAL_PORTS, |_| Ok(()));

        assert_eq!(
            listeners,
            [
                "Registry://10.0.0.1:81",
                "connect://127.0.0.1:8083",
                "sql://127.0.0.1:8088",
                "console://127.0.0.1:8080"
            ]
        );
        assert!(warnings.is_empty());
    }

    #[test]
    fn a_companion_whose_port_is_taken_is_left_out_with_a_warning() {
        let settings = [parse_set("listeners=PLAINTEXT://:8088").unwrap()];
        let try_port = |port| match port {
            8081 => Err(io::ErrorKind::AddrInUse.into()),
            _ => Ok(()),
        };

        let (listeners, warnings) = with_companions(&settings, USUAL_PORTS, try_port);

        assert_eq!(
            listeners,
            ["connect://127.0.0.1:8083", "console://127.0.0.1:8080"]
        );
        assert!(warnings[0].starts_with("registry does not start, because port 8081"));
        assert!(warnings[1].starts_with("sql does not start, because port 8088"));
    }
}
