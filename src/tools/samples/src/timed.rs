//! Replays what Apache Kafka did in the histories of `tests/data/golden/timed`, whose README has the format.

#![allow(clippy::disallowed_methods, clippy::disallowed_macros)]

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use flate2::read::GzDecoder;

/// A core of Milena in its test world.
pub trait Player: Default {
    /// Plays a step, and returns the answer.
    fn play(&mut self, step: &str) -> String;
    /// What clients and operators can see.
    fn state(&mut self) -> Facts;
}

/// The visible state after a step, with the key `answer`. A missing value is an empty one.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Facts(BTreeMap<String, String>);

impl Facts {
    /// Sets a value.
    pub fn set(&mut self, key: &str, value: impl ToString) {
        let value = value.to_string();
        if value.is_empty() {
            self.0.remove(key);
        } else {
            self.0.insert(key.to_owned(), value);
        }
    }

    /// A value.
    pub fn get(&self, key: &str) -> &str {
        self.0.get(key).map_or("", String::as_str)
    }

    /// A value that is a list of numbers.
    pub fn numbers(&self, key: &str) -> Vec<i32> {
        numbers(self.get(key))
    }

    /// The keys that have values.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

/// The words of a step: values like `key=value`, and others.
pub struct Words<'a>(pub Vec<&'a str>);

impl<'a> Words<'a> {
    /// Whether the step has this word.
    pub fn has(&self, word: &str) -> bool {
        self.0.contains(&word)
    }

    /// The value of a key.
    pub fn value(&self, key: &str) -> Option<&'a str> {
        self.0
            .iter()
            .find_map(|word| word.strip_prefix(key)?.strip_prefix('='))
    }

    /// A value that is a number.
    pub fn number<T: std::str::FromStr>(&self, key: &str, default: T) -> T {
        self.value(key)
            .map_or(default, |text| text.parse().ok().expect("a number"))
    }

    /// A value that is a list of numbers.
    pub fn numbers(&self, key: &str) -> Option<Vec<i32>> {
        self.value(key).map(numbers)
    }

    /// All keys with their values.
    pub fn pairs(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0.iter().filter_map(|word| word.split_once('='))
    }
}

fn numbers(list: &str) -> Vec<i32> {
    let items = list.split_terminator(',');
    items.map(|item| item.parse().expect("a number")).collect()
}

/// The first step of a history after which Kafka and Milena differ.
pub struct Difference<'a> {
    /// The lines of the history before the step.
    pub earlier: &'a [&'a str],
    /// The step.
    pub step: Words<'a>,
    /// The facts of both before the step.
    pub before: Facts,
    /// Kafka's facts after it.
    pub kafka: Facts,
    /// Milena's facts after it.
    pub milena: Facts,
}

impl Difference<'_> {
    /// The keys whose values differ.
    pub fn keys(&self) -> BTreeSet<&str> {
        let keys = self.kafka.keys().chain(self.milena.keys());
        keys.filter(|key| self.kafka.get(key) != self.milena.get(key))
            .collect()
    }

    /// Whether no other keys differ than these.
    pub fn is_within(&self, keys: &[&str]) -> bool {
        self.keys().iter().all(|key| keys.contains(key))
    }

    fn report(&self) -> String {
        let mut text = format!("{}\n{}", self.earlier.join("\n"), self.step.0.join(" "));
        for key in self.keys() {
            let kafka = self.kafka.get(key);
            let milena = self.milena.get(key);
            text += &format!("\n    {key}: Kafka {kafka:?}, Milena {milena:?}");
        }
        text
    }
}

/// Words from an entry of `deviations.toml`, and whether that entry explains a difference.
pub type Deviation = (&'static str, fn(&Difference<'_>) -> bool);

/// Replays all histories of a theme, each up to its first difference. Panics with the shortest
/// history whose difference is none of the `deviations`.
pub fn replay<P: Player>(theme: &str, deviations: &[Deviation]) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let listed = fs::read_to_string(root.join("docs/reference/deviations.toml")).unwrap();
    let check_listed =
        |what: &str| assert!(listed.contains(what), "deviations.toml lacks {what:?}");
    deviations.iter().for_each(|(what, _)| check_listed(what));

    let drawn = env::var_os("MILENA_TIMED_HISTORIES");
    let folder = drawn.map_or_else(|| root.join("tests/data/golden/timed"), PathBuf::from);
    let packed = fs::read(folder.join(format!("{theme}.txt.gz"))).unwrap();
    let recording = io::read_to_string(GzDecoder::new(&packed[..])).unwrap();

    let mut all_steps = 0;
    let mut equal_steps = 0;
    let mut endings: BTreeMap<&str, usize> = BTreeMap::new();
    let mut failures = Vec::new();
    for history in recording.split_terminator("\n\n") {
        let (history, ending) = match history.split_once("\nend: ") {
            Some((history, what)) => {
                check_listed(what);
                (history, what)
            }
            None => (history, "no difference"),
        };
        let lines: Vec<&str> = history.lines().collect();
        let difference = first_difference::<P>(&lines);
        all_steps += lines.len() - 1;
        equal_steps += difference
            .as_ref()
            .map_or(lines.len(), |found| found.earlier.len())
            - 1;

        let Some(difference) = difference else {
            *endings.entry(ending).or_default() += 1;
            continue;
        };
        match deviations
            .iter()
            .find(|(_, explains)| explains(&difference))
        {
            Some((what, _)) => *endings.entry(what).or_default() += 1,
            None => failures.push(difference.report()),
        }
    }

    println!("{theme}: {equal_steps} of {all_steps} steps agree; histories end with {endings:#?}");
    if let Some(shortest) = failures.iter().min_by_key(|report| report.len()) {
        panic!(
            "{} histories differ; the shortest is {shortest}",
            failures.len()
        );
    }
    assert!(
        3 * equal_steps > 2 * all_steps,
        "deviations hide too many steps"
    );
}

fn first_difference<'a, P: Player>(lines: &'a [&'a str]) -> Option<Difference<'a>> {
    let mut player = P::default();
    let mut kafka = Facts::default();
    let mut before = Facts::default();

    // The first line names the seed.
    for (index, line) in lines.iter().enumerate().skip(1) {
        let (step, rest) = line.split_once(" | ").expect("a step");
        let (answer, changes) = rest.split_once(" | ").expect("an answer");
        kafka.set("answer", answer);
        for change in changes.split_terminator("; ") {
            let (key, value) = change.split_once('=').expect("a value");
            kafka.set(key, value);
        }

        let Ok(answer) = catch_unwind(AssertUnwindSafe(|| player.play(step))) else {
            panic!("Milena failed at the end of {}", lines[..=index].join("\n"));
        };
        let mut milena = player.state();
        milena.set("answer", answer);

        if milena != kafka {
            return Some(Difference {
                earlier: &lines[..index],
                step: Words(step.split(' ').collect()),
                before,
                kafka,
                milena,
            });
        }
        before = milena;
    }
    None
}
