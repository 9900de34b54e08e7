//! The settings that throttle moves (KIP-73): rates of brokers, and for each topic lists of the
//! replicas to which the rates apply.
//!
//! Users, commands and healing share those lists. The entries of the last two stand between marks,
//! which are entries for a partition that cannot exist. So each can remove its own, and no others.

use std::collections::BTreeMap;

use milena_types::TopicName;

use crate::placement::PlannedMove;

/// The rates of a broker, on the sending and on the receiving side.
pub const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
/// The lists of a topic, in the same order.
pub const LISTS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// The first mark of a command of an earlier release, if the rates were that command's too.
pub const START_WITH_RATES: &str = "2147483647:1";
/// The list that selects all replicas. It takes no further entries.
const ALL: &str = "*";

/// The marks around the entries of one owner.
#[derive(Clone, Copy, Debug)]
pub struct Marks {
    /// Any of these begins the entries. The first one is written.
    starts: &'static [&'static str],
    end: &'static str,
}

impl Marks {
    /// Those of `milena cluster balance`, `drain` and `move`. Earlier releases wrote no end.
    pub const COMMAND: Marks = Marks {
        starts: &["2147483647:0", START_WITH_RATES],
        end: "2147483647:2",
    };
    /// Those of the active controller.
    pub const HEALING: Marks = Marks {
        starts: &["2147483647:3"],
        end: "2147483647:4",
    };

    /// Whether `list` has entries of this owner.
    pub fn are_in(self, list: &str) -> bool {
        entries_of(list).any(|entry| self.starts.contains(&entry))
    }

    /// `list` with `own` in place of this owner's entries.
    pub fn replace(self, list: &str, own: &[String]) -> String {
        let mut entries = self.foreign_entries(list);
        if own.is_empty() || entries == [ALL] {
            return entries.join(",");
        }

        let own = own.iter().map(String::as_str);
        let added: Vec<&str> = own.filter(|entry| !entries.contains(entry)).collect();
        entries.push(self.starts[0]);
        entries.extend(added);
        entries.push(self.end);
        entries.join(",")
    }

    fn foreign_entries(self, list: &str) -> Vec<&str> {
        let mut foreign = Vec::new();
        let mut is_own = false;
        for entry in entries_of(list) {
            if self.starts.contains(&entry) {
                is_own = true;
            } else if entry == self.end {
                is_own = false;
            } else if !is_own {
                foreign.push(entry);
            }
        }
        foreign
    }
}

/// The entries of `list`.
pub fn entries_of(list: &str) -> impl Iterator<Item = &str> {
    let entries = list.split(',').map(str::trim);
    entries.filter(|entry| !entry.is_empty())
}

/// For each topic, the entries of both [`LISTS`] that throttle those `moves` that copy data.
pub fn entries_for(moves: &[PlannedMove]) -> BTreeMap<TopicName, [Vec<String>; 2]> {
    let mut entries: BTreeMap<TopicName, [Vec<String>; 2]> = BTreeMap::new();
    for planned in moves.iter().filter(|planned| planned.added().count() > 0) {
        let index = planned.partition.partition;
        let topic = planned.partition.topic.clone();
        let [senders, receivers] = entries.entry(topic).or_default();
        senders.extend(planned.from.iter().map(|id| format!("{index}:{id}")));
        receivers.extend(planned.added().map(|id| format!("{index}:{id}")));
    }
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entries_of_others_are_kept() {
        let marks = Marks::COMMAND;
        let own = ["0:1".to_owned(), "0:2".to_owned()];
        for (users, both) in [
            ("", "2147483647:0,0:1,0:2,2147483647:2"),
            ("7:1,0:2", "7:1,0:2,2147483647:0,0:1,2147483647:2"),
            ("*", "*"),
        ] {
            assert_eq!(marks.replace(users, &own), both);
            assert_eq!(marks.replace(both, &own), both);
            assert_eq!(marks.replace(both, &[]), users);
            assert_eq!(Marks::HEALING.replace(both, &[]), both);
        }

        let appended = marks.replace("7:1", &own) + ",8:1";
        assert_eq!(marks.replace(&appended, &[]), "7:1,8:1");
        assert_eq!(marks.replace("7:1,2147483647:1,0:1", &[]), "7:1");
    }
}
