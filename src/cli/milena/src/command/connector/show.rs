//! Prints the answers of Connect for people.

use milena_types::Timestamp;
use serde_json::Value;

use crate::input::time::show_time;
use crate::output::{self, printable};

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
    let message = text(message);
    let lines: Vec<&str> = message
        .lines()
        .filter(|line| !line.starts_with("You can also find"))
        .collect();
    lines.join("; ").replace(":; ", ": ")
}

pub fn done(what: &str, name: &str) {
    output::line(format_args!("{what} {}", printable(name)));
}

/// Prints the keys without effect on standard error.
pub fn warnings(answer: &Value) {
    for warning in items(&answer["warnings"]) {
        output::problem(format_args!("warning: {}", text(warning)));
    }
}

pub fn list(all: &Value) {
    let row = |(name, one): (&String, &Value)| {
        let status = &one["status"];
        let mut states: Vec<String> = items(&status["tasks"])
            .map(|task| text(&task["state"]))
            .collect();
        states.sort();

        let counts: Vec<String> = states
            .chunk_by(PartialEq::eq)
            .map(|same| format!("{} {}", same.len(), same[0]))
            .collect();
        vec![
            name.clone(),
            text(&status["type"]),
            text(&status["connector"]["state"]),
            counts.join(", "),
        ]
    };
    let rows: Vec<_> = all.as_object().into_iter().flatten().map(row).collect();
    output::table(&["NAME", "TYPE", "STATE", "TASKS"], &rows);
}

pub fn status(status: &Value) {
    let row = |part: String, one: &Value| {
        vec![
            part,
            text(&one["state"]),
            text(&one["worker_id"]),
            refusal(&one["trace"]),
        ]
    };
    let mut rows = vec![row("connector".to_owned(), &status["connector"])];
    rows.extend(items(&status["tasks"]).map(|task| row(format!("task {}", task["id"]), task)));
    output::table(&["PART", "STATE", "WORKER", "REASON"], &rows);
}

pub fn validation(answer: &Value) {
    let rows = |one: &Value| {
        let value = &one["value"];
        items(&value["errors"])
            .map(|error| vec![text(&value["name"]), text(error)])
            .collect::<Vec<_>>()
    };

    match items(&answer["configs"]).flat_map(rows).collect::<Vec<_>>() {
        none if none.is_empty() => output::line("the configuration is valid"),
        rows => output::table(&["KEY", "PROBLEM"], &rows),
    };
}

pub fn log(lines: &Value) {
    let row = |line: &Value| {
        let time = show_time(Timestamp(line["time"].as_i64().unwrap_or_default()));
        vec![
            time,
            text(&line["task"]),
            text(&line["worker_id"]),
            refusal(&line["message"]),
        ]
    };

    output::table(
        &["TIME", "TASK", "WORKER", "MESSAGE"],
        &items(lines).map(row).collect::<Vec<_>>(),
    );
}

pub fn offsets(answer: &Value) {
    let rows =
        items(&answer["offsets"]).map(|one| vec![text(&one["partition"]), text(&one["offset"])]);
    output::table(&["PARTITION", "OFFSET"], &rows.collect::<Vec<_>>());
}
