//! The steps of shrinking in their order. Those come first that are likely to work, and that make
//! all later runs cheaper.

use std::collections::BTreeMap;
use std::io;

use super::search::Search;
use super::sheet::{Line, Sheet};
use crate::plan::steps::ONLY;
use crate::plan::{Machine, Plan};

/// Ways to make plans smaller, each with its name.
pub(super) type Steps = &'static [(&'static str, fn(&mut Search<'_>) -> io::Result<()>)];

/// The steps that remove faults and operations.
pub(super) const CONTENTS: Steps = &[
    ("what follows the failure", after),
    ("what follows its cause", after_cause),
    ("machines, and all faults", large_parts),
    ("kinds of faults and acts", kinds),
    ("what follows the failure", after),
    ("time", time),
    ("faults and clients", lines),
    ("what follows the failure", after),
    ("counts", counts),
    ("single steps", single_steps),
    ("topics", topics),
];
/// The steps that put settings back to their defaults.
pub(super) const SETTINGS: Steps = &[("lines of knobs", knob_lines), ("settings", settings)];
/// The steps that make a plan easier to read.
pub(super) const NUMBERS: Steps = &[("small numbers", small), ("round numbers", round)];

/// How long a candidate is tried: the failures to expect, if it has all that is needed.
const BRIEFLY: f64 = 0.5;
const THOROUGHLY: f64 = 1.0;
/// The lines of faults and of clients.
const CONTENT_WORDS: [&str; 4] = ["fault", "act", "producer", "reader"];
/// A shorter span of virtual time is not worth a run.
const SHORTEST_CUT_US: u64 = 50_000;
/// With more such lines than this, whole kinds are cut first.
const FEW_LINES: usize = 8;
/// Into how many groups the steps of a line are divided, at first and at most.
const STEP_GROUPS: [usize; 3] = [4, 12, 36];
/// Arguments that are an amount or a duration: less is simpler.
const AMOUNTS: [&str; 12] = [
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

/// Removes the lines after the failure, and ends the faults soon after it.
fn after(search: &mut Search<'_>) -> io::Result<()> {
    let sheet = search.sheet();
    let at_us = search.fails_at_us();
    let safety_us = search.best.safety_ms * 1_000;
    if at_us == 0 || at_us >= safety_us {
        return Ok(());
    }

    // A margin lets the failure come a little later in the smaller plans.
    let later = lines_after(&sheet, at_us);
    let end_us = safety_us.min(at_us + at_us / 8 + 1_000);
    let percent = (end_us * 100).div_ceil(safety_us);
    if later.is_empty() && percent > 90 {
        return Ok(());
    }

    let needless = not_of_set_up(&search.best, &later);
    let shortened = |dropped: &[usize]| {
        let rest = sheet.without_lines(dropped);
        rest.retimed(safety_us, |us| us.min(end_us))
    };
    search.attempt_once(&[
        shortened(&later).with_lower_counts(percent),
        shortened(&needless).with_lower_counts(percent),
        shortened(&needless),
        sheet.without_lines(&later),
    ])?;
    Ok(())
}

/// Removes what happens between the cause of the failure and its discovery. The run stays the same
/// up to each cut, so this needs no luck, and a bisection finds the time of the cause.
fn after_cause(search: &mut Search<'_>) -> io::Result<()> {
    let mut too_early_us = 0;
    let mut late_enough_us = search.fails_at_us().min(search.best.safety_ms * 1_000);
    while late_enough_us - too_early_us > (late_enough_us / 8).max(SHORTEST_CUT_US) {
        let middle_us = too_early_us.midpoint(late_enough_us);
        let sheet = search.sheet();
        let needless = not_of_set_up(&search.best, &lines_after(&sheet, middle_us));
        let fewer = sheet.without_lines(&needless);
        let shorter = fewer.retimed(search.best.safety_ms * 1_000, |us| us.min(middle_us));

        if search.attempt_once(&[shorter, fewer])? {
            late_enough_us = middle_us;
        } else {
            too_early_us = middle_us;
        }
    }
    Ok(())
}

/// The indices of the faults and acts that are later than `at_us`.
fn lines_after(sheet: &Sheet, at_us: u64) -> Vec<usize> {
    let mut later = sheet.lines_of(&["fault", "act"]);
    later.retain(|index| sheet.0[*index].number("at_us") > at_us);
    later
}

/// Those of the `lines` of `plan` that can go together without a change of any earlier event.
fn not_of_set_up(plan: &Plan, lines: &[usize]) -> Vec<usize> {
    let sheet = Sheet::of(plan);
    let set_up = plan.set_up();

    let mut needless = Vec::new();
    for index in lines.iter().rev() {
        needless.push(*index);
        let rest = sheet.without_lines(&needless).plan(plan.seed);
        if rest.is_none_or(|rest| rest.set_up() != set_up) {
            needless.pop();
        }
    }
    needless
}

/// Removes all faults, all nodes but one, services, separate controllers and the last restart.
fn large_parts(search: &mut Search<'_>) -> io::Result<()> {
    if search.best.faults.len() > 1 {
        let sheet = search.sheet();
        search.attempt(&[sheet.without_lines(&sheet.lines_of(&["fault"]))], BRIEFLY)?;
    }

    if search.best.nodes > 1 {
        search.attempt(&[Sheet::of(&on_one_node(&search.best))], BRIEFLY)?;
    }

    for service in search.best.services.clone() {
        let without = search.sheet().without_service(service.kind);
        search.attempt(&[without], THOROUGHLY)?;
    }

    if search.best.controllers > 0 {
        let combined = search.sheet().without_controllers(search.best.nodes);
        search.attempt(&[combined], BRIEFLY)?;
    }

    let sheet = search.sheet();
    let worlds = sheet.lines_of(&["world"]).into_iter();
    let last = Vec::from_iter(worlds.map(|index| (index, "last".to_owned())));
    search
        .attempt(&[sheet.without_keys(&last)], THOROUGHLY)
        .map(drop)
}

/// `plan` with a single node, which gets all faults that make sense for it.
fn on_one_node(plan: &Plan) -> Plan {
    let mut single = Plan {
        nodes: 1,
        controllers: 0,
        dynamic_quorum: false,
        lone_acks: false,
        faults: Vec::new(),
        ..plan.clone()
    };

    let counts_replicas = |key: &str| {
        let endings = ["replication.factor", "min.isr", "min.insync.replicas"];
        endings.iter().any(|ending| key.ends_with(ending))
    };
    let configs = single.topics.iter_mut().map(|topic| &mut topic.config);
    for settings in single.knobs.iter_mut().chain(configs) {
        for (key, _) in settings
            .clone()
            .iter()
            .filter(|(key, _)| counts_replicas(key))
        {
            *settings = std::mem::take(settings).without(key);
        }
    }

    for fault in plan.faults.iter().cloned() {
        let moved = match fault.machine() {
            Machine::Node(node) if node > 0 => fault.on_node(0),
            _ => fault,
        };
        if single.faults.contains(&moved) {
            continue;
        }

        single.faults.push(moved);
        if Sheet::of(&single).plan(0).is_none() {
            single.faults.pop();
        }
    }
    single
}

/// What is gained if `line` goes. A busy client counts a little more, since it makes runs slow.
fn weight(line: &Line) -> f64 {
    1.0 + f64::from(line.operations().ilog2()) / 4.0
}

/// Removes all faults or acts of a kind at once, and all producers or readers. Many lines of a kind
/// often give the failure many chances, so the others go more easily while these stay together.
fn kinds(search: &mut Search<'_>) -> io::Result<()> {
    let sheet = search.sheet();
    let indices = sheet.lines_of(&CONTENT_WORDS);
    if indices.len() <= FEW_LINES {
        return Ok(());
    }

    let mut groups: BTreeMap<(&str, String), (Vec<usize>, f64)> = BTreeMap::new();
    for index in indices {
        let line = &sheet.0[index];
        let (members, total) = groups.entry((&line.word, line.kind())).or_default();
        members.push(index);
        *total += weight(line);
    }

    let without = |sheet: &Sheet, dropped: &[Vec<usize>]| sheet.without_lines(&dropped.concat());
    search
        .minimise(groups.into_values().collect(), without)
        .map(drop)
}

/// Shortens the whole time of faults, the time before the first fault, and that after the last.
fn time(search: &mut Search<'_>) -> io::Result<()> {
    loop {
        let sheet = search.sheet();
        let safety_us = search.best.safety_ms * 1_000;
        let times = search.best.faults.iter().map(|fault| fault.at_us);
        let first_us = times.clone().filter(|us| *us > 0).min().unwrap_or(0);
        let last_us = times.max().unwrap_or(0);

        let mut candidates = Vec::new();
        for (from, to) in [(0, safety_us), (0, first_us), (last_us, safety_us)] {
            if (to - from) / 2 >= (safety_us / 10).max(SHORTEST_CUT_US) {
                let halved = |us: u64| us - (us.clamp(from, to) - from) / 2;
                candidates.push(sheet.retimed(safety_us, halved));
            }
        }

        candidates.dedup();
        if search.attempt(&candidates, THOROUGHLY)?.is_none() {
            return Ok(());
        }
    }
}

/// Removes as many lines as possible that begin with one of `words`.
fn remove_lines(search: &mut Search<'_>, words: &[&str]) -> io::Result<()> {
    let sheet = search.sheet();
    let safety_us = (search.best.safety_ms * 1_000) as f64;

    // Late lines are tried first, since more of the run stays as it is without them.
    let mut items = Vec::new();
    for index in sheet.lines_of(words) {
        let line = &sheet.0[index];
        let lateness = line.number("at_us") as f64 / safety_us;
        items.push((index, weight(line) * (1.0 + lateness)));
    }
    search.minimise(items, Sheet::without_lines).map(drop)
}

fn lines(search: &mut Search<'_>) -> io::Result<()> {
    remove_lines(search, &CONTENT_WORDS)
}

fn knob_lines(search: &mut Search<'_>) -> io::Result<()> {
    remove_lines(search, &["knobs"])
}

/// Lowers the counts of records, steps, jobs and so on.
fn counts(search: &mut Search<'_>) -> io::Result<()> {
    // Ending early keeps the run as it is until then. Longer pauses keep a client at work until a
    // late fault.
    lower_counts(search, 50, Pauses::Same)?;
    lower_counts(search, 33, Pauses::Longer)?;
    lower_counts(search, 75, Pauses::Same)
}

/// What happens to the pauses of a client whose count is lowered.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pauses {
    Same,
    Longer,
}

/// Lowers each count to `percent` of its value, as often as possible.
fn lower_counts(search: &mut Search<'_>, percent: u64, pauses: Pauses) -> io::Result<()> {
    let lowered = |sheet: &Sheet, counts: &[(usize, &'static str)]| {
        let mut sheet = sheet.clone();
        for (index, key) in counts {
            let line = &mut sheet.0[*index];
            line.lower_count(key, percent);
            if pauses == Pauses::Longer {
                line.set(
                    "pause_us",
                    line.number("pause_us").saturating_mul(100) / percent,
                );
            }
        }
        sheet
    };

    let mut counts = Vec::new();
    for (index, line) in search.sheet().0.iter().enumerate() {
        if pauses == Pauses::Same || line.number("pause_us") > 0 {
            counts.extend(line.count_keys().into_iter().map(|key| (index, key)));
        }
    }

    while !counts.is_empty() {
        let sheet = search.sheet();
        counts.retain(|(index, key)| sheet.0[*index].number(key) > 1);
        let items = counts
            .iter()
            .map(|count| (*count, weight(&sheet.0[count.0])));
        counts = search.minimise(items.collect(), lowered)?;
    }
    Ok(())
}

/// Leaves out steps of the acts `steps`: large groups first, and smaller ones when none of those goes.
fn single_steps(search: &mut Search<'_>) -> io::Result<()> {
    let without = |sheet: &Sheet, dropped: &[(usize, Vec<u32>)]| {
        let mut sheet = sheet.clone();
        for (index, numbers) in dropped {
            let line = &mut sheet.0[*index];
            let mut left = line.steps();
            left.retain(|number| !numbers.contains(number));
            line.keep_steps(&left);
        }
        sheet
    };

    for count in STEP_GROUPS {
        loop {
            let mut groups = Vec::new();
            for (index, line) in search.sheet().0.iter().enumerate() {
                let steps = line.steps();
                for group in steps.chunks(steps.len().div_ceil(count).max(1)) {
                    groups.push(((index, group.to_vec()), group.len() as f64));
                }
            }

            let are_single = groups.iter().all(|((_, steps), _)| steps.len() == 1);
            let dropped = search.minimise(groups, without)?;
            if are_single {
                return Ok(());
            }
            if dropped.is_empty() {
                break;
            }
        }
    }
    Ok(())
}

/// Fewer topics, client machines and partitions; topics created by an admin.
fn topics(search: &mut Search<'_>) -> io::Result<()> {
    loop {
        let sheet = search.sheet();
        let topics = search.best.topics.len() as u64;
        let candidates: Vec<Sheet> = (0..topics)
            .rev()
            .map(|topic| sheet.without_topic(topic))
            .collect();
        if search.attempt(&candidates, BRIEFLY)?.is_none() {
            break;
        }
    }

    let one_client = search.sheet().on_one_client();
    search.attempt(&[one_client], BRIEFLY)?;

    remove_keys(search, &["topic"], |key| {
        ["made", "partitions"].contains(&key)
    })
}

/// Sets arguments to their defaults.
fn settings(search: &mut Search<'_>) -> io::Result<()> {
    // The defaults of these would make many plans larger.
    let words = ["world", "knobs", "service", "topic", "producer", "reader"];
    remove_keys(search, &words, |key| {
        !["seed", "records", "safety_ms"].contains(&key)
    })
}

/// Removes as many of the `wanted` arguments as possible, in lines that begin with one of `words`.
fn remove_keys(
    search: &mut Search<'_>,
    words: &[&str],
    wanted: fn(&str) -> bool,
) -> io::Result<()> {
    let sheet = search.sheet();
    let mut keys = Vec::new();
    for index in sheet.lines_of(words) {
        for (key, _) in sheet.0[index].args.iter().filter(|(key, _)| wanted(key)) {
            keys.push(((index, key.to_owned()), 1.0));
        }
    }

    search.minimise(keys, Sheet::without_keys).map(drop)
}

/// All numbers of the plan with their positions.
fn numbers(sheet: &Sheet) -> Vec<(usize, String, i64)> {
    let mut numbers = Vec::new();
    for index in sheet.lines_of(&[
        "world", "knobs", "service", "topic", "producer", "reader", "act", "fault",
    ]) {
        let line = &sheet.0[index];
        for (key, value) in line.args.iter() {
            if !["seed", "salt", ONLY].contains(&key)
                && let Ok(number) = value.parse()
            {
                numbers.push((index, key.to_owned(), number));
            }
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
            let Some(found) = search.attempt(&candidates, BRIEFLY)? else {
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
        search.attempt_once(&candidates)?;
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
