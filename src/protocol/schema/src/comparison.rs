//! Applies a format's compatibility rules to two graphs of types, without recursion.
//!
//! A rule judges one pair of a reader's and a writer's type, and may ask about other pairs. Every
//! pair counts as compatible until its rule fails; then the pairs that asked about it are judged
//! again. So recursive types need no special case, and a long chain of references needs no stack.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::take;

use crate::error::excerpt;
use crate::{Direction, Incompatibility};

const MAX_STEPS: usize = 20_000_000;
/// Remembering a pair also costs memory.
const STEPS_PER_PAIR: usize = 64;
/// What it costs to look up a pair that is known.
const STEPS_PER_LOOKUP: usize = 4;
const MAX_REPORTED: usize = 50;
const MAX_PATH_CHARACTERS: usize = 400;

/// The compatibility rules of one format.
pub(crate) trait Rules {
    type Pair: Ord + Clone;

    /// Reports what is wrong with `pair`. It must not pass because another pair fails.
    fn judge(&self, pair: &Self::Pair, comparison: &mut Comparison<Self::Pair>);
}

/// What to do if the new schema is the reader, and if it is the writer.
pub(crate) type Remedies = [&'static str; 2];

struct State<P> {
    pair: P,
    failed: bool,
    queued: bool,
    /// The pairs whose verdicts rely on this one.
    askers: Vec<usize>,
}

enum Reason {
    Rule {
        kind: &'static str,
        problem: String,
        remedies: Remedies,
    },
    Pair(usize),
}

/// What is known so far about the pairs of two schemas.
pub(crate) struct Comparison<P> {
    indexes: BTreeMap<P, usize>,
    states: Vec<State<P>>,
    queue: VecDeque<usize>,
    current: usize,
    /// Why the current pair fails, each with its path from that pair.
    reasons: Vec<(String, Reason)>,
    steps: usize,
}

impl<P: Ord + Clone> Comparison<P> {
    /// Whether `pair` is compatible.
    pub fn holds(&mut self, pair: P) -> bool {
        let index = self.ask(pair);
        !self.states[index].failed
    }

    /// Makes the current pair fail if `pair`, which is at `step`, does. Returns whether it is
    /// compatible.
    pub fn require(&mut self, step: &str, pair: P) -> bool {
        let index = self.ask(pair);
        if self.states[index].failed {
            self.reasons.push((excerpt(step), Reason::Pair(index)));
        }
        !self.states[index].failed
    }

    /// Makes the current pair fail.
    pub fn refuse(
        &mut self,
        step: &str,
        kind: &'static str,
        problem: impl Into<String>,
        remedies: Remedies,
    ) {
        let reason = Reason::Rule {
            kind,
            problem: problem.into(),
            remedies,
        };
        self.reasons.push((excerpt(step), reason));
    }

    /// Counts work. If this returns false the comparison is refused as too large, and the rule
    /// should return.
    pub fn spend(&mut self, steps: usize) -> bool {
        self.steps = self.steps.saturating_add(steps);
        self.steps <= MAX_STEPS
    }

    /// The index of `pair`, which is queued if it is new. The current pair now depends on it.
    fn ask(&mut self, pair: P) -> usize {
        let next = self.states.len();
        let index = *self.indexes.entry(pair.clone()).or_insert(next);
        let is_new = index == next;
        if is_new {
            self.states.push(State {
                pair,
                failed: false,
                queued: true,
                askers: Vec::new(),
            });
            self.queue.push_back(index);
        }

        self.spend(if is_new {
            STEPS_PER_PAIR
        } else {
            STEPS_PER_LOOKUP
        });
        let askers = &mut self.states[index].askers;
        if askers.last() != Some(&self.current) {
            askers.push(self.current);
        }

        index
    }

    fn judge(&mut self, rules: &impl Rules<Pair = P>, index: usize) -> Vec<(String, Reason)> {
        self.current = index;
        rules.judge(&self.states[index].pair.clone(), self);
        take(&mut self.reasons)
    }

    /// Judges pairs until no verdict changes. Returns false if that takes too many steps.
    fn settle(&mut self, rules: &impl Rules<Pair = P>) -> bool {
        while let Some(index) = self.queue.pop_front() {
            self.states[index].queued = false;
            if !self.judge(rules, index).is_empty() {
                self.states[index].failed = true;
                for asker in take(&mut self.states[index].askers) {
                    let state = &mut self.states[asker];
                    if !state.failed && !state.queued {
                        state.queued = true;
                        self.queue.push_back(asker);
                    }
                }
            }

            if !self.spend(1) {
                return false;
            }
        }

        true
    }
}

/// Why the reader of `root` cannot read its writer, outermost reasons first.
pub(crate) fn compare<R: Rules>(
    rules: &R,
    root: R::Pair,
    version: i32,
    direction: Direction,
) -> Vec<Incompatibility> {
    let mut comparison = Comparison {
        indexes: BTreeMap::new(),
        states: Vec::new(),
        queue: VecDeque::new(),
        current: 0,
        reasons: Vec::new(),
        steps: 0,
    };
    let root = comparison.ask(root);

    let report = |path, kind, problem, remedy: &str| Incompatibility {
        version,
        direction,
        kind,
        path,
        problem,
        remedy: remedy.into(),
    };

    let too_large = || {
        let problem = format!("the comparison was stopped at its limit of {MAX_STEPS} steps");
        vec![report(
            "#".into(),
            "TOO_COMPLEX",
            problem,
            "Use fewer alternatives, or the level NONE",
        )]
    };

    if !comparison.settle(rules) {
        return too_large();
    }
    if !comparison.states[root].failed {
        return Vec::new();
    }

    // The verdicts are final. Judge the failed pairs once more, from the root, for their reasons.
    comparison.steps = 0;
    let mut found = Vec::new();
    let mut seen = BTreeSet::from([root]);
    let mut open = VecDeque::from([(root, "#".to_owned())]);
    while found.len() < MAX_REPORTED
        && let Some((index, path)) = open.pop_front()
    {
        for (step, reason) in comparison.judge(rules, index) {
            match reason {
                Reason::Pair(inner) if seen.insert(inner) => {
                    open.push_back((inner, join(&path, &step)))
                }
                Reason::Rule {
                    kind,
                    problem,
                    remedies,
                } if found.len() < MAX_REPORTED => {
                    let remedy = remedies[usize::from(direction == Direction::Forward)];
                    found.push(report(join(&path, &step), kind, problem, remedy));
                }
                _ => {}
            }
        }
    }

    if found.is_empty() { too_large() } else { found }
}

/// Keeps only the end of a very long path.
fn join(path: &str, step: &str) -> String {
    if step.is_empty() {
        return path.to_owned();
    }
    match path.char_indices().rev().nth(MAX_PATH_CHARACTERS) {
        Some((start, _)) => format!("…{}/{step}", &path[start..]),
        None => format!("{path}/{step}"),
    }
}
