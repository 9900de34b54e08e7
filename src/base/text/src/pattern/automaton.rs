//! Searches with the lazy DFA of `regex-automata`, for patterns that need no backtracking.
//!
//! One search takes linear time, but it may read far past the match that it reports, so finding all
//! matches can take quadratic time. The library does not say how much it has read. So this file
//! feeds it the bytes, and counts them.

use std::ops::Range;
use std::sync::OnceLock;

use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::{self, WhichCaptures};
use regex_automata::util::pool::Pool;
use regex_automata::util::start;
use regex_automata::{Anchored, Input, MatchKind, meta};

use super::budget::{Budget, GaveUp};
use super::found::Groups;
use super::print::{Engine, Extent, print};
use super::tree::{LINE_TERMINATORS, Tree};

/// A larger pattern goes to the backtracker, which does not write out repetitions.
const NFA_BYTES_MAX: usize = 1 << 20;
/// For the states that a DFA has built. When they outgrow this, it drops them and builds them
/// again.
const CACHE_BYTES: usize = 2 << 20;
const STEPS_PER_SCAN: usize = 16;

/// All parts but the first are built when they are first needed.
pub struct Automaton {
    /// Finds the end of the first match.
    forward: Dfa,
    /// Finds the start of a match, from its end.
    backward: OnceLock<Option<Dfa>>,
    whole: OnceLock<Option<Dfa>>,
    groups: OnceLock<Option<meta::Regex>>,
}

impl Automaton {
    pub fn new(tree: &Tree) -> Option<Automaton> {
        if tree.features.needs_backtracking {
            return None;
        }

        let config = thompson::Config::new().nfa_size_limit(Some(NFA_BYTES_MAX));
        Some(Automaton {
            forward: Dfa::new(tree, Extent::Anywhere, config)?,
            backward: OnceLock::new(),
            whole: OnceLock::new(),
            groups: OnceLock::new(),
        })
    }

    pub fn memory(&self) -> usize {
        self.forward.dfa.get_nfa().memory_usage()
    }

    /// Whether the anchors of the pattern mean in `text` what they mean in Java. A DFA looks one
    /// byte ahead and behind, knows only `\n` as the end of a line, and only ASCII as words.
    pub fn is_exact_for(tree: &Tree, text: &str) -> bool {
        let features = &tree.features;
        if (features.has_last_line_end || features.has_line_anchor)
            && text.ends_with(LINE_TERMINATORS)
        {
            return false;
        }

        let is_other_terminator =
            |character| character != '\n' && LINE_TERMINATORS.contains(&character);
        if features.has_line_anchor && (text.is_empty() || text.contains(is_other_terminator)) {
            return false;
        }

        !features.has_word_boundary || text.is_ascii()
    }

    pub fn matches(&self, tree: &Tree, text: &str, budget: &mut Budget) -> Result<bool, GaveUp> {
        let whole = self
            .whole
            .get_or_init(|| Dfa::new(tree, Extent::Whole, thompson::Config::new()));
        let whole = whole.as_ref().ok_or(GaveUp)?;

        let start = start::Config::new().anchored(Anchored::Yes);
        let length = whole.scan(&start, text.bytes(), text.len(), budget)?;
        Ok(length.is_some())
    }

    /// The first match that starts at `from` or later.
    pub fn find(
        &self,
        tree: &Tree,
        text: &str,
        from: usize,
        budget: &mut Budget,
    ) -> Result<Option<Range<usize>>, GaveUp> {
        let bytes = text.as_bytes();

        // Scan forwards to the end of the match.
        let start = start::Config::new().look_behind(bytes[..from].last().copied());
        let ahead = bytes[from..].iter().copied();
        let distance = self
            .forward
            .scan(&start, ahead, bytes.len() - from, budget)?;
        let Some(distance) = distance else {
            return Ok(None);
        };
        let end = from + distance;

        // Scan backwards from there to its start.
        let reverse = thompson::Config::new().reverse(true);
        let backward = self
            .backward
            .get_or_init(|| Dfa::new(tree, Extent::Anywhere, reverse));
        let backward = backward.as_ref().ok_or(GaveUp)?;
        let start = start::Config::new()
            .look_behind(bytes.get(end).copied())
            .anchored(Anchored::Yes);
        let behind = bytes[..end].iter().rev().copied();
        let length = backward.scan(&start, behind, distance, budget)?;
        let length = length.ok_or(GaveUp)?;

        Ok(Some(end - length..end))
    }

    /// The groups of a match that [`Automaton::find`] has found.
    pub fn groups(
        &self,
        tree: &Tree,
        text: &str,
        found: Range<usize>,
        budget: &mut Budget,
    ) -> Result<Groups, GaveUp> {
        // At worst, the library follows every part of the pattern at every byte.
        let steps_per_byte = 1 + tree.size / 4;
        let steps = found.len().saturating_mul(steps_per_byte) + STEPS_PER_SCAN * tree.group_count;
        budget.spend(steps)?;

        let regex = self.groups.get_or_init(|| {
            meta::Regex::new(&print(tree, Engine::Automaton, Extent::Anywhere)).ok()
        });
        let regex = regex.as_ref().ok_or(GaveUp)?;

        let input = Input::new(text).range(found).anchored(Anchored::Yes);
        let mut captures = regex.create_captures();
        regex.search_captures(&input, &mut captures);

        Ok((1..=tree.group_count)
            .map(|group| captures.get_group(group).map(|span| span.range()))
            .collect())
    }
}

struct Dfa {
    dfa: DFA,
    caches: Pool<Cache, Box<dyn Fn() -> Cache + Send + Sync>>,
}

impl Dfa {
    fn new(tree: &Tree, extent: Extent, nfa: thompson::Config) -> Option<Dfa> {
        // Forwards, the branch that Java prefers decides where a match ends. Backwards, the
        // earliest start wins.
        let kind = if nfa.get_reverse() {
            MatchKind::All
        } else {
            MatchKind::LeftmostFirst
        };
        let config = DFA::config()
            .match_kind(kind)
            .cache_capacity(CACHE_BYTES)
            .skip_cache_capacity_check(true);
        let dfa = DFA::builder()
            .configure(config)
            .thompson(nfa.which_captures(WhichCaptures::None))
            .build(&print(tree, Engine::Automaton, extent))
            .ok()?;

        let for_caches = dfa.clone();
        Some(Dfa {
            dfa,
            caches: Pool::new(Box::new(move || for_caches.create_cache())),
        })
    }

    /// After how many of `bytes` the match ends, if there is one within `length_max`.
    fn scan(
        &self,
        start: &start::Config,
        mut bytes: impl Iterator<Item = u8>,
        length_max: usize,
        budget: &mut Budget,
    ) -> Result<Option<usize>, GaveUp> {
        budget.spend(STEPS_PER_SCAN)?;
        let mut cache = self.caches.get();
        let cache = &mut *cache;
        let mut clear_count = cache.clear_count();
        let mut state = self.dfa.start_state(cache, start).map_err(|_| GaveUp)?;
        let mut matched = None;

        // The DFA reports a match one byte late, since an anchor may depend on that byte.
        for length in 0..=length_max {
            let next = match bytes.next() {
                Some(byte) => self.dfa.next_state(cache, state, byte),
                None => self.dfa.next_eoi_state(cache, state),
            };
            state = next.map_err(|_| GaveUp)?;

            budget.spend(1)?;
            // The DFA has dropped its states. Building them was work too.
            if cache.clear_count() != clear_count {
                clear_count = cache.clear_count();
                budget.spend(CACHE_BYTES)?;
            }

            if state.is_match() {
                matched = Some(length);
            } else if state.is_dead() {
                break;
            }
        }
        Ok(matched)
    }
}
