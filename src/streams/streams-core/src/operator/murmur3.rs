//! The 128-bit MurmurHash3 with which foreign-key joins recognise the value that a response is for.

/// The seed of Kafka Streams.
const SEED: u64 = 104_729;
const C1: u64 = 0x87c3_7b91_1142_53d5;
const C2: u64 = 0x4cf5_ad43_2745_937f;

/// The two scrambled words of a block of at most 16 bytes.
fn words(block: &[u8]) -> (u64, u64) {
    let mut padded = [0; 16];
    padded[..block.len()].copy_from_slice(block);
    let both = u128::from_le_bytes(padded);
    let low = both as u64;
    let high = (both >> 64) as u64;

    let k1 = low.wrapping_mul(C1).rotate_left(31).wrapping_mul(C2);
    let k2 = high.wrapping_mul(C2).rotate_left(33).wrapping_mul(C1);
    (k1, k2)
}

fn mix(mut hash: u64) -> u64 {
    hash = (hash ^ hash >> 33).wrapping_mul(0xff51_afd7_ed55_8ccd);
    hash = (hash ^ hash >> 33).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    hash ^ hash >> 33
}

/// The two halves of the hash, each big-endian.
pub(super) fn hash(data: &[u8]) -> [u8; 16] {
    let mut h1 = SEED;
    let mut h2 = SEED;
    let (blocks, tail) = data.as_chunks::<16>();
    for block in blocks {
        let (k1, k2) = words(block);
        h1 = (h1 ^ k1)
            .rotate_left(27)
            .wrapping_add(h2)
            .wrapping_mul(5)
            .wrapping_add(0x52dc_e729);
        h2 = (h2 ^ k2)
            .rotate_left(31)
            .wrapping_add(h1)
            .wrapping_mul(5)
            .wrapping_add(0x3849_5ab5);
    }

    let (k1, k2) = words(tail);
    let length = data.len() as u64;
    h1 = h1 ^ k1 ^ length;
    h2 = h2 ^ k2 ^ length;

    h1 = h1.wrapping_add(h2);
    h2 = h2.wrapping_add(h1);
    h1 = mix(h1);
    h2 = mix(h2);
    h1 = h1.wrapping_add(h2);
    h2 = h2.wrapping_add(h1);
    (u128::from(h1) << 64 | u128::from(h2)).to_be_bytes()
}
