//! Whether the log directory of a replica is online.

use milena_types::{DirectoryId, NodeId};

use super::{Broker, Image, Partition, directory};

/// Whether the log directory of `replica` for `partition` is online. A replica whose disk was
/// replaced must not lead, because its log is empty (KAFKA-15495).
pub fn online_directory(image: &Image, partition: &Partition, replica: NodeId) -> bool {
    let (Some(dir), Some(broker)) = (partition.directory_of(replica), image.broker(replica)) else {
        return false;
    };
    // If all replicas lost their logs, none of them lacks records that another one has.
    partition.is_emptied() || is_online(broker, dir)
}

/// Whether `dir` is online at `broker`, or may be.
pub(crate) fn is_online(broker: &Broker, dir: DirectoryId) -> bool {
    match dir {
        directory::MIGRATING | directory::UNASSIGNED => true,
        directory::LOST | directory::EMPTIED => false,
        dir => broker.log_dirs.is_empty() || broker.log_dirs.contains(&dir),
    }
}
