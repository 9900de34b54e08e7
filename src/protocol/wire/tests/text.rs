//! Tests the strings of messages.

use bytes::Bytes;
use milena_wire::{Decoder, Str};

#[test]
fn text_compares_like_str() {
    let [a, b] = ["a", "b"].map(Str::from);
    assert!(a < b);
    assert_eq!(Str::from("orders"), Str::copy_from("orders"));
    assert_eq!(&*Str::from(String::from("ü")), "ü");
    assert_eq!(Str::default(), "");
}

fn replaced(bytes: &[u8]) -> String {
    let frame = Bytes::from([&[0, bytes.len() as u8][..], bytes].concat());
    let decode = |budget| Decoder::with_budget(&frame, budget).string(false, "text");
    let text = decode(1000).unwrap();

    // The copy is charged to the budget with its exact length.
    assert!(decode(text.len()).is_ok());
    assert!(decode(text.len() - 1).is_err());

    text.replace('\u{fffd}', "?")
}

/// Expected results of `new String(bytes, UTF_8)` in Java 17.
#[test]
fn invalid_utf8_is_replaced_as_in_java() {
    let cases: [(&[u8], &str); 14] = [
        (b"a\xffb", "a?b"),
        (b"\xc0\x80", "??"),
        (b"\xe1\x80", "?"),
        (b"\xe0\x80\x80", "???"),
        (b"\xf0\x90\x80a", "?a"),
        (b"\xf5\x80", "??"),
        // halves of surrogate pairs: complete, truncated by text, truncated by the end, and a
        // pair
        (b"\xed\xa0\x80", "?"),
        (b"\xed\xbf\xbf\xbf", "??"),
        (b"\xed\xa0a", "?a"),
        (b"a\xed\xa0", "a?"),
        (b"\xed", "?"),
        (b"\xeda\xa0", "?a?"),
        (b"\xed\xed\xa0\x80", "??"),
        (b"\xed\xa0\xbd\xed\xb8\x80", "??"),
    ];
    for (bytes, text) in cases {
        assert_eq!(replaced(bytes), text, "{bytes:02x?}");
    }
}

#[test]
fn valid_utf8_is_not_copied() {
    let good = Bytes::from_static("ü".as_bytes());
    assert_eq!(
        Str::from_utf8(good.clone()).unwrap().as_bytes().as_ptr(),
        good.as_ptr()
    );
    assert_eq!(
        Str::from_utf8(Bytes::from_static(b"\xff")),
        Err(Bytes::from_static(b"\xff"))
    );
}
