//! What a connector needs: Connect's data model, configuration keys, and the traits [`Source`] and
//! [`Sink`].
//!
//! The runtime owns offsets, retries, dead letters, converters and transforms. A connector only
//! moves records.
//!
//! # Example
//!
//! A sink that prints each value after a prefix. A worker runs it once its [`Plugin`] is among
//! those that it starts with.
//!
//! ```
//! use milena_connect_api::{
//!     BoxFuture, Context, Key, KeyType, Open, Opening, Plugin, Result, Sink, SinkRecord,
//! };
//!
//! struct PrintSink {
//!     prefix: String,
//!     lines: Vec<String>,
//! }
//!
//! impl Sink for PrintSink {
//!     fn put<'a>(&'a mut self, records: &'a [SinkRecord]) -> BoxFuture<'a, Result<()>> {
//!         Box::pin(async move {
//!             for SinkRecord { record, .. } in records {
//!                 let line = format!("{} {:?}", self.prefix, record.value.value);
//!                 self.lines.push(line);
//!             }
//!             Ok(())
//!         })
//!     }
//!
//!     // The runtime commits the offsets of the records only after this has succeeded.
//!     fn flush(&mut self) -> BoxFuture<'_, Result<()>> {
//!         Box::pin(async move {
//!             for line in self.lines.drain(..) {
//!                 println!("{line}");
//!             }
//!             Ok(())
//!         })
//!     }
//! }
//!
//! fn open(context: Context) -> Opening<dyn Sink> {
//!     Box::pin(async move {
//!         let sink: Box<dyn Sink> = Box::new(PrintSink {
//!             prefix: context.config.parse("prefix")?,
//!             lines: Vec::new(),
//!         });
//!         Ok(sink)
//!     })
//! }
//!
//! let prefix = Key::optional("prefix", KeyType::String, "The start of each line.").or(">");
//! let plugin = Plugin::new("com.example.PrintSinkConnector", vec![prefix], Open::Sink(open));
//! assert_eq!(plugin.max_tasks, 1);
//! ```

mod config;
mod connector;
mod error;
mod monitor;
mod record;
mod schema;
mod staged;
mod validator;
mod value;

pub use config::{Config, Importance, Key, KeyType, Problem};
pub use connector::{
    Batch, Context, Offsets, Open, Opening, Ownership, Plugin, Progress, Sink, Source,
    SourceOffset, Topics,
};
pub use error::{Error, Result};
pub use monitor::{Measurement, Monitor};
pub use record::{Header, Headers, Origin, Record, SinkRecord};
pub use schema::{DATE, DECIMAL, Field, Schema, TIME, TIMESTAMP, Type};
pub use staged::{PlannedWrite, SinkPartition, StagedSink};
pub use validator::Validator;
pub use value::{Data, Value};

pub use bytes::Bytes;
pub use milena_runtime::{BoxFuture, Runtime};
pub use serde_json::Value as Json;
