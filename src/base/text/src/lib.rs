//! Text as users bring it: the encodings of their files, and Java's regular expressions; pure.

pub mod encoding;
pub mod pattern;
