//! Decides when the active segment is rolled, by Kafka's rules. Pure.

use milena_types::{Offset, Timestamp};

use crate::LogConfig;
use crate::segment::index::{OFFSET_ENTRY_LEN, TIME_ENTRY_LEN};

/// The facts about the active segment that the decision needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ActiveShape {
    /// Its base offset.
    pub base: Offset,
    /// Its bytes.
    pub size: u32,
    /// The largest timestamp of its first batch, if it has one.
    pub first_timestamp: Option<Timestamp>,
    /// When this process created it. Used only if there is no timestamp.
    pub created: Timestamp,
    /// How much earlier than `segment.ms` this segment is rolled: see [`jitter_ms`].
    pub jitter_ms: i64,
    /// Entries in its offset index.
    pub index_entries: usize,
    /// Entries in its time index.
    pub time_entries: usize,
}

/// The next append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Incoming {
    /// Its bytes.
    pub bytes: u32,
    /// Its last offset.
    pub last_offset: Offset,
    /// Its largest timestamp.
    pub max_timestamp: Timestamp,
}

/// Why a segment is rolled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Roll {
    /// It would grow past `segment.bytes`.
    Size,
    /// It spans `segment.ms`.
    Time,
    /// An index is full.
    IndexFull,
    /// The last offset would be too large for an index entry.
    OffsetRange,
}

/// How much earlier than `segment.ms` a segment of the log in `dir` is rolled: less than the smaller
/// of `segment.jitter.ms` and `segment.ms`. The time when this process `created` or opened the
/// segment stands in for a random number, so each replica and each start has another value.
pub fn jitter_ms(config: &LogConfig, dir: &str, created: Timestamp) -> i64 {
    let bound = config.segment_jitter_ms.min(config.segment_ms);
    if bound <= 0 {
        return 0;
    }

    // FNV-1a: the quality of the hash does not matter, but it must be the same on every machine
    const FNV_OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const FNV_PRIME: u64 = 0x0100_0000_01b3;
    let mut hash = FNV_OFFSET_BASIS;
    for byte in dir.bytes().chain(created.get().to_be_bytes()) {
        hash = (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
    }

    (hash >> 1) as i64 % bound
}

/// Whether, and why, the active segment is rolled before `incoming` is appended. An empty segment
/// is never rolled.
pub fn roll_before(
    config: &LogConfig,
    active: &ActiveShape,
    incoming: &Incoming,
    now: Timestamp,
) -> Option<Roll> {
    if active.size == 0 {
        return None;
    }
    if u64::from(active.size) + u64::from(incoming.bytes) > u64::from(config.segment_bytes) {
        return Some(Roll::Size);
    }

    let waited = match active.first_timestamp {
        Some(first) if first.get() >= 0 => incoming.max_timestamp.get().saturating_sub(first.get()),
        _ => now.get().saturating_sub(active.created.get()),
    };
    if waited > config.segment_ms - active.jitter_ms {
        return Some(Roll::Time);
    }

    // the last slot of the time index is reserved for the entry that rolling adds
    let index_bytes = config.segment_index_bytes as usize;
    let index_full = active.index_entries >= index_bytes / OFFSET_ENTRY_LEN;
    let time_full = active.time_entries + 1 >= index_bytes / TIME_ENTRY_LEN;
    if index_full || time_full {
        return Some(Roll::IndexFull);
    }
    if !reaches(active.base, incoming.last_offset) {
        return Some(Roll::OffsetRange);
    }

    None
}

/// Whether a segment at `base` can contain `offset`: index entries have 31 bits for the relative
/// offset (KAFKA-5413).
pub fn reaches(base: Offset, offset: Offset) -> bool {
    offset.since(base) <= i64::from(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: LogConfig = LogConfig {
        segment_bytes: 1000,
        index_interval_bytes: 100,
        segment_index_bytes: 120,
        segment_ms: 50,
        ..LogConfig::DEFAULT
    };
    const ACTIVE: ActiveShape = ActiveShape {
        base: Offset(10),
        size: 900,
        first_timestamp: Some(Timestamp(1000)),
        created: Timestamp(0),
        jitter_ms: 0,
        index_entries: 1,
        time_entries: 1,
    };
    const INCOMING: Incoming = Incoming {
        bytes: 100,
        last_offset: Offset(20),
        max_timestamp: Timestamp(1050),
    };

    fn decide(active: ActiveShape, incoming: Incoming) -> Option<Roll> {
        roll_before(&CONFIG, &active, &incoming, Timestamp(2000))
    }

    #[test]
    fn a_segment_can_be_filled_to_the_last_byte() {
        assert_eq!(decide(ACTIVE, INCOMING), None);
        assert_eq!(
            decide(
                ACTIVE,
                Incoming {
                    bytes: 101,
                    ..INCOMING
                }
            ),
            Some(Roll::Size)
        );
    }

    #[test]
    fn time_is_measured_between_timestamps_or_by_the_clock_without_them() {
        assert_eq!(
            decide(
                ACTIVE,
                Incoming {
                    max_timestamp: Timestamp(1051),
                    ..INCOMING
                }
            ),
            Some(Roll::Time)
        );

        assert_eq!(
            decide(
                ACTIVE,
                Incoming {
                    max_timestamp: Timestamp(5),
                    ..INCOMING
                }
            ),
            None
        );

        assert_eq!(
            decide(
                ActiveShape {
                    first_timestamp: None,
                    ..ACTIVE
                },
                INCOMING
            ),
            Some(Roll::Time)
        );

        assert_eq!(
            decide(
                ActiveShape {
                    first_timestamp: Some(Timestamp(-1)),
                    created: Timestamp(1990),
                    ..ACTIVE
                },
                INCOMING
            ),
            None
        );
    }

    #[test]
    fn jitter_stays_below_its_limit_and_differs_between_partitions() {
        let config = LogConfig {
            segment_ms: 1000,
            segment_jitter_ms: 300,
            ..CONFIG
        };
        let drawn: Vec<i64> = (0..50)
            .map(|n| jitter_ms(&config, &format!("orders-{n}"), Timestamp(7)))
            .collect();
        assert!(drawn.iter().all(|jitter| (0..300).contains(jitter)));
        assert!(
            drawn.iter().any(|jitter| *jitter < 100) && drawn.iter().any(|jitter| *jitter > 200)
        );
        assert_eq!(jitter_ms(&CONFIG, "orders-0", Timestamp(7)), 0);
        assert_ne!(jitter_ms(&config, "orders-0", Timestamp(8)), drawn[0]);

        let early = ActiveShape {
            jitter_ms: 10,
            ..ACTIVE
        };

        assert_eq!(
            decide(
                early,
                Incoming {
                    max_timestamp: Timestamp(1041),
                    ..INCOMING
                }
            ),
            Some(Roll::Time)
        );

        assert_eq!(
            decide(
                early,
                Incoming {
                    max_timestamp: Timestamp(1040),
                    ..INCOMING
                }
            ),
            None
        );
    }

    #[test]
    fn full_indexes_and_large_relative_offsets_cause_a_roll() {
        assert_eq!(
            decide(
                ActiveShape {
                    index_entries: 15,
                    ..ACTIVE
                },
                INCOMING
            ),
            Some(Roll::IndexFull)
        );

        assert_eq!(
            decide(
                ActiveShape {
                    time_entries: 9,
                    ..ACTIVE
                },
                INCOMING
            ),
            Some(Roll::IndexFull)
        );

        let far = Offset(10 + i64::from(i32::MAX));
        assert_eq!(
            decide(
                ACTIVE,
                Incoming {
                    last_offset: far,
                    ..INCOMING
                }
            ),
            None
        );

        assert_eq!(
            decide(
                ACTIVE,
                Incoming {
                    last_offset: far.next(),
                    ..INCOMING
                }
            ),
            Some(Roll::OffsetRange)
        );
    }

    #[test]
    fn an_empty_segment_is_never_rolled() {
        let empty = ActiveShape {
            size: 0,
            first_timestamp: None,
            ..ACTIVE
        };

        assert_eq!(
            decide(
                empty,
                Incoming {
                    bytes: 5000,
                    ..INCOMING
                }
            ),
            None
        );
    }
}
