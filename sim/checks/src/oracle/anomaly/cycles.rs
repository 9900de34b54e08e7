//! Cycles of transactions (Elle): each reads what another wrote, or writes where another has read,
//! in a circle. Write-write edges are left out, because Kafka does not isolate writes: two
//! transactions may be interleaved in two logs. A cycle of reads only (G1c) violates atomicity. A
//! cycle with a read that came too early (G-single, G2) means that a transaction was visible in one
//! partition and not in another.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::Offset;

use super::{Check, Fate, Found, History, Logs, Step, Value, found};
use crate::plan::PlanPartition;

pub(super) const CHECK: Check = Check {
    anomalies: &["G1c", "G2"],
    find,
};

#[derive(Default)]
struct Graph {
    /// From the writer of a record to its reader.
    reads: BTreeSet<(usize, usize)>,
    /// From a reader to the writer of a later record that it missed.
    before: BTreeSet<(usize, usize)>,
}

fn find(history: &History, logs: &Logs) -> Vec<Found> {
    let graph = graph(history, logs);
    if let Some(round) = cycle(&graph.reads) {
        let how = format!("transactions {round:?} each read what the one before wrote");
        return vec![found("G1c", how)];
    }

    let all = graph.reads.union(&graph.before).copied().collect();
    if let Some(round) = cycle(&all) {
        let how = format!("transactions {round:?} each come before the next");
        return vec![found("G2", how)];
    }

    Vec::new()
}

fn graph(history: &History, logs: &Logs) -> Graph {
    let mut writers: BTreeMap<Value, usize> = BTreeMap::new();
    for (number, transaction) in history.all.iter().enumerate() {
        if transaction.fate == Fate::Aborted {
            continue;
        }
        for step in &transaction.steps {
            if let Step::Send(_, value, _) = step {
                writers.insert(*value, number);
            }
        }
    }

    let first = first_copies(logs);
    let mut graph = Graph::default();
    for (number, transaction) in history.all.iter().enumerate() {
        if transaction.fate != Fate::Committed {
            continue;
        }

        let mut ends: BTreeMap<PlanPartition, Offset> = BTreeMap::new();
        for step in &transaction.steps {
            let Step::Poll(tp, records) = step else {
                continue;
            };

            // an empty poll proves nothing, since it may have been sent before
            for (offset, value) in records {
                ends.insert(*tp, *offset);
                if let Some(&writer) = writers.get(value)
                    && writer != number
                {
                    graph.reads.insert((writer, number));
                }
            }
        }

        for (tp, end) in ends {
            let Some(log) = logs.0.get(&tp) else {
                continue;
            };

            for (offset, values) in log.range(end.next()..) {
                let Some(value) = values.first() else {
                    continue;
                };
                // A retry may have written a second copy after the one that was read, which does
                // not count as missed.
                if first.get(&(tp, *value)) != Some(offset) {
                    continue;
                }

                if let Some(&writer) = writers.get(value)
                    && writer != number
                {
                    graph.before.insert((number, writer));
                }
                break;
            }
        }
    }

    graph
}

/// The first offset of each value in each partition.
fn first_copies(logs: &Logs) -> BTreeMap<(PlanPartition, Value), Offset> {
    let mut first = BTreeMap::new();
    for (tp, log) in &logs.0 {
        for (offset, values) in log {
            for value in values {
                first.entry((*tp, *value)).or_insert(*offset);
            }
        }
    }

    first
}

/// The shortest cycle, starting at its lowest transaction.
fn cycle(edges: &BTreeSet<(usize, usize)>) -> Option<Vec<usize>> {
    let nodes: BTreeSet<usize> = edges.iter().map(|(from, _)| *from).collect();
    nodes
        .into_iter()
        .find_map(|start| cycle_through(start, edges))
}

/// The shortest cycle that contains `start`. A breadth-first search gives a short message.
fn cycle_through(start: usize, edges: &BTreeSet<(usize, usize)>) -> Option<Vec<usize>> {
    let mut came_from: BTreeMap<usize, usize> = BTreeMap::new();
    let mut queue = std::collections::VecDeque::from([start]);
    while let Some(from) = queue.pop_front() {
        for (_, to) in edges.range((from, 0)..=(from, usize::MAX)) {
            if *to == start {
                let mut round = vec![start];
                let mut back = from;
                while back != start {
                    round.insert(1, back);
                    back = came_from[&back];
                }
                return Some(round);
            }

            if !came_from.contains_key(to) {
                came_from.insert(*to, from);
                queue.push_back(*to);
            }
        }
    }

    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::anomaly::hand::*;

    #[test]
    fn two_transactions_that_read_each_other_are_a_cycle() {
        let history = vec![
            done(0, vec![send(A, 1, 0), poll(B, &[(0, 2)])]),
            done(1, vec![send(B, 2, 0), poll(A, &[(0, 1)])]),
        ];
        assert_eq!(wrong(history), ["G1c"]);
    }

    #[test]
    fn a_partly_visible_transaction_is_a_cycle() {
        // visible in A, and missed in B by a consumer that read further there later
        let history = vec![
            done(0, vec![send(A, 1, 0), send(B, 2, 1)]),
            done(2, vec![send(B, 9, 0)]),
            done(1, vec![poll(A, &[(0, 1)]), poll(B, &[(0, 9)])]),
        ];
        assert_eq!(wrong(history), ["G2"]);
    }

    #[test]
    fn interleaved_writes_are_not_a_cycle() {
        let history = vec![
            done(0, vec![send(A, 1, 0), send(B, 2, 1)]),
            done(1, vec![send(A, 3, 1), send(B, 4, 0)]),
        ];
        assert!(wrong(history).is_empty());
    }

    #[test]
    fn a_second_copy_of_a_record_is_not_a_cycle() {
        let all = vec![
            done(0, vec![send(A, 1, 1)]),
            done(1, vec![poll(A, &[(0, 1)])]),
            done(2, vec![poll(A, &[(0, 1), (1, 1)])]),
        ];
        let history = History {
            all,
            repeats: true,
            ..History::default()
        };
        assert!(names(&history).is_empty());
    }

    #[test]
    fn the_shortest_cycle_is_reported() {
        assert_eq!(
            cycle(&[(1, 2), (2, 3), (3, 1), (2, 1)].into()),
            Some(vec![1, 2])
        );
        assert_eq!(cycle(&[(1, 2), (2, 3)].into()), None);
    }
}
