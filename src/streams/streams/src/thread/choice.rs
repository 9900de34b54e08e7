//! Selects the input of a task whose record comes next (KIP-695). Pure.

use std::time::Duration;

use milena_types::Instant;

/// What is known about the next record of an input.
#[derive(Clone, Copy, Debug)]
pub(super) enum Head {
    /// It has this timestamp.
    Record(i64),
    /// The broker has it, or has not been asked yet.
    Unfetched,
    /// The partition has been read to its end since this time.
    Drained(Instant),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Choice {
    /// The index of the input with the lowest timestamp.
    Input(usize),
    /// Wait for records, but only until this time if there is one.
    Wait(Option<Instant>),
}

/// The earlier of two deadlines, either of which may be absent.
pub(super) fn earliest(first: Option<Instant>, second: Option<Instant>) -> Option<Instant> {
    first.into_iter().chain(second).min()
}

/// `max_idle` is `max.task.idle.ms`.
pub(super) fn choose(
    heads: impl Iterator<Item = Head>,
    max_idle: Option<Duration>,
    now: Instant,
) -> Choice {
    // The lowest timestamp, and the index of the first input that has it.
    let mut oldest = None;
    let mut idle_until = now;
    for (index, head) in heads.enumerate() {
        match head {
            Head::Record(timestamp) => {
                if oldest.is_none_or(|(lowest, _)| timestamp < lowest) {
                    oldest = Some((timestamp, index));
                }
            }
            // The broker may have an older record.
            Head::Unfetched => {
                if max_idle.is_some() {
                    return Choice::Wait(None);
                }
            }
            // A producer may still send an older record.
            Head::Drained(since) => {
                if let Some(max_idle) = max_idle {
                    idle_until = idle_until.max(since.after(max_idle));
                }
            }
        }
    }

    match oldest {
        None => Choice::Wait(None),
        Some(_) if idle_until > now => Choice::Wait(Some(idle_until)),
        Some((_, index)) => Choice::Input(index),
    }
}

#[cfg(test)]
mod tests {
    use super::Head::{Drained, Record, Unfetched};
    use super::*;

    #[test]
    fn the_oldest_record_comes_first_unless_an_input_may_have_an_older_one() {
        let at = |ms| Instant(0).after(Duration::from_millis(ms));
        let choice = |heads: &[Head], idle: Option<u64>| {
            choose(
                heads.iter().copied(),
                idle.map(Duration::from_millis),
                at(100),
            )
        };

        assert_eq!(
            choice(&[Record(7), Record(5), Record(5)], Some(0)),
            Choice::Input(1)
        );
        assert_eq!(choice(&[Record(7), Unfetched], Some(0)), Choice::Wait(None));
        assert_eq!(choice(&[Record(7), Unfetched], None), Choice::Input(0));
        assert_eq!(
            choice(&[Drained(at(100)), Record(7)], Some(0)),
            Choice::Input(1)
        );
        assert_eq!(
            choice(&[Drained(at(90)), Record(7)], Some(50)),
            Choice::Wait(Some(at(140)))
        );
        assert_eq!(
            choice(&[Drained(at(50)), Record(7)], Some(50)),
            Choice::Input(1)
        );
        assert_eq!(choice(&[Drained(at(90))], Some(50)), Choice::Wait(None));
    }
}
