//! The typed builder of topologies. Its methods wrap the application's functions so that they lose
//! their types, and add nodes to a `Graph` under the names that Kafka Streams gives them.

mod assemble;
mod builder;
mod erase;
mod flow;
mod graph;
mod grouped;
mod options;
mod stream;
mod stream_join;
mod table;
mod table_join;
mod typed;

pub use builder::Builder;
pub use erase::Function;
pub use grouped::{Cogroup, GroupedStream, Unmerged, Unwindowed, Windowing};
pub use options::{Buffer, ForeignKeyJoin, Materialized, Repartitioned};
pub use stream::Branches;
pub use table::GroupedTable;
pub use typed::{Stream, Table};
