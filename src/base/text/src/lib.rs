//! Text as users bring it: JSON, CSV, URIs, the encodings of files, and Java's numbers, dates and
//! regular expressions; pure.

pub mod csv;
pub mod date;
pub mod decimal;
pub mod encoding;
pub mod float;
pub mod json;
pub mod logical;
pub mod pattern;
pub mod secret;
pub mod uri;
