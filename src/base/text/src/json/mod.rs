//! JSON that keeps the order of keys and the digits of numbers, and is read and written as Java's
//! Jackson does it.
//!
//! ```
//! use milena_text::json::{Json, Syntax};
//!
//! let json = Json::parse(r#"{"z": 1.50, "a": [007]}"#, Syntax::Lenient, 10)?;
//! assert_eq!(json.to_string(), r#"{"z":1.50,"a":[007]}"#);
//! # Ok::<(), milena_text::json::Error>(())
//! ```
//!
//! Use `serde_json` wherever that does not matter. It cannot serve for schemas and records: it
//! keeps order and digits only with features that would change it for every crate of a program, and
//! it refuses the comments, leading zeros and lone surrogates that Avro and Connect accept.
//!
//! A [`Reader`] passes over a text once and borrows from it. [`Json`] is the tree that it builds.

mod error;
mod escape;
mod reader;
mod tree;

pub use error::{Error, Problem};
pub use escape::{Escapes, Quoted, push_string, write_string};
pub use reader::{Reader, Syntax};
pub use tree::{Json, Member};

#[cfg(test)]
mod tests;
