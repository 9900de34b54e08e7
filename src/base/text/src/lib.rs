//! Text as users bring it: the encodings of their files, and Java's doubles and regular expressions; pure.

pub mod encoding;
pub mod float;
pub mod pattern;
