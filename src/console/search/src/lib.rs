//! Finds records, for the console and for `milena consume`.
//!
//! A [`Decoder`] turns a key or value into [`Data`], with the [`Decoding`] that the user has chosen.
//! A [`Condition`] tests the result with SQL's `WHERE`, and [`csv`] writes it for a spreadsheet.

mod condition;
pub mod csv;
mod data;
mod decoder;
mod decoding;
mod internal;

pub use condition::Condition;
pub use data::{Data, Decoded, Nested, Shown, any_spelling};
pub use decoder::Decoder;
pub use decoding::Decoding;
