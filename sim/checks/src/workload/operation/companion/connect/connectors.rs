//! The user of Connect's REST API.

use milena_http::Method;
use serde_json::{Value, json};

use super::plugins::{COUNTERS, topic_of};
use crate::observation::OfCompanion;
use crate::plan::companions::{CONNECTORS, PARTITIONS, PLAIN_SOURCE};
use crate::workload::BROKERS_CHOICE;
use crate::workload::operation::companion::user::{AGAIN, User, json_of, text_of};

/// The source that writes exactly once, the other source, and the sink. Each has the class of the
/// same name.
pub(super) const NAMES: [&str; 3] = ["exact", PLAIN_SOURCE, "sink"];

/// Keeps the connectors running, and disturbs one after pauses of up to `pause_us`.
pub(super) async fn work(user: User, pause_us: u64) {
    user.did(CONNECTORS);
    while !user.is_over() {
        let Ok(states) = repair(&user).await else {
            user.runtime.sleep(AGAIN).await;
            continue;
        };

        user.pause(pause_us).await;

        // Exactly-once has the most to get wrong, so its source has two chances.
        let name = NAMES[user.random_below(4) as usize % NAMES.len()];
        if states.get(name).is_some() && !user.is_over() {
            disturb(&user, name).await;
        }
        user.runtime.sleep(AGAIN).await;
    }
}

async fn disturb(user: &User, name: &str) {
    let (method, rest) = match user.random_below(8) {
        0 => (Method::PUT, "/pause"),
        1 => (Method::PUT, "/stop"),
        2 => (Method::POST, "/restart?includeTasks=true"),
        3 => (Method::DELETE, ""),
        _ => return configure(user, name).await,
    };
    change(user, method, &format!("/connectors/{name}{rest}"), None).await;
}

/// Creates and resumes connectors as needed. Returns their states from before.
pub(super) async fn repair(user: &User) -> Result<Value, String> {
    let host = user.any_instance();
    let target = "/connectors?expand=status";
    let response = user.send(&host, Method::GET, target, None).await?;
    if !response.status().is_success() {
        let text = text_of(&response);
        return Err(format!("{host} does not list its connectors: {text}"));
    }

    let states = json_of(&response);
    for name in NAMES {
        let status = &states[name]["status"];
        if status.to_string().contains("FAILED") {
            let what = format!("a temporary fault has ended a task of {name}: {status}");
            user.report(OfCompanion::GaveUp(what));
        }

        match status["connector"]["state"].as_str() {
            None => configure(user, name).await,
            Some("RUNNING") => {}
            Some(_) => {
                let target = format!("/connectors/{name}/resume");
                change(user, Method::PUT, &target, None).await;
            }
        }
    }

    Ok(states)
}

/// Creates the connector, or gives it another number of tasks.
async fn configure(user: &User, name: &str) {
    let config = json!({
        "connector.class": name,
        "tasks.max": 1 + user.random_below(COUNTERS as u64),
        "errors.retry.delay.max.ms": 2000,
        "topics": format!("{},{}", topic_of(NAMES[0]), topic_of(NAMES[1])),
        "topic.creation.default.partitions": PARTITIONS,
        "topic.creation.default.replication.factor": BROKERS_CHOICE,
    });

    let target = format!("/connectors/{name}/config");
    change(user, Method::PUT, &target, Some(&config)).await;
}

/// Sends a valid request to any worker, once. It may meet a rebalance or a deletion.
async fn change(user: &User, method: Method, target: &str, body: Option<&Value>) {
    let host = user.any_instance();
    let Ok(response) = user.send(&host, method, target, body).await else {
        return;
    };

    if response.status() == 400 {
        let what = format!("{host} refuses {target}: {}", text_of(&response));
        user.report(OfCompanion::GaveUp(what));
    } else if response.status().is_success() {
        user.did("connectors: changed");
    }
}
