//! What a connector needs: Connect's data model, configuration keys, and the traits [`Source`] and
//! [`Sink`].
//!
//! The runtime owns offsets, retries, dead letters, converters and transforms. A connector only
//! moves records.

mod config;
mod connector;
mod error;
mod record;
mod schema;
mod validator;
mod value;

pub use config::{Config, Importance, Key, KeyType, Problem};
pub use connector::{
    Batch, Context, Offsets, Open, Opening, Ownership, Plugin, Sink, Source, SourceOffset,
};
pub use error::{Error, Result};
pub use record::{Header, Headers, Origin, Record, SinkRecord};
pub use schema::{DATE, DECIMAL, Field, Schema, TIME, TIMESTAMP, Type};
pub use validator::Validator;
pub use value::{Data, Value};

pub use milena_runtime::BoxFuture;
