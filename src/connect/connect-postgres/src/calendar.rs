//! The units of time in Postgres, and the ends of its calendar.

/// Microseconds in a second.
pub const SECOND: i64 = 1_000_000;
/// Microseconds in a day.
pub const DAY: i64 = 86_400 * SECOND;

// Debezium has these numbers for `infinity` and `-infinity`.
pub const LAST_DAY: i64 = 2_146_033_979;
pub const FIRST_DAY: i64 = -2_147_472_691;
pub const LAST_MILLISECOND: i64 = 9_223_372_036_825_200_000;
pub const FIRST_MILLISECOND: i64 = -9_223_372_036_832_400_000;
