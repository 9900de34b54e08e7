//! The results of programs, computed without Streams. The test driver runs the operators of the
//! product, so it cannot show a mistake in them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Emit, Event, Fold, Join, Operator, Partitions, Program, Route, Row, joined, passes};

/// A record of a stream: its key, value and time.
type Item = (i64, i64, i64);
/// The aggregate and the latest time of each [`Row::key`].
type Groups = BTreeMap<Vec<i64>, (i64, i64)>;

/// The result of a stage. `None` where a model would have to repeat the code of the operator.
pub(super) fn run(program: Program, inputs: &[Partitions]) -> Option<Vec<Row>> {
    if program.operator.reads_tables() {
        return Some(of_tables(program, inputs));
    }

    // Each task has its own stream time. Where no window closes, one task can stand for all.
    let tasks = if program.is_ordered() {
        inputs[0].clone()
    } else {
        vec![inputs[0].concat()]
    };

    let mut rows = Vec::new();
    for events in tasks {
        let items = prepare(program, &events);
        rows.extend(match (program.operator, program.emit) {
            (_, Emit::Delayed) | (Operator::Session | Operator::Sliding, Emit::Suppressed) => {
                return None;
            }
            (Operator::Copy, _) => items.into_iter().map(row).collect(),
            (Operator::Total, _) => totals(program, &items),
            (Operator::Tumbling | Operator::Hopping, _) => time_windows(program, &items),
            (Operator::Session, _) => sessions(program, &items),
            (Operator::StreamJoin, _) => pairs(program, &items, &inputs[1].concat()),
            (Operator::Sliding, _) if are_in_time(program, &items) => {
                sliding_windows(program, &items)
            }
            (Operator::SelfJoin, _)
                if program.join == Join::Inner && are_in_time(program, &items) =>
            {
                self_join(program, &items)
            }
            (Operator::Lookup, _) => lookups(program, &items),
            _ => return None,
        });
    }
    Some(rows)
}

/// The last record of each key, unless it is a tombstone.
pub(crate) fn latest(partitions: &Partitions) -> Vec<Event> {
    let mut last = BTreeMap::new();
    for event in partitions.iter().flatten() {
        last.insert(event.key, *event);
    }
    last.into_values()
        .filter(|event| event.value.is_some())
        .collect()
}

/// The steps before the operator.
fn prepare(program: Program, events: &[Event]) -> Vec<Item> {
    let mut items = Vec::new();
    for event in events {
        if let Some(value) = event.value
            && passes(program.filter, value)
        {
            let value = value + i64::from(program.add);
            let key = if program.route == Route::Direct {
                event.key
            } else {
                program.key_of(value)
            };
            items.push((key, value, event.time));
        }
    }
    items
}

fn row((key, value, time): Item) -> Row {
    Row {
        key: vec![key],
        value: Some(value),
        time,
    }
}

fn add(program: Program, groups: &mut Groups, key: Vec<i64>, value: i64, time: i64) {
    let (aggregate, latest) = groups.entry(key).or_default();
    *aggregate += if program.fold == Fold::Count {
        1
    } else {
        value
    };
    *latest = time.max(*latest);
}

fn rows_of(program: Program, groups: Groups) -> Vec<Row> {
    let mut rows = Vec::new();
    for (key, (aggregate, time)) in groups {
        if program.keeps_aggregate(aggregate) {
            rows.push(Row {
                key,
                value: Some(aggregate),
                time,
            });
        }
    }
    rows
}

fn totals(program: Program, items: &[Item]) -> Vec<Row> {
    let mut groups = Groups::new();
    for &(key, value, time) in items {
        add(program, &mut groups, vec![key], value, time);
    }
    rows_of(program, groups)
}

/// A window is closed when stream time reaches its end plus the grace.
fn time_windows(program: Program, items: &[Item]) -> Vec<Row> {
    let size = i64::from(program.size_ms);
    let is_closed = |start: i64, stream_time: i64| start + size + program.grace() <= stream_time;

    let mut groups = Groups::new();
    let mut stream_time = 0;
    for &(key, value, time) in items {
        stream_time = time.max(stream_time);

        let mut start = time - time % program.advance();
        while start + size > time && !is_closed(start, stream_time) {
            add(program, &mut groups, vec![key, start], value, time);
            start -= program.advance();
        }
    }

    if program.emit != Emit::Changes {
        groups.retain(|key, _| is_closed(key[1], stream_time));
    }
    rows_of(program, groups)
}

/// A session is closed when stream time passes its end plus the gap and the grace.
fn sessions(program: Program, items: &[Item]) -> Vec<Row> {
    let gap = i64::from(program.size_ms);
    let open_for = gap + program.grace();

    let mut groups = Groups::new();
    let mut stream_time = 0;
    for &(key, value, time) in items {
        let mut near = Vec::new();
        let mut start = time;
        let mut end = time;

        // The record merges the open sessions that are at most the gap away.
        let earliest_end = (time - gap).max(stream_time - open_for);
        for (session, _) in groups.range(vec![key, earliest_end]..vec![key + 1]) {
            if let [_, its_end, its_start] = session[..]
                && its_start <= time + gap
            {
                start = start.min(its_start);
                end = end.max(its_end);
                near.push(session.clone());
            }
        }

        stream_time = time.max(stream_time);
        if end + open_for >= stream_time {
            let merged = near.iter().filter_map(|session| groups.remove(session));
            let aggregate: i64 = merged.map(|(aggregate, _)| aggregate).sum();
            groups.insert(vec![key, end, start], (aggregate, end));
            add(program, &mut groups, vec![key, end, start], value, time);
        }
    }

    if program.emit != Emit::Changes {
        groups.retain(|key, _| key[1] + open_for < stream_time);
    }
    rows_of(program, groups)
}

/// Whether no record lags by more than the grace. Then their order does not change the result.
fn are_in_time(program: Program, items: &[Item]) -> bool {
    let mut stream_time = 0;
    items.iter().all(|&(_, _, time)| {
        stream_time = time.max(stream_time);
        time + program.grace() >= stream_time
    })
}

/// One window ends at each record, and one starts just after it (KIP-450). Both ends count.
fn sliding_windows(program: Program, items: &[Item]) -> Vec<Row> {
    let size = i64::from(program.size_ms);

    let mut starts = BTreeSet::new();
    let mut stream_time = 0;
    for &(key, _, time) in items {
        starts.extend([(key, time - size), (key, time + 1)]);
        stream_time = time.max(stream_time);
    }

    let mut groups = Groups::new();
    for &(key, value, time) in items {
        for &(_, start) in starts.range((key, time - size)..=(key, time)) {
            add(program, &mut groups, vec![key, start], value, time);
        }
    }

    if program.emit != Emit::Changes {
        groups.retain(|key, _| key[1] + size + program.grace() < stream_time);
    }
    rows_of(program, groups)
}

/// The inner join of the odd values with the even ones.
fn self_join(program: Program, items: &[Item]) -> Vec<Row> {
    let mut odd = Vec::new();
    let mut even = Vec::new();
    for &(key, value, time) in items {
        if value % 2 == 1 {
            odd.push((key, value, time));
        } else {
            even.push(Event {
                key,
                value: Some(value),
                time,
            });
        }
    }
    pairs(program, &odd, &even)
}

/// The inner join of two streams, of which no record is late.
fn pairs(program: Program, left: &[Item], right: &[Event]) -> Vec<Row> {
    let mut rows = Vec::new();
    for &(key, value, time) in left {
        for partner in right {
            if partner.key == key && (partner.time - time).abs() <= i64::from(program.size_ms) {
                let both = joined(Some(&value), partner.value.as_ref());
                rows.push(row((key, both, time.max(partner.time))));
            }
        }
    }
    rows
}

fn lookups(program: Program, items: &[Item]) -> Vec<Row> {
    let mut table = BTreeMap::new();
    let mut rows = Vec::new();
    for &(key, value, time) in items {
        if value % 2 == 0 {
            table.insert(key, value);
        } else if program.join == Join::Left || table.contains_key(&key) {
            rows.push(row((key, joined(Some(&value), table.get(&key)), time)));
        }
    }
    rows
}

/// The result of tables follows from their last rows.
fn of_tables(program: Program, inputs: &[Partitions]) -> Vec<Row> {
    let mut left = prepare(program, &latest(&inputs[0]));
    if program.operator == Operator::Regroup {
        for (key, value, _) in &mut left {
            *key = program.key_of(*value);
        }
        return totals(program, &left);
    }

    let right = latest(&inputs[1]);
    let mut rows = Vec::new();
    for &(key, value, time) in &left {
        let wanted = if program.operator == Operator::ForeignJoin {
            program.key_of(value)
        } else {
            key
        };
        let partner = right.iter().find(|event| event.key == wanted);
        let partner = partner.and_then(|event| event.value.as_ref());
        if partner.is_some() || program.join != Join::Inner {
            rows.push(row((key, joined(Some(&value), partner), time)));
        }
    }

    if program.join == Join::Outer {
        let left_keys = BTreeSet::from_iter(left.iter().map(|(key, ..)| *key));
        for event in right.iter().filter(|event| !left_keys.contains(&event.key)) {
            rows.push(row((
                event.key,
                joined(None, event.value.as_ref()),
                event.time,
            )));
        }
    }
    rows
}
