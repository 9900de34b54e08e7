//! Signed numbers of variable length, which Avro, Protobuf and message indexes write alike.

/// Appends `number` in zigzag order (0, -1, 1, -2 and so on), seven bits in each byte.
#[inline]
pub fn put_signed(number: i64, out: &mut Vec<u8>) {
    let mut zigzag = ((number << 1) ^ (number >> 63)) as u64;
    while zigzag >= 0x80 {
        out.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    out.push(zigzag as u8);
}
