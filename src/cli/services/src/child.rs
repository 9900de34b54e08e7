//! A service as the child of `milena serve`: the settings that it is given, and how it gets them.

#![allow(clippy::disallowed_methods, reason = "a thread watches standard input")]

use std::io;

use milena_config::{Endpoint, HttpConfig, HttpUser, Settings, broker_key};
#[cfg(feature = "connect")]
use milena_connect::OwnSecrets;
use milena_http::Url;
use milena_terminal::Problem;
use milena_tls::TlsConnector;
use serde_json::Value;

use crate::node_login::{self, NodeLogin};

/// Whether the service with this command uses the key `name`.
pub(crate) fn is_key(command: &str, name: &str) -> bool {
    let own = format!("milena.{}.", command.trim_end_matches("-server"));
    broker_key(name).is_some()
        && [
            "http.",
            "milena.http.",
            "milena.metrics.",
            "milena.audit.",
            &own,
        ]
        .iter()
        .any(|start| name.starts_with(start))
}

/// What a child learns from its parent.
pub(crate) struct Parent {
    /// The node's settings that concern the service.
    pub settings: Settings,
    /// Set if the node is secured.
    pub login: Option<NodeLogin>,
    /// The node's files and variables. Only the Connect worker is told them.
    #[cfg(feature = "connect")]
    pub own_secrets: OwnSecrets,
}

/// Reads what the parent sends, and ends the process when the parent has ended.
pub(crate) fn attach_to_parent() -> Result<Parent, Problem> {
    const SILENT: &str = "the parent process sent no settings";

    // When memory runs out, Linux ends the largest process, which may be the broker. The highest
    // score makes it end this one first. Other systems have no such file.
    let _ = std::fs::write("/proc/self/oom_score_adj", "1000");

    let line = io::stdin()
        .lines()
        .next()
        .and_then(Result::ok)
        .unwrap_or_default();
    let message: Value = serde_json::from_str(&line).map_err(|_| SILENT)?;

    when_input_closes(|| {
        milena_terminal::logging::flush();
        std::process::exit(0);
    });

    let settings = node_login::settings(&message["settings"]).ok_or(SILENT)?;
    let login = match message.get("node") {
        Some(node) => Some(NodeLogin::from_json(node).ok_or(SILENT)?),
        None => None,
    };
    let (settings, _) = Settings::from(settings).map_err(|error| error.to_string())?;
    milena_terminal::logging::audit_to(settings.get("milena.audit.log"))?;

    #[cfg(feature = "connect")]
    let own_secrets: Option<OwnSecrets> =
        serde_json::from_value(message["own_secrets"].clone()).map_err(|_| SILENT)?;
    Ok(Parent {
        settings,
        login,
        #[cfg(feature = "connect")]
        own_secrets: own_secrets.unwrap_or_default(),
    })
}

/// Calls `action` on another thread once standard input has ended. A pipe from the parent ends with
/// the parent, on every system and even after SIGKILL.
pub(crate) fn when_input_closes(action: impl FnOnce() + Send + 'static) {
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        action();
    });
}

/// The topics that the file of the node's Connect worker names with one of `keys`.
#[cfg(any(feature = "console", feature = "rest"))]
pub(crate) fn connect_topics(http: &HttpConfig, keys: &[&str]) -> Result<Vec<String>, Problem> {
    use milena_config::Setting;
    use milena_terminal::input::sources;

    let mut topics = Vec::new();
    for Setting { key, value, .. } in sources::read_settings(http.connect_config.as_deref())? {
        if keys.contains(&key.as_str()) {
            topics.push(value.trim().to_owned());
        }
    }
    Ok(topics)
}

/// The URL of another service of the same node, which listens at `addresses`.
pub fn sibling_url(
    http: &HttpConfig,
    addresses: &[Endpoint],
    user: Option<&HttpUser>,
) -> Option<Url> {
    let mut address = addresses.iter().find(|address| address.port != 0)?.clone();
    if ["", "0.0.0.0", "::"].contains(&address.host.as_str()) {
        "127.0.0.1".clone_into(&mut address.host);
    }

    let url = match http.tls.clone() {
        Some(tls) => {
            // The certificate need not name the address at which this machine reaches itself.
            let url: Url = format!("https://{address}").parse().ok()?;
            url.with_tls(TlsConnector::pinned(tls))
        }
        None => address.to_string().parse().ok()?,
    };

    Some(match user {
        Some(user) => url.with_user(&user.name, &user.password),
        None => url,
    })
}
