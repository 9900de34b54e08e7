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
    let mut lowest = None;
    let mut until = now;
    for (index, head) in heads.enumerate() {
        match (head, max_idle) {
            (Head::Record(timestamp), _) if lowest.is_none_or(|(lowest, _)| timestamp < lowest) => {
                lowest = Some((timestamp, index));
            }
            (Head::Unfetched, Some(_)) => return Choice::Wait(None),
            (Head::Drained(since), Some(idle)) => until = until.max(since.after(idle)),
            _ => {}
        }
    }

    match lowest {
        None => Choice::Wait(None),
        Some(_) if until > now => Choice::Wait(Some(until)),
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
