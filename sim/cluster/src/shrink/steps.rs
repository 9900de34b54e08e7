//! The steps of shrinking in their order: what happens after the failure, fault families, faults,
//! clients and their operations, partitions, settings, and simpler numbers.

use std::collections::BTreeSet;
use std::io;

use super::search::Search;
use super::sheet::{Line, Sheet};
use crate::fault::FAMILIES;

/// A way to make plans smaller.
type Step = fn(&mut Search<'_>) -> io::Result<()>;

/// All steps.
pub(super) const STEPS: [(&str, Step); 9] = [
    ("what comes after the failure", after),
    ("families of faults", families),
    ("faults", faults),
    ("producers and readers", clients),
    ("topics and machines", shape),
    ("lines of knobs", knob_lines),
    ("settings", settings),
    ("small numbers", small),
    ("round numbers", round),
];

/// With how many seeds a candidate with a removed part is tried.
const SEEDS: u64 = 4;
/// With how many seeds a candidate with another number is tried.
const SEEDS_NUMBER: u64 = 2;
/// Arguments that are an amount or a duration: less is simpler.
const AMOUNTS: [&str; 13] = [
    "records",
    "instances",
    "safety_ms",
    "partitions",
    "us",
    "down_us",
    "after_us",
    "slow_us",
    "by_us",
    "sync_us",
    "write_us",
    "value_bytes",
    "latency_us",
];

/// Removes everything after the failure and shortens the run.
fn after(search: &mut Search<'_>) -> io::Result<()> {
    let sheet = search.sheet();
    let at_us = search.fails_at_us();
    let later: Vec<usize> = sheet
        .lines_of(&["fault", "act"])
        .into_iter()
        .filter(|index| sheet.0[*index].number("at_us") > at_us)
        .collect();
    let fewer = sheet.without_lines(&later);

    let mut candidates = Vec::new();
    if at_us / 1_000 < search.best.safety_ms {
        let until_ms = i64::try_from(at_us / 1_000 + 1).unwrap_or(i64::MAX);
        for index in fewer.lines_of(&["world"]) {
            candidates.push(fewer.with_value(index, "safety_ms", until_ms));
        }
    }

    candidates.push(fewer);
    search.attempt(&candidates, SEEDS).map(drop)
}

/// The name of the family of the fault in `line`.
fn family(line: &Line) -> Option<&'static str> {
    let name: String = line.args.get("kind").unwrap_or_default();
    FAMILIES
        .iter()
        .find(|family| family.kinds.iter().any(|kind| kind.name == name))
        .map(|family| family.name)
}

/// Removes all faults of a family at once.
fn families(search: &mut Search<'_>) -> io::Result<()> {
    let sheet = search.sheet();
    let present: BTreeSet<&str> = sheet
        .lines_of(&["fault"])
        .iter()
        .filter_map(|index| family(&sheet.0[*index]))
        .collect();

    search.minimise(present.into_iter().collect(), SEEDS, |sheet, dropped| {
        let mut sheet = sheet.clone();
        sheet.0.retain(|line| {
            let is_dropped = family(line).is_some_and(|name| dropped.contains(&name));
            line.word != "fault" || !is_dropped
        });
        sheet
    })
}

/// Removes as many lines as possible that begin with one of `words`.
fn lines(search: &mut Search<'_>, words: &[&str]) -> io::Result<()> {
    search.minimise(search.sheet().lines_of(words), SEEDS, Sheet::without_lines)
}

fn faults(search: &mut Search<'_>) -> io::Result<()> {
    lines(search, &["fault"])
}

fn clients(search: &mut Search<'_>) -> io::Result<()> {
    lines(search, &["act"])?;
    lines(search, &["producer", "reader"])
}

fn knob_lines(search: &mut Search<'_>) -> io::Result<()> {
    lines(search, &["knobs"])
}

/// Fewer topics, machines and partitions; topics created by an admin.
fn shape(search: &mut Search<'_>) -> io::Result<()> {
    loop {
        let sheet = search.sheet();
        let topics = search.best.topics.len() as u64;
        let candidates: Vec<Sheet> = (0..topics)
            .rev()
            .map(|topic| sheet.without_topic(topic))
            .collect();
        if search.attempt(&candidates, SEEDS)?.is_none() {
            break;
        }
    }

    for service in search.best.services.clone() {
        let without = search.sheet().without_service(service.kind);
        search.attempt(&[without], SEEDS)?;
    }

    if search.best.controllers > 0 {
        let combined = search.sheet().without_controllers(search.best.nodes);
        search.attempt(&[combined], SEEDS)?;
    }

    let one_client = search.sheet().on_one_client();
    search.attempt(&[one_client], SEEDS)?;

    let topics = search.sheet().lines_of(&["topic"]);
    search.minimise(topics, SEEDS, |sheet, dropped| {
        let mut keys = Vec::new();
        for index in dropped {
            keys.push((*index, "made".to_owned()));
            keys.push((*index, "partitions".to_owned()));
        }
        sheet.without_keys(&keys)
    })
}

/// Sets arguments to their defaults.
fn settings(search: &mut Search<'_>) -> io::Result<()> {
    let sheet = search.sheet();
    let mut keys: Vec<(usize, String)> = Vec::new();
    for index in sheet.lines_of(&["world", "knobs", "service", "topic", "producer", "reader"]) {
        for (key, _) in sheet.0[index].args.iter() {
            if key != "seed" && key != "records" {
                keys.push((index, key.to_owned()));
            }
        }
    }

    search.minimise(keys, SEEDS, Sheet::without_keys)
}

/// All numbers of the plan with their positions.
fn numbers(sheet: &Sheet) -> Vec<(usize, String, i64)> {
    let mut numbers = Vec::new();
    for index in sheet.lines_of(&[
        "world", "knobs", "service", "topic", "producer", "reader", "act", "fault",
    ]) {
        let line = &sheet.0[index];
        for (key, value) in line.args.iter() {
            if key != "seed"
                && let Ok(number) = value.parse()
            {
                numbers.push((index, key.to_owned(), number));
            }
        }

        // a missing number of records is not small
        if line.word == "producer" && line.args.find::<u64>("records") == Ok(None) {
            let default = crate::plan::Producer::default().records as i64;
            numbers.push((index, "records".to_owned(), default));
        }
    }

    numbers
}

/// Makes each amount as small as possible.
fn small(search: &mut Search<'_>) -> io::Result<()> {
    let amounts = numbers(&search.sheet())
        .into_iter()
        .filter(|(_, key, _)| AMOUNTS.contains(&key.as_str()));
    for (index, key, mut number) in amounts {
        while number > 1 {
            let sheet = search.sheet();
            let mut less: Vec<i64> = vec![
                1,
                rounded(number / 8, 2),
                rounded(number / 2, 2),
                rounded(number * 3 / 4, 2),
            ];
            less.retain(|less| (1..number).contains(less));
            less.dedup();

            let candidates: Vec<Sheet> = less
                .iter()
                .map(|less| sheet.with_value(index, &key, *less))
                .collect();
            let Some(found) = search.attempt(&candidates, SEEDS_NUMBER)? else {
                break;
            };

            number = less[found];
        }
    }

    Ok(())
}

/// Rounds each number to as few digits as possible.
fn round(search: &mut Search<'_>) -> io::Result<()> {
    for (index, key, number) in numbers(&search.sheet()) {
        let sheet = search.sheet();
        let mut rounder = vec![rounded(number, 1), rounded(number, 2), rounded(number, 3)];
        rounder.retain(|rounder| *rounder != number);
        rounder.dedup();

        let candidates: Vec<Sheet> = rounder
            .iter()
            .map(|rounder| sheet.with_value(index, &key, *rounder))
            .collect();
        search.attempt(&candidates, SEEDS_NUMBER)?;
    }

    Ok(())
}

/// `number` with its first `digits` digits, followed by zeros.
fn rounded(number: i64, digits: u32) -> i64 {
    let mut unit: i64 = 1;
    while number.unsigned_abs() / unit.unsigned_abs() >= 10_u64.pow(digits) {
        unit *= 10;
    }
    number / unit * unit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_rounded_towards_zero() {
        assert_eq!(
            [rounded(119_192, 1), rounded(119_192, 3), rounded(7, 2)],
            [100_000, 119_000, 7]
        );
        assert_eq!(
            [rounded(-1_270, 2), rounded(0, 1), rounded(i64::MAX, 1)],
            [-1_200, 0, 9_000_000_000_000_000_000]
        );
    }
}
