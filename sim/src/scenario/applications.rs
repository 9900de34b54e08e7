//! Applications: members of groups and transactional producers. Each has a machine of its own, and
//! a task there that takes the scenario's commands one by one.

use std::sync::{Arc, OnceLock};

use milena_client::Client;
use milena_runtime::sync::mpsc;
use milena_world::Node;

use super::cluster::{Failed, Output, ScenarioCluster, TIMEOUT};
use super::history::SharedHistory;
use super::orders::{Application, Order, Orders, Role};
use super::words::Command;
use crate::facts::note_sentence;

/// What the task of an application works with.
pub(super) struct Context {
    pub name: String,
    pub client: Client,
    pub history: SharedHistory,
    machine: Node,
}

impl Context {
    /// Adds to the story of the run what the application does, such as `processes “tea”`.
    pub fn tell(&self, action: &str) {
        note_sentence(&self.machine, &format!("{} {action}.", self.name), action);
    }
}

/// Starts the application `name` on a new machine.
pub(super) fn start<Fut>(
    cluster: &mut ScenarioCluster,
    name: &str,
    role: Role,
    main: impl FnOnce(Context, Orders) -> Fut,
) -> Result<(), Failed>
where
    Fut: Future<Output = ()> + Send + 'static,
{
    if cluster.has_machine(name) {
        return Err(Failed(format!("the name `{name}` is taken")));
    }
    cluster.first()?;

    let (orders, received) = mpsc::unbounded_channel();
    let context = Context {
        name: name.to_owned(),
        client: cluster.client(name),
        history: cluster.history.clone(),
        machine: cluster.client_node(name),
    };
    let task = main(context, received);
    drop(cluster.client_node(name).spawn("application", task));

    let application = Application { role, orders };
    cluster.applications.insert(name.to_owned(), application);
    Ok(())
}

/// Passes `command` to the application that its first word names.
pub(super) async fn order(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    order_of(cluster, command.word(0), command).await
}

/// Passes `command` to the application `name`, and waits for its output.
pub(super) async fn order_of(cluster: &ScenarioCluster, name: &str, command: &Command) -> Output {
    let Some(application) = cluster.applications.get(name) else {
        return Err(Failed(format!(
            "no application is called `{name}`; `join` and `begin` start one"
        )));
    };

    let verbs = match application.role {
        Role::Member => ["poll", "process", "commit", "leave"].as_slice(),
        Role::Producer(_) => &["begin", "consume", "send", "commit", "abort"],
    };
    if !verbs.contains(&command.verb.as_str()) {
        return Err(Failed(format!("{name} takes only {}", verbs.join(", "))));
    }

    let output = Arc::new(OnceLock::new());
    let order = Order {
        command: command.clone(),
        output: output.clone(),
    };
    if application.orders.send(order).is_err() {
        return Err(Failed(format!("{name} has ended")));
    }

    cluster.until(TIMEOUT, || output.get().is_some()).await;
    let late = || format!("{name} does not answer within {TIMEOUT:?}");
    Ok(output.get().cloned().unwrap_or_else(late))
}
