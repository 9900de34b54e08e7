//! Dead letters: a record that was given up is archived only when its letter is committed.
//!
//! The letter is written after "archiving" is stored, so a record with a letter is never delivered
//! again. A leader that fails between the letter and "archived" leaves the work to its successor,
//! which writes the letter a second time.

use milena_probe::{always, expensive, sometimes};
use milena_types::Instant;

use super::SharePartition;
use super::event::{Action, DeadLetters};
use super::ranges::{State, Storage};

/// The most records in one [`Action::WriteDeadLetters`]. A failure repeats all of them.
pub(super) const MAX_LETTERS: i64 = 500;

impl SharePartition {
    /// Asks for the next letters, if that is due.
    pub(super) fn start_letters(&mut self, now: Instant, actions: &mut Vec<Action>) {
        if !self.letter_write.try_start(now) {
            return;
        }

        let archiving = self.ranges.find(|status| {
            matches!(status.state, State::Archiving(_)) && status.storage == Storage::Stored
        });

        // Removing the topic from the group's settings is the way out if it can never be written.
        if archiving.is_empty() || !self.settings.has_dead_letter_topic {
            for (offsets, status) in archiving {
                self.end_deliveries(offsets, status.delivery_count, State::Archived);
            }
            self.letter_write.succeeded();
            return;
        }

        always!(
            self.letters.is_empty(),
            "one write of dead letters at a time"
        );

        let mut room = MAX_LETTERS;
        for (offsets, status) in archiving {
            let waiting = offsets.end.since(offsets.start);
            let taken = waiting.min(room);
            room -= taken;

            if let State::Archiving(cause) = status.state
                && taken > 0
            {
                self.letters.push(DeadLetters {
                    first_offset: offsets.start,
                    last_offset: offsets.start.plus(taken - 1),
                    delivery_count: status.delivery_count,
                    cause,
                });
            }
            if taken < waiting {
                self.letter_write.request();
                break;
            }
        }
        actions.push(Action::WriteDeadLetters(self.letters.clone()));
    }

    pub(super) fn on_letters_written(&mut self) {
        self.letter_write.succeeded();
        for letters in std::mem::take(&mut self.letters) {
            let offsets = letters.first_offset..letters.last_offset.next();
            expensive!(
                self.ranges
                    .within(offsets.clone())
                    .all(|(_, status)| matches!(status.state, State::Archiving(_))),
                "a record waits while its dead letter is written: {offsets:?}"
            );
            self.end_deliveries(offsets, letters.delivery_count, State::Archived);
        }
    }

    pub(super) fn on_letters_failed(&mut self, now: Instant) {
        sometimes!("a share partition failed to write dead letters");
        self.letter_write.failed(now);
        self.letters.clear();
    }
}
