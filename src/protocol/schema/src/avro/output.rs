//! Writes the elements of Avro's binary encoding.

use crate::varint::put_signed;

/// Appends an `int`, a `long`, or the index of a symbol or branch.
#[inline]
pub fn put_long(number: i64, out: &mut Vec<u8>) {
    put_signed(number, out);
}

/// Appends `bytes`, a `string`, or the key of a map.
#[inline]
pub fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    put_long(bytes.len() as i64, out);
    out.extend_from_slice(bytes);
}

/// Appends an array or a map as one block. `put_item` appends one item, or one key with its value.
pub fn put_block<T, E>(
    items: impl ExactSizeIterator<Item = T>,
    out: &mut Vec<u8>,
    mut put_item: impl FnMut(T, &mut Vec<u8>) -> Result<(), E>,
) -> Result<(), E> {
    if items.len() > 0 {
        put_long(items.len() as i64, out);
    }
    for item in items {
        put_item(item, out)?;
    }

    // An empty block marks the end.
    put_long(0, out);
    Ok(())
}
