//! Chooses which parts of a plan to cut next. Each part has a probability that the failure needs it.
//! The next cut is the one with the largest expected gain, and a run that passes raises the
//! probabilities of its parts by Bayes' rule. Unlike a bisection, this survives runs that pass by
//! chance. The method is known as probabilistic delta debugging.

use milena_world::{Salt, Stream};

/// About how many parts a failure needs.
const NEEDED_PARTS: f64 = 4.0;
/// A part that is needed with this probability is not cut any more.
const CERTAIN: f64 = 0.8;

#[derive(Clone)]
pub(super) struct Guesses {
    parts: Vec<Part>,
    random: Stream,
}

#[derive(Clone)]
struct Part {
    index: usize,
    /// What is gained if it goes.
    weight: f64,
    /// The probability that the failure needs it.
    needed: f64,
}

impl Guesses {
    /// The guesses before any run, for parts with these weights. `seed` breaks ties.
    pub(super) fn new(weights: &[f64], seed: u64) -> Guesses {
        let needed = NEEDED_PARTS / (weights.len() as f64 + NEEDED_PARTS + 2.0);
        let part = |(index, &weight)| Part {
            index,
            weight,
            needed,
        };
        Guesses {
            parts: weights.iter().enumerate().map(part).collect(),
            random: Stream::new(seed, Salt::Config, "shrink"),
        }
    }

    /// The indices of the parts to cut next; `None` if all that are left seem to be needed.
    pub(super) fn next_cut(&mut self) -> Option<Vec<usize>> {
        // Some noise keeps a part from being tried with the same neighbours each time.
        let mut by_risk = Vec::new();
        for part in self.parts.iter().filter(|part| part.needed < CERTAIN) {
            let noise = self.random.between(80, 120) as f64;
            by_risk.push((part.needed / part.weight * noise, part));
        }
        by_risk.sort_by(|(one, _), (other, _)| one.total_cmp(other));

        let mut cut = Vec::new();
        let mut weight = 0.0;
        for (_, part) in by_risk {
            let raises_expected_gain = (weight + part.weight) * (1.0 - part.needed) > weight;
            if !raises_expected_gain {
                break;
            }
            weight += part.weight;
            cut.push(part.index);
        }

        (!cut.is_empty()).then_some(cut)
    }

    /// The plan without `cut` has passed. If it had all that is needed, it would have failed with
    /// the probability `luck`.
    pub(super) fn passed(&mut self, cut: &[usize], luck: f64) {
        let is_cut = |part: &Part| cut.contains(&part.index);
        let of_cut = self.parts.iter().filter(|part| is_cut(part));
        let none_needed: f64 = of_cut.map(|part| 1.0 - part.needed).product();

        for part in self.parts.iter_mut().filter(|part| is_cut(part)) {
            part.needed /= 1.0 - luck * none_needed;
        }
    }

    /// The plan without `cut` has failed, so these parts are gone.
    pub(super) fn failed(&mut self, cut: &[usize]) {
        self.parts.retain(|part| !cut.contains(&part.index));
    }
}
