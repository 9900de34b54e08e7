//! Tests the field of a message that holds batches.

use bytes::Bytes;
use milena_wire::Records;

#[test]
fn a_single_piece_is_not_copied() {
    let bytes = Bytes::from_static(b"batch");
    let back = Records::from(bytes.clone()).into_bytes().expect("no hole");
    assert_eq!(back.as_ptr(), bytes.as_ptr());
}

#[test]
fn pieces_are_joined_in_order() {
    let records: Records = [Bytes::from_static(b"ab"), Bytes::from_static(b"c")]
        .into_iter()
        .collect();
    assert_eq!(records.len(), 3);
    assert_eq!(records, Records::from(Bytes::from_static(b"abc")));
    assert_eq!(
        records.into_bytes().expect("no hole"),
        Bytes::from_static(b"abc")
    );
}

#[test]
fn a_hole_has_a_length_but_no_bytes() {
    let records = Records::hole(7, 100);
    assert_eq!(records.len(), 100);
    assert_eq!(records.clone().into_bytes(), None);
    assert_ne!(records, Records::hole(8, 100));
}
