//! Text files as editors save them.

/// Why bytes are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// The first line that is wrong, from 1.
    #[error("line {0} is not UTF-8; save it as UTF-8")]
    NotUtf8(usize),
    /// It is cut off, or has half of a surrogate pair.
    #[error("it starts like UTF-16 but is not valid; save it as UTF-8")]
    NotUtf16,
    /// Its first character has a zero byte.
    #[error("it seems to be UTF-32, or UTF-16 without a byte order mark; save it as UTF-8")]
    Wide,
}

/// Decodes UTF-8 and, with a byte order mark, UTF-16.
///
/// # Errors
/// If it is neither.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, _, ..] | [_, 0, ..] => Err(NotText::Wide),
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => decode_utf8(rest),
    }
}

fn decode_utf8(bytes: &[u8]) -> Result<String, NotText> {
    match str::from_utf8(bytes) {
        Ok(text) => Ok(text.to_owned()),
        Err(error) => {
            let valid = &bytes[..error.valid_up_to()];
            let line_feeds = valid.iter().filter(|byte| **byte == b'\n').count();
            Err(NotText::NotUtf8(1 + line_feeds))
        }
    }
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, NotText> {
    let (pairs, []) = bytes.as_chunks() else {
        return Err(NotText::NotUtf16);
    };
    char::decode_utf16(pairs.iter().copied().map(unit))
        .collect::<Result<_, _>>()
        .map_err(|_| NotText::NotUtf16)
}

/// Like [`decode`], and every line ends with `\n`, whichever system has saved it.
///
/// # Errors
/// As [`decode`].
pub fn decode_lines(bytes: &[u8]) -> Result<String, NotText> {
    let text = decode(bytes)?;
    Ok(if text.contains('\n') {
        text.replace("\r\n", "\n")
    } else {
        text.replace('\r', "\n")
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn what_is_not_text_is_named() {
        assert_eq!(decode(b"a\nb\ncaf\xe9"), Err(NotText::NotUtf8(3)));
        assert_eq!(decode(b"\xff\xfea\0b"), Err(NotText::NotUtf16));
        assert_eq!(decode(b"a\0b\0"), Err(NotText::Wide));
        assert_eq!(decode(b"\xff\xfe\0\0a\0\0\0"), Err(NotText::Wide));
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn every_way_to_save_a_text_gives_the_same_lines(
            text in "[aé😀 \n]{0,8}",
            end in "\n|\r\n|\r",
        ) {
            let saved = format!("\u{feff}{}", text.replace('\n', &end));
            let little = Vec::from_iter(saved.encode_utf16().flat_map(u16::to_le_bytes));
            let big = Vec::from_iter(saved.encode_utf16().flat_map(u16::to_be_bytes));

            for bytes in [saved.as_bytes(), &saved.as_bytes()[3..], &little, &big] {
                prop_assert_eq!(decode_lines(bytes), Ok(text.clone()));
                for length in 0..bytes.len() {
                    let cut_off = decode_lines(&bytes[..length]).unwrap_or_default();
                    prop_assert!(cut_off.len() <= text.len());
                }
            }
        }
    }
}
