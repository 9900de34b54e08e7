//! What a quiet run has shown of the program, and how another run differs from it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_types::TopicPartition;

use super::input::Input;
use super::look::Look;
use super::origins::Origins;
use super::results::{Difference, Item, QUERY};
use crate::judge::Transcript;

/// Commits that are closer together than this fall into the work on a burst without any aim.
const TIMER_MIN: Duration = Duration::from_millis(400);

pub(super) struct Baseline {
    /// The end of the run.
    pub look: Look,
    pub origins: Origins,
    /// Whether there are results, and each has an origin.
    pub has_origins: bool,
    /// Whether also enough inputs have results to follow the work by them.
    pub is_traced: bool,
    /// The topics whose records are results.
    pub outputs: Vec<String>,
    /// Further topics, in which only a loss counts: an input must have some record there.
    pub followed: Vec<String>,
    /// The interval of its commits, if they may come from a timer.
    pub timer: Option<Duration>,
    /// The longest silence after which a result still came.
    pub longest_pause: Duration,
    pub uses_registry: bool,
}

impl Baseline {
    pub fn new(look: Look, input: &Input, outputs: Vec<String>) -> Baseline {
        let mut inputs = look.accepted.clone().unwrap_or_default();
        for record in input.records.iter().map(|record| &record.plain) {
            let parts = [record.key.as_deref(), record.value.as_deref()];
            inputs.push(Item::of_record(
                record.topic.as_str(),
                parts,
                &record.headers,
                &[],
            ));
        }

        let origins = Origins::learn(inputs, &look.all_items());
        let traced: Option<BTreeSet<usize>> = look
            .results
            .items
            .iter()
            .map(|item| origins.of(item))
            .collect();
        Baseline {
            has_origins: traced.as_ref().is_some_and(|traced| !traced.is_empty()),
            followed: Vec::new(),
            is_traced: traced.is_some_and(|traced| 4 * traced.len() > origins.inputs.len()),
            timer: timer_of(&look.transcript),
            longest_pause: Duration::ZERO,
            uses_registry: false,
            look,
            origins,
            outputs,
        }
    }

    pub fn reads(&self) -> bool {
        self.look
            .transcript
            .events
            .iter()
            .any(|event| event.is_fetch())
    }

    /// Whether it shows that its work is done: it commits all that it reads, or it exits.
    pub fn shows_its_end(&self) -> bool {
        self.look.is_done
    }

    /// Whether fewer than half of the inputs lead to this topic, as with dead letters.
    pub fn is_rare(&self, topic: &str) -> bool {
        let records = self
            .look
            .stored
            .iter()
            .filter(|stored| stored.item.source == topic);
        2 * records.count() < self.origins.inputs.len().max(1)
    }

    /// The inputs that have neither a result nor a dead letter in this run.
    pub fn unanswered(&self) -> Vec<usize> {
        // A record that the program reads again is only a step on the way.
        let look = &self.look;
        let mut answers = Vec::from_iter(
            look.results
                .items
                .iter()
                .filter(|item| !look.reads(&item.source)),
        );
        if answers.is_empty() {
            answers = look.all_items();
        }

        let inputs = &self.origins.inputs;
        let origins = answers.into_iter().filter_map(|item| self.origins.of(item));
        let answered: BTreeSet<&Item> = origins.map(|origin| &inputs[origin]).collect();
        let mut open: BTreeSet<usize> = (0..inputs.len())
            .filter(|origin| !answered.contains(&inputs[*origin]))
            .collect();

        for letter in self.possible_letters(look) {
            let named = match self.origins.of(letter) {
                Some(origin) => vec![origin],
                None => self.origins.named_by(letter, &open),
            };
            for origin in named {
                open.remove(&origin);
            }
        }
        Vec::from_iter(open)
    }

    /// How the results of `look` differ from those that are due.
    pub fn compare(&self, look: &Look) -> Difference {
        let mut expected = self.look.results.clone();
        for topic in &self.followed {
            let present = self.by_origin(look, topic);
            let mut due = self.by_origin(&self.look, topic);
            due.retain(|origin, _| !present.contains_key(origin));
            expected.items.extend(due.into_values().cloned());
        }

        // A call that was not accepted may have its results or not.
        if let Some(accepted) = &look.accepted {
            let accepted = BTreeSet::from_iter(accepted);
            let has_all = self
                .origins
                .inputs
                .iter()
                .all(|line| accepted.contains(line));
            let present = BTreeSet::from_iter(&look.results.items);
            expected.items.retain(|item| match self.origins.of(item) {
                _ if present.contains(item) => true,
                Some(origin) => accepted.contains(&self.origins.inputs[origin]),
                None => has_all,
            });
        }

        let mut difference = look.results.compare(&expected);
        let usual = BTreeSet::from_iter(self.look.all_items());
        let mut letters = self.possible_letters(look);
        letters.retain(|item| !usual.contains(item));

        let mut excused = Vec::new();
        let mut used = BTreeSet::new();
        for letter in letters {
            let results = self.origins.excuse(letter, &mut difference.missing);
            if !results.is_empty() {
                excused.extend(results);
                used.insert(letter);
            }
        }
        if !excused.is_empty() {
            expected.items.retain(|item| !excused.contains(item));
            difference = look.results.compare(&expected);
            difference.new.retain(|item| !used.contains(item));
            difference.excused = excused;
        }
        difference
    }

    /// The items that may be dead letters. A topic that the program reads itself only puts work off.
    pub fn possible_letters<'l>(&self, look: &'l Look) -> Vec<&'l Item> {
        let mut sources = look.written_topics();
        sources.retain(|topic| self.is_rare(topic) && !look.reads(topic));
        sources.insert(QUERY);

        let mut items = look.all_items();
        items.retain(|item| sources.contains(item.source.as_str()));
        items
    }

    /// A record of `topic` for each input that has some there.
    pub fn by_origin<'l>(&self, look: &'l Look, topic: &str) -> BTreeMap<usize, &'l Item> {
        let items = look
            .stored
            .iter()
            .map(|stored| &stored.item)
            .filter(|item| item.source == topic);
        items
            .filter_map(|item| Some((self.origins.of(item)?, item)))
            .collect()
    }

    /// Whether a loss in this topic would show.
    pub fn compares(&self, topic: &str) -> bool {
        self.outputs
            .iter()
            .chain(&self.followed)
            .any(|name| name == topic)
    }

    /// The partition and offset of the record that `result` is to come from. That is its input,
    /// unless the program has passed the work on to itself through another topic.
    pub fn carrier(
        &self,
        result: &Item,
        look: &Look,
        input: &Input,
    ) -> Option<(TopicPartition, i64)> {
        let origin = self.origins.of(result)?;

        let mut stages = look.written_topics();
        stages.retain(|topic| look.reads(topic) && *topic != result.source);
        let passed_on = look.stored.iter().filter(|stored| {
            stages.contains(stored.item.source.as_str())
                && self.origins.of(&stored.item) == Some(origin)
        });
        if let Some(last) =
            passed_on.max_by_key(|stored| look.writes_of(&stored.item).last().map(|write| write.at))
        {
            return Some((last.partition.clone(), last.offset));
        }

        let record = input.records.get(origin)?;
        Some((record.partition.clone(), record.offset))
    }
}

/// The longest time between two commits, as the round number that a setting would have.
fn timer_of(transcript: &Transcript) -> Option<Duration> {
    let commits = transcript.events.iter().filter(|event| event.is_commit());
    let first = commits.clone().next()?;
    let of_one_process = commits.filter(|event| event.sender.peer == first.sender.peer);
    let times: Vec<Duration> = of_one_process.map(|event| event.at).collect();

    // A slow timer may have fired only once.
    let gaps = times.windows(2).map(|pair| pair[1].saturating_sub(pair[0]));
    let longest = gaps.max().filter(|gap| !gap.is_zero());
    let longest = longest.unwrap_or(first.at.saturating_sub(transcript.joined_at));

    let ms = longest.as_millis() as u64;
    let unit = match ms {
        ..850 => 100,
        850..2_750 => 500,
        // A busy machine blurs the measurement, and most clients have 5 s by default.
        3_500..6_500 => 5_000,
        _ => 1_000,
    };
    (longest >= TIMER_MIN).then(|| Duration::from_millis((ms + unit / 2) / unit * unit))
}
