//! Makes a node of a pod: its id, roles and addresses follow from the pod's number.

#![allow(
    clippy::disallowed_methods,
    reason = "the files are written before any node runs"
)]

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use milena_terminal::input::configuration::{Configuration, Configured};
use milena_terminal::output;

use super::error::{Error, Refusal};
use super::password::{self, Passwords};
use super::release::{
    CLIENT_PROPERTIES, Layout, SERVER_PROPERTIES, json_variable, options, variable,
};
use super::state::FOUNDED_FILE;

pub const SERVER_FILE: &str = "/etc/milena/server.properties";
pub const CLIENT_FILE: &str = "/etc/milena/client.properties";

/// Becomes `milena serve`, and so returns only an error.
pub fn run() -> Result<(), Error> {
    let layout: Layout = json_variable("CHART_LAYOUT")?;
    let pod = variable("POD_NAME")?;

    if !layout.rack_label.is_empty() && variable("KAFKA_BROKER_RACK")?.is_empty() {
        return Err(Refusal::NoRackLabel(layout.rack_label).into());
    }

    // Pod 0 may also have lost its volume. So even in a new release it founds the quorum only after
    // all other controllers have answered that they know none.
    let is_new = layout
        .new_cluster
        .unwrap_or(!Path::new(FOUNDED_FILE).exists());
    let if_empty = if number_of(&pod)? > 0 || layout.controllers == 0 {
        "join"
    } else if is_new {
        "found"
    } else {
        output::line(
            "With an empty volume, this pod waits for its cluster. The value newCluster=true lets \
             it found one.",
        );
        output::flush();
        "wait"
    };

    write(CLIENT_FILE, &variable(CLIENT_PROPERTIES)?)?;
    let mut serve = Command::new(std::env::current_exe()?);
    serve
        .args(["serve", "--if-empty", if_empty])
        .args(write_settings(&layout, &pod)?);

    // They may hold passwords, which a connector could read.
    serve
        .env_remove(SERVER_PROPERTIES)
        .env_remove(CLIENT_PROPERTIES);
    for name in password::COPY_VARIABLES {
        serve.env_remove(name);
    }

    if let Ok(Passwords { sent, second }) = Passwords::of_this_pod() {
        if second.is_none() && password::wanted().ok().as_ref() != Some(&sent) {
            output::problem(
                "the Secret of logins.secretName has changed, but the nodes keep their password \
                 until the next `helm upgrade`",
            );
        }
        // The user's settings may read the variable through a provider of their own.
        serve.env(password::VARIABLE, sent);
    }
    Err(Error::Exec(serve.exec()))
}

/// The configuration with which `pod` would start.
pub fn configuration(layout: &Layout, pod: &str) -> Result<Configured, Error> {
    options::<Configuration>(&write_settings(layout, pod)?)?
        .read(None)
        .map_err(Error::Command)
}

/// Writes a properties file. It gets the nodes' password, which `kubectl exec` has in no variable.
pub fn write(path: &str, properties: &str) -> Result<(), Error> {
    std::fs::write(path, password::fill_in(properties)?).map_err(|cause| Error::File {
        path: path.to_owned(),
        cause,
    })
}

/// Writes the properties of `pod`, and returns the options that read them.
fn write_settings(layout: &Layout, pod: &str) -> Result<Vec<String>, Error> {
    let shared = variable(SERVER_PROPERTIES)?;
    let number = number_of(pod)?;
    let id = layout.first_id + number;
    let is_controller = number < layout.controllers;
    let roles = match (layout.is_broker, is_controller) {
        (true, true) => "broker,controller",
        (true, false) => "broker",
        (false, _) => "controller",
    };

    // The value `env` may replace the listeners, or their addresses. A controller that it gives no
    // address keeps the chart's.
    let given_listeners = variable("KAFKA_LISTENERS").ok();
    let given_addresses = variable("KAFKA_ADVERTISED_LISTENERS").ok();

    let mut listeners = Vec::new();
    let mut advertised = Vec::from_iter(given_addresses.clone());
    for listener in &layout.listeners {
        let scheme = format!("{}://", listener.name);
        let has_role = if listener.is_of_controller {
            is_controller
        } else {
            layout.is_broker
        };
        if !has_role
            || given_listeners
                .as_ref()
                .is_some_and(|given| !given.contains(&scheme))
        {
            continue;
        }
        listeners.push(format!("{scheme}:{}", listener.port));

        if let Some(given) = &given_addresses
            && (given.contains(&scheme) || !listener.is_of_controller)
        {
            continue;
        }
        let host = match listener.host.as_deref() {
            None => format!("{pod}.{}", layout.domain),
            Some("") => machine()?,
            Some(pattern) => pattern.replace("{id}", &id.to_string()),
        };
        let port = listener
            .first_port
            .map_or(listener.port, |first| first + id);
        advertised.push(format!("{scheme}{host}:{port}"));
    }

    let listeners = format!("listeners={}", listeners.join(","));
    let advertised = format!("advertised.listeners={}", advertised.join(","));
    let content =
        format!("node.id={id}\nprocess.roles={roles}\n{listeners}\n{advertised}\n{shared}\n");
    write(SERVER_FILE, &content)?;

    Ok(vec![
        format!("--config={SERVER_FILE}"),
        format!("--set={advertised}"),
    ])
}

fn machine() -> Result<String, Error> {
    let address = variable("HOST_IP")?;
    Ok(if address.contains(':') {
        format!("[{address}]")
    } else {
        address
    })
}

fn number_of(pod: &str) -> Result<i32, Error> {
    let number = pod
        .rsplit_once('-')
        .and_then(|(_, number)| number.parse().ok());
    number.ok_or_else(|| Error::UnnumberedPod(pod.to_owned()))
}
