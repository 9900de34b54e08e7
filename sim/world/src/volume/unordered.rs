//! A power loss on a file system without a journal, which persists the changes of names in any
//! order.

use std::collections::{BTreeMap, BTreeSet};

use super::model::{Ino, Inode, NameChange, NameOrder, Volume};
use crate::entropy::{Ratio, Stream};

impl Volume {
    /// Decides the fate of the changes that no journal orders, and leaves the others pending.
    pub(super) fn crash_unordered_names(&mut self, random: &mut Stream) {
        if self.name_order == NameOrder::Journal {
            return;
        }

        let half = Ratio::new(1, 2);
        let mut has_journal: BTreeMap<Ino, bool> = BTreeMap::new();
        let mut kept = Vec::new();
        let mut decided = BTreeSet::new();
        for (number, op) in self.name_ops.iter().enumerate() {
            let [dir, _] = op.change.dirs();
            let survives = if let NameOrder::Chosen(bits) = self.name_order {
                number < 64 && (bits >> number) & 1 == 1
            } else {
                let is_ordered = *has_journal
                    .entry(dir)
                    .or_insert_with(|| random.chance(half));
                if is_ordered {
                    continue;
                }
                random.chance(half)
            };

            decided.insert(op.seq);
            if survives {
                kept.push(op.seq);
            }
        }

        for seq in kept {
            let op = self
                .name_ops
                .iter()
                .find(|op| op.seq == seq)
                .expect("listed above");
            if self.has_durable_source(&op.change) {
                self.make_names_durable(|other| other == seq);
            }
        }

        self.name_ops.retain(|op| !decided.contains(&op.seq));
    }

    /// False for the rename of a name that was lost. It must not survive: it could give one file
    /// two names.
    fn has_durable_source(&self, change: &NameChange) -> bool {
        let NameChange::Rename {
            from: (dir, name),
            ino,
            ..
        } = change
        else {
            return true;
        };
        matches!(self.inodes.get(dir), Some(Inode::Dir(dir)) if dir.durable.get(name) == Some(ino))
    }
}
