//! The single requests of clients, each built in one place. The operation `steps` draws their
//! arguments and their order. A story, such as `provoke` or `recreate-topic`, gives both itself.

mod logs;
mod members;
mod producers;
mod topics;

pub(crate) use logs::{Partition, fetched, produced};
pub(crate) use members::{Identity, committed};
pub(crate) use producers::{Sender, init_producer, new_producer};
pub(crate) use topics::{create_partitions, create_topic, delete_topic, ensure_topic, new_topic};
