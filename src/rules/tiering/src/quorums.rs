//! What an offset of the metadata log tells about the quorum that wrote it. Object stores outlive a
//! quorum, so their users must know.

use milena_types::Offset;

/// A recovered quorum continues the metadata log beyond the next multiple of this offset.
pub const OFFSETS_PER_QUORUM: i64 = 1 << 40;

/// Within that range, the node whose metadata counts chooses a lane, and the checksum of the plan a
/// place in its first half. Two parts of a cluster share no node, so they begin half a lane apart or
/// more, unless the ids of those two nodes differ by a multiple of [`LANES`]. A part with most of the
/// nodes has the highest lane to itself, because the lower of two running parts stops.
const LANE_OFFSETS: i64 = 1 << 33;
const LANES: i64 = OFFSETS_PER_QUORUM / LANE_OFFSETS - 1;

/// How many recoveries came before `offset`.
pub fn recoveries(offset: Offset) -> i64 {
    offset.get() / OFFSETS_PER_QUORUM
}

/// Where the log of a quorum begins that replaces one which has reached `old`. `None` if no offsets
/// are left.
pub fn recovered_offset(
    old: Offset,
    node: i32,
    has_most_nodes: bool,
    checksum: u32,
) -> Option<Offset> {
    let range = (recoveries(old) + 1).checked_mul(OFFSETS_PER_QUORUM)?;
    let lane = if has_most_nodes {
        LANES
    } else {
        i64::from(node).rem_euclid(LANES)
    };
    Some(Offset(range + lane * LANE_OFFSETS + i64::from(checksum)))
}

/// Whether two offsets come from parts of a cluster that were recovered apart. No replica or backup
/// of one quorum is two billion records behind.
pub fn are_recovered_apart(one: Offset, other: Offset) -> bool {
    recoveries(one) > 0
        && recoveries(one) == recoveries(other)
        && (one.get() - other.get()).abs() > LANE_OFFSETS / 4
}
