//! Finds why something happened: the chain from an event back to its causes, across tasks,
//! connections and disks. A cause always comes before its effect.

use super::{Layer, Moment, View};

/// The longest chain.
pub const CHAIN_MAX: usize = 200;

/// The subject of a chain.
#[derive(Default)]
struct Focus<'v> {
    partition: &'v str,
    offset: Option<i64>,
    /// The client operation at the start of the chain. Nothing before it is a cause.
    origin: Option<usize>,
}

impl<'v> Focus<'v> {
    fn learn(&mut self, moment: &'v Moment) {
        if self.partition.is_empty() && super::read::is_partition(&moment.subject) {
            self.partition = &moment.subject;
            self.offset = moment.offsets.map(|(first, _)| first);
        }
        self.origin = self.origin.or(moment.origin);
    }
}

impl View {
    /// The moments that led to moment `index`, newest first, including itself. Tasks and timers are
    /// left out.
    pub fn why(&self, index: usize) -> Vec<usize> {
        let mut chain = Vec::new();
        let mut focus = Focus::default();
        let mut next = Some(index);
        while let Some(index) = next
            && chain.len() < CHAIN_MAX
            && focus.origin.is_none_or(|origin| index > origin)
        {
            let moment = &self.moments[index];
            let is_first = chain.is_empty();
            if !is_first && is_outcome(moment) && !chain.iter().all(|link| self.is_story(*link)) {
                // earlier replies to the client are no cause, since it sends its next request in
                // any case
                break;
            }

            if is_first || is_visible(moment) {
                focus.learn(moment);
                chain.push(index);
            }

            if !is_first && begins_a_chain(moment) {
                break;
            }

            next = self.before(index, &focus);
            assert!(
                next.is_none_or(|before| before < index),
                "a cause comes before its effect"
            );
        }

        if let Some(origin) = focus.origin
            && chain.last() != Some(&origin)
        {
            chain.push(origin);
        }
        chain
    }

    fn is_story(&self, index: usize) -> bool {
        self.moments[index].layer == Layer::Story
    }

    /// The cause of `index` that matters for `focus`.
    fn before(&self, index: usize, focus: &Focus<'_>) -> Option<usize> {
        let (first, rest) = self.moments[index].causes.split_first()?;
        let is_about_partition = |cause: &&usize| {
            !focus.partition.is_empty() && self.moments[**cause].subject == focus.partition
        };
        let covers_offset = |cause: &&usize| match (focus.offset, self.moments[**cause].offsets) {
            (Some(offset), Some((low, high))) => (low..=high).contains(&offset),
            _ => false,
        };

        // The more exactly a cause concerns the focus, the better.
        let of_offset = rest.iter().filter(is_about_partition).find(covers_offset);
        let of_partition = rest.iter().rfind(is_about_partition);
        let cause = of_offset.or(of_partition).or(rest.last()).unwrap_or(first);
        Some(self.last_review(*cause, index))
    }

    /// A waiting request is woken by the first review of a partition, but sees the state of the
    /// last review before it runs. Returns that one if `cause` is a review.
    fn last_review(&self, cause: usize, effect: usize) -> usize {
        let woke = &self.moments[cause];
        if woke.kind != "review" {
            return cause;
        }

        let last = self.moments[cause..effect].iter().rposition(|moment| {
            moment.kind == "review" && moment.node == woke.node && moment.subject == woke.subject
        });
        cause + last.unwrap_or(0)
    }
}

/// Whether a client got a result.
fn is_outcome(moment: &Moment) -> bool {
    let outcomes = [
        "acknowledged",
        "failed",
        "fetched",
        "latest",
        "topics",
        "epoch",
        "topic",
        "out",
        "damaged",
        "read",
    ];
    moment.layer == Layer::Story && outcomes.contains(&moment.kind.as_str())
}

/// Whether it is the start of a chain: a client operation or a fault.
fn begins_a_chain(moment: &Moment) -> bool {
    moment.layer == Layer::Story
        && ["send", "fault", "heal", "scenario"].contains(&moment.kind.as_str())
}

/// Whether readers see it. Tasks, timers and random numbers are left out, and so are the log lines
/// that only repeat the steps of a replica.
pub(super) fn is_visible(moment: &Moment) -> bool {
    moment.layer != Layer::Engine && moment.kind != "trace"
}
