//! Merges state batches. Where they overlap, the higher delivery count wins, and then the higher
//! state. This is Kafka's rule, and it makes the result independent of the order of writes.

use super::terms::StateBatch;

/// Converts batches between two of the structs with these fields. Each message has its own.
macro_rules! convert {
    ($batches:expr => $($target:ident)::+ $(, $rest:expr)?) => {
        $batches
            .iter()
            .map(|batch| $($target)::+ {
                first_offset: batch.first_offset,
                last_offset: batch.last_offset,
                delivery_state: batch.delivery_state,
                delivery_count: batch.delivery_count,
                $(..$rest)?
            })
            .collect::<Vec<_>>()
    };
}
pub(super) use convert;

/// Sorts and merges any batches, and drops what is before `start`.
pub(crate) fn normalize(batches: &[StateBatch], start: i64) -> Vec<StateBatch> {
    match batches {
        [] => Vec::new(),
        [batch] if batch.first_offset > batch.last_offset => Vec::new(),
        [_] => merge(batches, &[], start),
        _ => {
            let (left, right) = batches.split_at(batches.len() / 2);
            merge(&normalize(left, start), &normalize(right, start), start)
        }
    }
}

/// Merges two lists, each sorted and disjoint, and drops what is before `start`.
pub(super) fn merge(left: &[StateBatch], right: &[StateBatch], start: i64) -> Vec<StateBatch> {
    let mut left = left.iter().peekable();
    let mut right = right.iter().peekable();
    let mut merged = Vec::new();
    let mut next = start.max(0);

    loop {
        while left.next_if(|batch| batch.last_offset < next).is_some() {}
        while right.next_if(|batch| batch.last_offset < next).is_some() {}

        let piece = match (left.peek(), right.peek()) {
            (None, None) => return merged,
            (Some(only), None) | (None, Some(only)) => rest_of(only, next),
            (Some(one), Some(other)) => first_piece(rest_of(one, next), rest_of(other, next)),
        };
        push(&mut merged, piece);

        match piece.last_offset.checked_add(1) {
            Some(after) => next = after,
            None => return merged,
        }
    }
}

fn rest_of(batch: &StateBatch, from: i64) -> StateBatch {
    StateBatch {
        first_offset: batch.first_offset.max(from),
        ..*batch
    }
}

/// The merged records of two batches, up to where one of them begins or ends.
fn first_piece(one: StateBatch, other: StateBatch) -> StateBatch {
    if one.first_offset > other.first_offset {
        return first_piece(other, one);
    }

    if one.first_offset < other.first_offset {
        return StateBatch {
            last_offset: one.last_offset.min(other.first_offset - 1),
            ..one
        };
    }

    StateBatch {
        last_offset: one.last_offset.min(other.last_offset),
        ..std::cmp::max_by_key(one, other, progress)
    }
}

fn progress(batch: &StateBatch) -> (i16, i8) {
    (batch.delivery_count, batch.delivery_state)
}

fn push(merged: &mut Vec<StateBatch>, piece: StateBatch) {
    if let Some(last) = merged.last_mut()
        && last.last_offset + 1 == piece.first_offset
        && progress(last) == progress(&piece)
    {
        last.last_offset = piece.last_offset;
    } else {
        merged.push(piece);
    }
}
