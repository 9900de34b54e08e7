//! A run in about twenty plain sentences: who was told what, which fault struck, what the cluster did
//! about it, and what the user lost.
//!
//! 1. The narrator goes through the facts of the run. It follows what each replica holds
//!    (`partitions.rs`), and drafts a sentence for all that might be worth telling. A draft weighs
//!    more if the narrator sees something in it that a user would not expect.
//! 2. The focus is what the run has failed on: a partition, some offsets, the groups (`focus.rs`).
//! 3. The drafts that weigh most for that focus become the story (`choose.rs`).
//!
//! A story judges nothing. It only says what the facts show, so a mistake in it hides no failure.

mod choose;
mod cleaning;
mod coordinators;
mod decisions;
mod disks;
mod draft;
mod ending;
mod focus;
mod line;
mod logs;
mod machines;
mod narrator;
mod partitions;
mod quorum;
mod reads;
mod replicas;
mod requests;
mod show;
mod words;
mod writes;

use std::ops::Range;

use milena_world::{Event, Failure};

pub use line::{Line, ReplicaState, Row, Shape};

use super::recording::Recording;
use draft::Draft;
use focus::Focus;
use narrator::Narrator;
use partitions::Partitions;

/// The sentences of a story that fits on a screen.
const LINES_MAX: usize = 22;

/// The story of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Story {
    /// In the order of the run.
    pub lines: Vec<Line>,
}

/// Which part of a run a story tells, and how closely.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Scope {
    /// The indexes of the events that it may tell.
    pub events: Range<usize>,
    /// The most lines. A reply may bring its request, and a loss its crash, as further ones.
    pub lines_max: usize,
    /// Whether it also tells the steps of a healthy cluster: each append, copy and sync.
    pub is_detailed: bool,
}

impl Default for Scope {
    fn default() -> Scope {
        Scope {
            events: 0..usize::MAX,
            lines_max: LINES_MAX,
            is_detailed: false,
        }
    }
}

impl Story {
    /// The story of the run with these recorded events, which ends with its failure if it has one.
    pub fn of(events: &[Event], failure: Option<&Failure>) -> Story {
        Story::within(events, failure, &Scope::default())
    }

    /// As [`Story::of`], for a part of the run.
    pub fn within(events: &[Event], failure: Option<&Failure>, scope: &Scope) -> Story {
        let recording = Recording::of(events);
        let drafts = Narrator::new(&recording).tell_all(failure);
        let focus = Focus::of(&recording, &drafts);
        Story::tell(&recording, choose::choose(&drafts, &focus, scope))
    }

    /// A line for each fault of the run, however many there are.
    pub fn faults(events: &[Event]) -> Story {
        let recording = Recording::of(events);
        let mut drafts = Narrator::new(&recording).tell_all(None);
        drafts.retain(|draft| {
            draft.weight > 0.0 && draft.rows.iter().any(|row| row.shape == Shape::Fault)
        });
        Story::tell(&recording, drafts)
    }

    fn tell(recording: &Recording, chosen: Vec<Draft>) -> Story {
        // The replicas of a line are those of its partition, or else of the last one before it.
        let mut shown = chosen.iter().find_map(|draft| draft.log.clone());
        let mut partitions = Partitions::default();
        let mut facts = recording.iter().peekable();

        let mut lines = Vec::new();
        for draft in chosen {
            while let Some((index, event, known)) = facts.next_if(|(next, ..)| *next <= draft.event)
            {
                partitions.follow(index, event, known);
            }
            shown = draft.log.clone().or(shown);

            let event = &recording.events[draft.event];
            lines.push(Line {
                event: draft.event,
                step: event.step,
                at_ns: event.at_ns,
                task: recording.task_of(event).map(str::to_owned),
                topic_id: draft.log.map(|log| log.topic_id),
                sentence: [vec![draft.sentence.clone()], draft.timing]
                    .concat()
                    .join(" "),
                timeless: draft.sentence,
                rows: draft.rows,
                is_surprise: draft.is_surprise,
                replicas: shown
                    .iter()
                    .flat_map(|log| partitions.states_of(log))
                    .collect(),
            });
        }
        Story { lines }
    }

    /// The indexes of the events that its lines tell, each once.
    pub fn events(&self) -> Vec<usize> {
        let mut events = Vec::from_iter(self.lines.iter().map(|line| line.event));
        events.dedup();
        events
    }
}
