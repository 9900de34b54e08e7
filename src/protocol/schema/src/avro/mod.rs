//! Avro: schemas as Apache Avro for Java reads, prints and compares them, and the binary encoding.
//!
//! [`Schema::avro`](crate::Schema::avro) gives the types of a schema. Connect and SQL have value
//! types of their own: they walk those types, read with [`Input`], and write with [`put_long`],
//! [`put_bytes`] and [`put_block`].
//!
//! The crate `apache-avro` serves only for serde types, behind the feature `avro-serde`. It cannot
//! do the rest:
//!
//! - Its parser refuses defaults that existing registries hold, and forgets the order of
//!   attributes, which is part of the stored text.
//! - It ignores aliases when it converts a record to a reader's schema, and so fails on versions
//!   that the registry accepts.
//! - Without a serde type, it decodes each record into a tree of its own, with a copy of every
//!   field's name.

#[cfg(feature = "avro-serde")]
mod codec;
mod compatibility;
mod decode;
mod encode;
mod input;
mod logical;
mod model;
mod output;
mod parse;
mod print;
mod readings;
mod resolve;
mod validate;

#[cfg(feature = "avro-serde")]
pub use codec::AvroCodec;
pub(crate) use compatibility::AvroRules;
pub use input::{Input, Malformed};
pub use milena_text::date::TimeType;
pub use model::{Avro, Field, Kind, Type, TypeId};
pub use output::{put_block, put_bytes, put_long};
pub(crate) use print::Style;
