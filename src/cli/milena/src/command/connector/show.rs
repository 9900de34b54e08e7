//! Prints the answers of Connect for people.

use milena_admin::connectors::mistakes;
use milena_terminal::input::time::show_time;
use milena_terminal::output::{self, printable};
use milena_text::secret::hide_embedded;
use milena_types::Timestamp;
use serde_json::Value;

/// A string without its quotes, or other JSON.
pub fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

pub fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// The message of an error in one line, without the advice that is meant for users of the API.
pub fn refusal(message: &Value) -> String {
    let message = hide_embedded(&text(message));
    let lines: Vec<&str> = message
        .lines()
        .filter(|line| !line.starts_with("You can also find"))
        .collect();
    lines.join("; ").replace(":; ", ": ")
}

/// Hides the secrets that the errors in a status or a log quote. Kafka's workers leave them in.
pub fn hide_secrets(answer: &mut Value) {
    match answer {
        Value::Array(parts) => parts.iter_mut().for_each(hide_secrets),
        Value::Object(fields) => {
            for (name, value) in fields.iter_mut() {
                if matches!(name.as_str(), "trace" | "message")
                    && let Some(hidden) = value.as_str().map(hide_embedded)
                {
                    *value = Value::String(hidden);
                } else {
                    hide_secrets(value);
                }
            }
        }
        _ => {}
    }
}

pub fn done(what: &str, name: &str) {
    output::line(format_args!("{what} {}", printable(name)));
}

/// Prints the cautions and the keys without effect on standard error.
pub fn warnings(answer: &Value) {
    for warning in items(&answer["cautions"]).chain(items(&answer["warnings"])) {
        output::problem(format_args!("warning: {}", text(warning)));
    }
}

/// A task is RUNNING during each of its attempts.
fn state(part: &Value) -> String {
    match text(&part["state"]) {
        state if state == "RUNNING" && part["failing_since"].is_i64() => state + " (retrying)",
        state => state,
    }
}

pub fn list(all: &Value) {
    let mut rows = Vec::new();
    for (name, connector) in all.as_object().into_iter().flatten() {
        let status = &connector["status"];
        let mut states: Vec<String> = items(&status["tasks"]).map(state).collect();
        states.sort();

        let counts: Vec<String> = states
            .chunk_by(PartialEq::eq)
            .map(|same| format!("{} {}", same.len(), same[0]))
            .collect();
        rows.push(vec![
            name.clone(),
            text(&status["type"]),
            text(&status["connector"]["state"]),
            counts.join(", "),
        ]);
    }
    output::table(&["NAME", "TYPE", "STATE", "TASKS"], &rows);
}

pub fn status(status: &Value) {
    let row = |part: String, status: &Value| {
        vec![
            part,
            state(status),
            text(&status["worker_id"]),
            refusal(status.get("trace").unwrap_or(&status["progress"])),
        ]
    };
    let mut rows = vec![row("connector".to_owned(), &status["connector"])];
    rows.extend(items(&status["tasks"]).map(|task| row(format!("task {}", task["id"]), task)));
    output::table(&["PART", "STATE", "WORKER", "REASON"], &rows);

    for warning in task_warnings(status) {
        output::line(format_args!("warning: {}", output::printable(&warning)));
    }
}

/// What the tasks in a connector's `status` do not copy faithfully.
pub fn task_warnings(status: &Value) -> Vec<String> {
    let warnings = items(&status["tasks"]).flat_map(|task| items(&task["warnings"]));
    warnings.map(text).collect()
}

/// What a validation holds against a new connector.
pub fn objections(validation: &Value) -> Vec<String> {
    let mut all = Vec::new();
    for (_, mistake) in mistakes(validation) {
        all.push(refusal(&mistake.into()));
    }
    all.extend(items(&validation["cautions"]).map(refusal));
    all
}

pub fn validation(answer: &Value) {
    let mut rows = Vec::new();
    for (key, error) in mistakes(answer) {
        rows.push(vec![key.to_owned(), error.to_owned()]);
    }

    if rows.is_empty() {
        output::line("the configuration is valid");
    } else {
        output::table(&["KEY", "PROBLEM"], &rows);
    }
}

pub fn log(lines: &Value) {
    let mut rows = Vec::new();
    for line in items(lines) {
        let time = show_time(Timestamp(line["time"].as_i64().unwrap_or_default()));
        rows.push(vec![
            time,
            text(&line["task"]),
            text(&line["worker_id"]),
            refusal(&line["message"]),
        ]);
    }
    output::table(&["TIME", "TASK", "WORKER", "MESSAGE"], &rows);
}

pub fn offsets(answer: &Value) {
    let mut rows = Vec::new();
    for entry in items(&answer["offsets"]) {
        rows.push(vec![text(&entry["partition"]), text(&entry["offset"])]);
    }
    output::table(&["PARTITION", "OFFSET"], &rows);
}
