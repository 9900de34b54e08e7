//! Subscriptions by regular expressions in RE2's syntax. Topics are matched in slices of limited
//! work, so that no pattern and no number of topics holds up the other groups of the coordinator.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use milena_probe::reachable;
use milena_text::pattern::{Re2, Re2Error};
use milena_types::Instant;
use milena_wire::Str;

use super::record;
use super::state::{ConsumerState, Counts};
use crate::classic::NEVER;
use crate::decision::Decision;
use crate::recorded::Recorded;
use crate::text::Quoted;
use crate::{Client, Cluster};

/// The longest pattern.
const PATTERN_BYTES_MAX: usize = 16 * 1024;

/// The sizes of automata, in bytes. A pattern is charged for the first that it fits into, and
/// refused if none.
const SIZES: [usize; 4] = [2 << 10, 8 << 10, 64 << 10, 512 << 10];

/// The largest of [`SIZES`].
const SIZE_MAX: usize = SIZES[SIZES.len() - 1];

/// The work of one slice. Matching costs at most the size of the automaton times the length of the
/// name.
const SLICE_WORK_MAX: usize = 1 << 27;

/// Compiling is charged like matching a name of this length.
const COMPILING_WORK: usize = 128;

/// The time between two slices.
const SLICE_INTERVAL: Duration = Duration::from_millis(50);

/// A pattern that matches whole names.
#[derive(Clone, Debug)]
pub(super) struct Compiled {
    regex: Re2,
    size: usize,
}

/// Compiles a pattern. The error says what is wrong with it.
pub(super) fn compile(pattern: &str) -> Result<Compiled, String> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(format!("it is longer than {PATTERN_BYTES_MAX} bytes"));
    }

    for size in SIZES {
        match Re2::for_ascii(pattern, size) {
            Ok(regex) => return Ok(Compiled { regex, size }),
            Err(Re2Error::TooLarge) => {}
            Err(Re2Error::Invalid(reason)) => return Err(reason),
        }
    }

    Err(format!(
        "it needs more than {SIZE_MAX} bytes when it is compiled"
    ))
}

/// The matching of a group's patterns. Its results are in [`ConsumerState::resolved`].
#[derive(Clone, Default, Debug)]
pub(super) struct Patterns {
    /// With an authorizer, the subscriber of each pattern that was heard last. A pattern matches
    /// only topics that it may describe. They are not in the log: after a failover, a pattern finds
    /// no new topics until a heartbeat.
    subscribers: BTreeMap<Str, Client>,
    /// The [`fingerprint`] when all patterns were last queued.
    queued_for: Option<u128>,
    /// The patterns to match.
    queue: VecDeque<Str>,
    /// How far the first of them has come.
    scan: Option<Scan>,
    /// The earliest time of the next slice.
    paused_until: Option<Instant>,
}

/// The matching of one pattern against all topics, which may take several slices.
#[derive(Clone, Debug)]
struct Scan {
    compiled: Compiled,
    /// The first name that is not matched yet.
    next: String,
    found: Vec<Str>,
}

impl Scan {
    /// Compiles `pattern`, and charges that to `work` even if it fails.
    fn begin(pattern: &Str, work: &mut usize) -> Result<Scan, String> {
        let compiled = compile(pattern);
        let size = match &compiled {
            Ok(compiled) => compiled.size.max(8 * pattern.len()),
            Err(_) => SIZE_MAX,
        };
        *work += COMPILING_WORK * size;

        Ok(Scan {
            compiled: compiled?,
            next: String::new(),
            found: Vec::new(),
        })
    }
}

/// Changes when a topic or an ACL is created or deleted.
fn fingerprint(cluster: &dyn Cluster) -> u128 {
    let acls = cluster.acl_fingerprint().unwrap_or(0);
    acls.wrapping_add(cluster.topic_fingerprint())
}

impl Patterns {
    /// When [`Patterns::resolve`] must go on.
    pub(super) fn next_slice(&self) -> Instant {
        self.paused_until.unwrap_or(NEVER)
    }

    /// Notes a heartbeat of a subscriber of `pattern`. Returns whether it is the first, so that
    /// matching must be repeated.
    pub(super) fn heard(&mut self, pattern: &Str, client: &Client) -> bool {
        let is_first = self
            .subscribers
            .insert(pattern.clone(), client.clone())
            .is_none();
        if is_first {
            self.queued_for = None;
        }
        is_first
    }

    /// Whether `pattern`, which has found the topics `known` so far, may find `topic`.
    fn is_visible(&self, cluster: &dyn Cluster, pattern: &Str, known: &[Str], topic: &str) -> bool {
        if let Some(client) = self.subscribers.get(pattern) {
            return cluster.may_describe(client, topic);
        }
        if cluster.acl_fingerprint().is_none() {
            return true;
        }

        // Until a subscriber is heard, the pattern keeps only the topics that it had.
        known
            .binary_search_by(|name| name.as_str().cmp(topic))
            .is_ok()
    }

    /// Deletes the patterns that are not `used` any more, and queues the new ones.
    pub(super) fn follow(
        &mut self,
        decision: &mut Decision<'_>,
        hard: &mut Recorded<ConsumerState>,
        used: Counts<Str>,
    ) {
        let tombstones: Vec<_> = hard
            .resolved
            .keys()
            .filter(|pattern| !used.contains_key(*pattern))
            .map(|pattern| record::pattern_tombstone(decision.group_id, pattern))
            .collect();
        for tombstone in tombstones {
            hard.write(decision, tombstone);
        }

        self.subscribers
            .retain(|pattern, _| used.contains_key(pattern));

        if let Some(scanned) = self.queue.front()
            && !used.contains_key(scanned)
        {
            self.scan = None;
        }

        // Patterns that are queued already keep their places.
        let mut unqueued = used;
        self.queue
            .retain(|pattern| unqueued.remove(pattern).is_some());
        for pattern in unqueued.into_keys() {
            if !hard.resolved.contains_key(&pattern) {
                self.queue.push_back(pattern);
            }
        }
    }

    /// Does one slice of matching. Returns whether the topics of a pattern have changed.
    pub(super) fn resolve(
        &mut self,
        decision: &mut Decision<'_>,
        hard: &mut Recorded<ConsumerState>,
    ) -> bool {
        self.paused_until.take_if(|until| *until <= decision.time());
        let has_no_patterns = self.queue.is_empty() && hard.resolved.is_empty();
        if self.paused_until.is_some() || has_no_patterns {
            return false;
        }

        let topics = Some(fingerprint(decision.cluster));
        if hard.resolved.is_empty() && self.scan.is_none() {
            self.queued_for = topics;
        }

        let mut work = 0;
        let mut is_changed = false;
        while work < SLICE_WORK_MAX {
            if self.queue.is_empty() && self.queued_for != topics {
                self.queued_for = topics;
                self.queue.extend(hard.resolved.keys().cloned());
            }

            let Some(pattern) = self.queue.front().cloned() else {
                return is_changed;
            };

            if self.queued_for != topics {
                // The topics may change back before the queue is empty.
                self.queued_for = None;
            }

            let known = hard.resolved.get(&pattern).map_or(&[][..], Vec::as_slice);
            let Some(found) = self.scan(decision, &pattern, known, &mut work) else {
                break;
            };

            self.queue.pop_front();
            if hard.resolved.get(&pattern) != Some(&found) {
                let record = record::pattern(decision, &pattern, found);
                hard.write(decision, record);
                is_changed = true;
            }
        }

        self.paused_until = Some(decision.time().after(SLICE_INTERVAL));
        is_changed
    }

    /// Goes on with a pattern that had the topics `known`. Returns its new ones, unless the slice
    /// ends first.
    fn scan(
        &mut self,
        decision: &mut Decision<'_>,
        pattern: &Str,
        known: &[Str],
        work: &mut usize,
    ) -> Option<Vec<Str>> {
        let scan = match self.scan.take() {
            Some(scan) => Ok(scan),
            None => Scan::begin(pattern, work),
        };
        let mut scan = match scan {
            Ok(scan) => scan,
            // A Kafka broker has accepted the pattern.
            Err(problem) => {
                decision.warn(format_args!(
                    "the pattern {} finds no new topics: {problem}",
                    Quoted(pattern)
                ));
                return Some(known.to_vec());
            }
        };

        let topics = decision.cluster.topics();
        let next = std::mem::take(&mut scan.next);
        for topic in topics.skip_while(|topic| topic.name < next.as_str()) {
            if *work >= SLICE_WORK_MAX {
                reachable!("group: matching a pattern takes more than one slice");
                scan.next = topic.name.to_owned();
                self.scan = Some(scan);
                return None;
            }

            *work += scan.compiled.size * topic.name.len();
            if scan.compiled.regex.matches(topic.name)
                && self.is_visible(decision.cluster, pattern, known, topic.name)
            {
                scan.found.push(Str::copy_from(topic.name));
            }
        }

        Some(scan.found)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn matches(pattern: &str, name: &str) -> bool {
        compile(pattern).unwrap().regex.matches(name)
    }

    #[test]
    fn patterns_of_re2_match_whole_names() {
        for (pattern, yes, no) in [
            ("a|ab", "ab", "abc"),
            ("(^a.*)|(^b)", "ax", "bx"),
            (r"\Qa.b\E\d", "a.b1", "axb1"),
            (r"[\d-.]+", "1-2.3", "1_2"),
            (r"[\p{Lu}_]\pN\PL", "A1-", "a1-"),
            ("(?i)a[[:digit:]]{2}", "A12", "A1"),
            ("a|${name}|b{,2}", "a", "bb"),
            ("[a&&b]", "b", "c"),
            ("[a[b]]?", "b", "c"),
            ("[+--]", "-", "."),
            (r"\<?\141\x62", "ab", "a"),
        ] {
            assert!(matches(pattern, yes) && !matches(pattern, no), "{pattern}");
        }
    }

    #[test]
    fn invalid_and_costly_patterns_are_refused_with_the_reason() {
        for (pattern, reason) in [
            ("[", "unclosed character class"),
            ("a)(b", "unopened group"),
            ("(?!a).*", "look-around"),
            ("a*+", "invalid nested repetition"),
            ("a{1001}", "invalid repeat count"),
            (r"(a)\1", "invalid escape"),
            (r"(?iu)\p{Any}", "the flags u and x"),
            ("((a{100}){100}){100}", "it needs more than 524288 bytes"),
            (
                &"a".repeat(PATTERN_BYTES_MAX + 1),
                "it is longer than 16384 bytes",
            ),
        ] {
            let error = compile(pattern).unwrap_err();
            assert!(error.starts_with(reason), "{error}");
        }
    }

    proptest! {
        #[test]
        fn any_text_compiles_or_has_a_reason_and_matches_itself_in_quotes(
            text in r"[\\QpPLwü{}()\[\]*|1-]{0,12}",
        ) {
            prop_assert!(compile(&text).err().is_none_or(|reason| !reason.is_empty()));
            prop_assert!(matches(&[r"\Q", &text, r"\E"].concat(), &text));
        }
    }
}
