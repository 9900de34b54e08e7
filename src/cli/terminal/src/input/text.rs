//! The encodings of text files that commands read.

/// Decodes UTF-8 and, with a byte order mark, UTF-16.
pub fn decode(bytes: &[u8]) -> Option<String> {
    milena_text::encoding::decode(bytes).ok()
}
