//! Connects to the source of a mirror, with the stored login or with one from a file of this node.
//!
//! Whoever may create a mirror chooses its address, and must not collect a node's secret there. So a
//! file lists the brokers that its login is for.

use milena_client::{Client, HostPort, SecuritySettings};
use milena_config::read_properties;
use milena_mirror_requests::source;

use crate::run::Run;

/// The setting of a node with the directory of the files.
pub(crate) const DIRECTORY: &str = "milena.mirror.logins.dir";
/// The key of a file with the addresses.
const BROKERS: &str = "milena.mirror.brokers";

/// The error is a sentence without secrets.
pub(crate) async fn connect(run: &Run) -> Result<Client, String> {
    let Run { runtime, login, .. } = run;
    let servers = &run.mirror.source.servers;

    // The controller that has stored the login may know fewer rules.
    login.check()?;
    let Some(name) = login.name_at_node() else {
        return Ok(source::connect(runtime, servers, login).await?);
    };

    let directory = run
        .logins_directory
        .as_ref()
        .ok_or(format!("{DIRECTORY} is not set"))?;
    let path = format!("{directory}/{name}.properties");
    let bytes = milena_tls::read_file(runtime, &path)
        .await
        .map_err(|error| format!("{path}: {error}"))?;
    let properties =
        read_properties(&bytes, &path).map_err(|_| format!("{path} is no properties file"))?;

    let listed = properties.iter().rfind(|property| property.key == BROKERS);
    let listed = listed.ok_or(format!(
        "{path} must list the brokers of the source in {BROKERS}"
    ))?;
    let mut brokers = Vec::new();
    for address in listed.value.split(',') {
        brokers.push(
            address
                .parse::<HostPort>()
                .map_err(|error| format!("{path}: {error}"))?,
        );
    }

    let settings = SecuritySettings::from_iter(
        properties
            .iter()
            .map(|property| (&property.key, &property.value)),
    );
    let security = settings
        .load(runtime)
        .await
        .map_err(|error| format!("{path}: {error}"))?;
    Ok(source::connect_with(
        runtime,
        servers,
        security.only_to(brokers),
    )?)
}
