//! The final check of Connect: the tasks are spread evenly, every counter goes on, and the sink gets
//! all numbers.

use std::collections::BTreeMap;

use milena_http::Method;
use milena_types::Offset;
use serde_json::Value;

use super::connectors::{NAMES, repair};
use super::plugins::{COUNTERS, topic_of};
use super::tally;
use crate::observation::OfCompanion;
use crate::plan::companions::CONNECTORS;
use crate::workload::operation::companion::process::HTTP_PORT;
use crate::workload::operation::companion::user::{User, json_of, long_of};

/// The counters of the sources by name.
type Counters = BTreeMap<String, Counter>;

/// What a counter has committed.
struct Counter {
    highest: i64,
    records: u64,
}

pub(super) async fn check(user: User) -> Result<(), String> {
    let plan = user.context.cluster.plan();
    if plan.acts.iter().all(|act| act.kind != CONNECTORS) {
        return Ok(());
    }

    let mut wait = user.wait();
    let before = loop {
        match read_when_running(&user).await {
            Ok(counters) => break counters,
            Err(problem) => wait.again(problem).await?,
        }
    };

    while let Err(problem) = require_sink_beyond(&user, &before).await {
        wait.again(problem).await?;
    }

    // Only now is it certain that no open transaction hides what the faults have left.
    let counters = loop {
        match read_sources(&user).await {
            Ok(counters) => break counters,
            Err(problem) => wait.again(problem).await?,
        }
    };

    for Counter { highest, records } in counters.into_values() {
        let numbers = highest as u64 + 1;
        let repeated = records.saturating_sub(numbers);
        user.report(OfCompanion::Did("connectors: wrote a number", numbers));
        user.report(OfCompanion::Did("connectors: repeated a number", repeated));
    }
    user.did("connectors: the sink has all numbers");
    Ok(())
}

async fn read_when_running(user: &User) -> Result<Counters, String> {
    require_running_evenly(user).await?;
    read_sources(user).await
}

/// A number that was written after the faults shows that nothing holds up sources or readers.
async fn require_sink_beyond(user: &User, before: &Counters) -> Result<(), String> {
    require_running_evenly(user).await?;
    let flushed = json_of(&user.send(&tally::host(), Method::GET, "/", None).await?);

    for (counter, Counter { highest, .. }) in before {
        if flushed[counter].as_i64() <= Some(*highest) {
            return Err(format!(
                "the sink gets nothing of {counter} after {highest}"
            ));
        }
    }
    Ok(())
}

async fn require_running_evenly(user: &User) -> Result<(), String> {
    let states = repair(user).await?;
    let mut tasks: Vec<&Value> = Vec::new();
    for name in NAMES {
        let own = states[name]["status"]["tasks"].as_array();
        let own = own.map_or(&[][..], Vec::as_slice);
        if own.is_empty() || own.iter().any(|task| task["state"] != "RUNNING") {
            return Err(format!("not all tasks of {name} run: {}", states[name]));
        }
        tasks.extend(own);
    }

    let mut loads = Vec::new();
    for host in user.instances() {
        let id = format!("{host}:{HTTP_PORT}");
        loads.push(tasks.iter().filter(|task| task["worker_id"] == id).count());
    }

    let least = loads.iter().copied().min().unwrap_or(0);
    if loads.iter().any(|load| *load > least + 1) {
        return Err(format!("the workers run {loads:?} tasks"));
    }
    Ok(())
}

/// Reports the committed numbers of every counter. Fails if one has none yet.
async fn read_sources(user: &User) -> Result<Counters, String> {
    let mut counters = Counters::new();
    for (name, is_exactly_once) in [(NAMES[0], true), (NAMES[1], false)] {
        let mut by_counter: BTreeMap<String, Vec<(Offset, i64)>> = BTreeMap::new();
        for record in user.read_topic(&topic_of(name)).await? {
            let counter = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default());
            let numbers = by_counter.entry(counter.into_owned()).or_default();
            numbers.push((record.offset, long_of(record.value.as_deref())));
        }
        if by_counter.len() < COUNTERS {
            return Err(format!("a counter of {name} has written nothing"));
        }

        for (counter, numbers) in by_counter {
            let last = numbers.iter().map(|(_, number)| *number).max().unwrap_or(0);
            let committed = Counter {
                highest: last,
                records: numbers.len() as u64,
            };
            counters.insert(counter.clone(), committed);

            user.report(OfCompanion::Counted {
                counter,
                is_exactly_once,
                numbers,
            });
        }
    }
    Ok(counters)
}
