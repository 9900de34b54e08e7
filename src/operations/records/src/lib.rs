//! A record as one line of JSON. `milena consume --json` and the console's download write it, and
//! `milena produce --json` reads it:
//!
//! ```json
//! {"headers":[],"key":"ann","offset":0,"partition":0,"timestamp":1,"value":{"hex":"ff"}}
//! ```
//!
//! A key or value is a string for text, `{"hex": …}` for other bytes, or `null`. One that was
//! decoded has the JSON of `milena-schema`, and the id of its schema beside it.

#[cfg(feature = "registry")]
mod decoder;
#[cfg(feature = "registry")]
mod encoder;
mod hex;
mod read;
mod write;

#[cfg(feature = "registry")]
pub use decoder::{Decoder, foreign_schema};
#[cfg(feature = "registry")]
pub use encoder::Encoder;
pub use hex::{from_hex, to_hex};
pub use read::{Fields, Line, Part, parse_json, parse_line, refuse_repeated_keys};
pub use write::{Decoded, Origin, SchemaName, to_line};
