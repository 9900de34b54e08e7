//! Which part of the journal is in use, and where the next group goes. Pure.

use milena_probe::{always, expensive};

use super::format::{Cursor, FIRST_GROUP, GROUP_LEN_MAX};

/// The groups from `oldest` up to `next` are in use. They may wrap around once. The two positions
/// are equal only if there is no group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Ring {
    /// The length of the file. It may grow at any time.
    pub length: u64,
    /// What the header on the disk says: nothing from here on may be overwritten.
    pub oldest: Cursor,
    /// The end of the groups that are synced.
    pub synced: Cursor,
    /// The end of the groups that are written.
    pub next: Cursor,
    /// Whether a write at `next` has failed. It may have left a complete group there, which a replay
    /// would take for the next one. So the next one must overwrite it, and must not wrap around.
    has_leftover: bool,
}

impl Ring {
    /// An empty ring in a file of this length.
    pub fn new(length: u64) -> Ring {
        Ring {
            length,
            oldest: Cursor::START,
            synced: Cursor::START,
            next: Cursor::START,
            has_leftover: false,
        }
    }

    /// The position for a group of `len` bytes; `None` if there is no room.
    pub fn position_for(&self, len: u64) -> Option<u64> {
        if len > GROUP_LEN_MAX {
            return None;
        }

        let next = self.next.position;
        let oldest = self.oldest.position;
        if next < oldest {
            return (next + len < oldest).then_some(next);
        }

        if next + len <= self.length {
            return Some(next);
        }

        let can_wrap = FIRST_GROUP + len < oldest && !self.has_leftover;
        can_wrap.then_some(FIRST_GROUP)
    }

    /// Notes that a group of `len` bytes was written at `position`.
    pub fn written(&mut self, position: u64, len: u64) {
        always!(position + len <= self.length, "a group is inside the file");
        always!(
            position == self.next.position || (position == FIRST_GROUP && !self.has_leftover),
            "a group follows the last one, or wraps around if no failed write lies there"
        );
        expensive!(
            !(position + 1..=position + len).contains(&self.oldest.position),
            "a group does not reach the oldest one, which a replay needs: {self:?}"
        );
        expensive!(
            self.oldest.sequence <= self.synced.sequence
                && self.synced.sequence <= self.next.sequence,
            "groups are written, then synced, then freed: {self:?}"
        );

        self.next = Cursor {
            position: position + len,
            sequence: self.next.sequence + 1,
        };
        self.has_leftover = false;
    }

    /// Notes that the write of a group at `position` has failed. The next one gets its number.
    pub fn abandoned(&mut self, position: u64) {
        self.has_leftover |= position == self.next.position;
    }

    /// The bytes that a sync of the segments would free.
    pub fn synced_bytes(&self) -> u64 {
        let synced = self.synced.position;
        let oldest = self.oldest.position;
        if synced >= oldest {
            synced - oldest
        } else {
            (self.length - oldest) + (synced - FIRST_GROUP)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use proptest::prelude::*;

    use super::super::format::BLOCK;
    use super::*;

    #[test]
    fn a_group_whose_length_needs_more_than_32_bits_finds_no_room() {
        let ring = Ring::new(16 << 30);
        assert_eq!(ring.position_for((4 << 30) - BLOCK), Some(FIRST_GROUP));
        assert_eq!(ring.position_for(4 << 30), None);
    }

    proptest! {
        #[test]
        fn a_group_in_use_is_never_overwritten(steps in prop::collection::vec((0..6, 1..4u64), 0..200)) {
            let mut ring = Ring::new(FIRST_GROUP + 8 * BLOCK);
            // the start of each group in use, and the cursor behind it
            let mut in_use: VecDeque<(u64, Cursor)> = VecDeque::new();

            for (kind, count) in steps {
                let len = count * BLOCK;
                match kind {
                    0 => ring.length += len,
                    1 | 2 => {
                        for (_, behind) in in_use.drain(..in_use.len().min(count as usize)) {
                            ring.oldest = behind;
                        }
                    }
                    _ => {
                        let Some(position) = ring.position_for(len) else {
                            prop_assert!(!in_use.is_empty(), "an empty ring has room");
                            continue;
                        };
                        for (start, behind) in &in_use {
                            prop_assert!(position + len <= *start || position >= behind.position);
                        }
                        ring.written(position, len);
                        in_use.push_back((position, ring.next));
                    }
                }

                ring.synced = ring.next;
                prop_assert_eq!(ring.synced_bytes() == 0, in_use.is_empty());
            }
        }
    }
}
