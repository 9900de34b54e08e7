//! `COUNT_DISTINCT`: a set of hashes while it is small, then the registers of a HyperLogLog.
//!
//! State stores keep the hashes, so the hash function never changes.

use std::sync::Arc;

use bytes::BytesMut;

use milena_machine::mix_bits;

use crate::Value;

const MAX_EXACT: usize = 2000;
/// 2^14 registers give a standard error of 0.8 %.
const INDEX_BITS: u32 = 14;
const REGISTERS: usize = 1 << INDEX_BITS;

pub(super) fn add(state: &mut Value, value: &Value) {
    let mut key = Vec::with_capacity(64);
    value.encode_key(&mut key);

    let mut hash = 0;
    for chunk in key.chunks(7) {
        // The leading 1 keeps chunks of different lengths apart.
        let mut word: u64 = 1;
        for byte in chunk {
            word = word << 8 | u64::from(*byte);
        }
        hash = mix_bits(hash ^ word);
    }
    add_hash(state, hash);
}

/// Keeps `value` itself, for a count that is never an estimate.
pub(super) fn add_exactly(state: &mut Value, value: &Value) {
    let mut key = Vec::new();
    value.encode_key(&mut key);
    if let Value::Map(keys) = state {
        Arc::make_mut(keys).insert(Value::Bytes(key.into()), Value::Null);
    }
}

pub(super) fn merge_exactly(state: &mut Value, other: &Value) {
    if let (Value::Map(keys), Value::Map(others)) = (state, other) {
        let others = others.keys().map(|key| (key.clone(), Value::Null));
        Arc::make_mut(keys).extend(others);
    }
}

fn add_hash(state: &mut Value, hash: u64) {
    let Value::Map(hashes) = state else {
        return add_to_registers(state, hash);
    };

    Arc::make_mut(hashes).insert(Value::BigInt(hash as i64), Value::Null);
    if hashes.len() > MAX_EXACT {
        let exact = std::mem::replace(state, Value::Bytes(vec![0; REGISTERS].into()));
        merge(state, &exact);
    }
}

fn add_to_registers(state: &mut Value, hash: u64) {
    // The first bits choose the register. The rank is the position of the first 1 in the rest; an
    // appended 1 limits it.
    let index = (hash >> (64 - INDEX_BITS)) as usize;
    let rest = hash << INDEX_BITS | 1 << (INDEX_BITS - 1);
    raise(state, index, rest.leading_zeros() as u8 + 1);
}

/// Sets a register to `rank`, unless it is higher already.
fn raise(state: &mut Value, index: usize, rank: u8) {
    if let Value::Bytes(registers) = state
        && registers
            .get(index)
            .is_some_and(|register| *register < rank)
    {
        // This copies only if the state is shared.
        let mut changed = BytesMut::from(std::mem::take(registers));
        changed[index] = rank;
        *registers = changed.freeze();
    }
}

pub(super) fn merge(state: &mut Value, other: &Value) {
    match (&*state, other) {
        (_, Value::Map(hashes)) => {
            for hash in hashes.keys().filter_map(Value::as_i64) {
                add_hash(state, hash as u64);
            }
        }
        (Value::Map(_), Value::Bytes(_)) => {
            let exact = std::mem::replace(state, other.clone());
            merge(state, &exact);
        }
        (_, Value::Bytes(ranks)) => {
            for (index, rank) in ranks.iter().enumerate() {
                raise(state, index, *rank);
            }
        }
        _ => {}
    }
}

pub(super) fn count(state: &Value) -> i64 {
    match state {
        Value::Map(hashes) => hashes.len() as i64,
        Value::Bytes(registers) => estimate(registers).round() as i64,
        _ => 0,
    }
}

/// Ertl's estimator, which needs no tables to correct its bias for small counts.
fn estimate(registers: &[u8]) -> f64 {
    let size = registers.len() as f64;
    let empty = registers.iter().filter(|rank| **rank == 0).count() as f64 / size;
    let mut power = empty;
    let mut series = empty;
    for step in 0..32 {
        power *= power;
        series += power * f64::from(1u32 << step);
    }

    let filled: f64 = registers
        .iter()
        .filter(|rank| **rank > 0)
        .map(|rank| 1.0 / (1u64 << rank.min(&63)) as f64)
        .sum();
    size * size / (2.0 * std::f64::consts::LN_2 * (size * series + filled))
}
