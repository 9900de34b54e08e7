//! Divides the process's limit of descriptors among files, connections and a reserve. Pure.

/// A log directory may have this many files open, however low the limit is.
pub(crate) const FILES_MIN: usize = 4;
/// The size of the reserve is an eighth of the limit, within these bounds.
const RESERVE_MIN: usize = 64;
const RESERVE_MAX: usize = 1024;
/// The most connections that are kept for brokers.
const BROKERS_MAX: usize = 1024;

/// What a node's configuration says about its files.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// `milena.log.max.open.files`.
    pub max_files: Option<usize>,
    /// The number of log directories for partitions. Each has an equal part of the files, so that
    /// one that hangs cannot take the descriptors of the others.
    pub directories: usize,
    /// The directory of the metadata log, within a log directory.
    pub metadata_log: &'static str,
}

/// The uses of a process's descriptors. The rest is the reserve: for the metadata log, checkpoints,
/// listeners, connections of controllers and to other nodes, and files that are open for a moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Shares {
    /// The process's limit.
    pub limit: usize,
    /// For the files of partitions.
    pub files: usize,
    /// For connections from anyone.
    pub clients: usize,
    /// For connections from brokers, once `clients` are used up.
    pub brokers: usize,
}

impl Settings {
    /// The shares of a process with `limit` descriptors; `None` is any number.
    pub fn shares(&self, limit: Option<usize>) -> Shares {
        let limit = limit.unwrap_or(usize::MAX);
        let reserve = reserve(limit).min(limit / 2);
        let rest = limit - reserve;

        let files = self.max_files.unwrap_or(usize::MAX).min(rest / 2);
        let connections = rest - files;
        let brokers = connections.div_ceil(8).min(BROKERS_MAX);
        Shares {
            limit,
            files,
            clients: connections - brokers,
            brokers,
        }
    }

    /// How many files each log directory may have open in such a process.
    pub(crate) fn files_per_directory(&self, limit: Option<usize>) -> usize {
        (self.shares(limit).files / self.directories.max(1)).max(FILES_MIN)
    }
}

fn reserve(limit: usize) -> usize {
    (limit / 8).clamp(RESERVE_MIN, RESERVE_MAX)
}

/// How many HTTP connections a node with `limit` descriptors serves. They come out of the reserve,
/// and must leave enough of it for the metadata log and the controllers.
pub fn http_connections(limit: Option<usize>) -> usize {
    reserve(limit.unwrap_or(usize::MAX)) / 4
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULTS: Settings = Settings {
        max_files: None,
        directories: 2,
        metadata_log: "metadata",
    };

    #[test]
    fn files_and_connections_get_half_each_of_what_the_reserve_leaves() {
        let of = |limit| {
            let shares = DEFAULTS.shares(Some(limit));
            [shares.files, shares.clients, shares.brokers]
        };
        assert_eq!(of(0), [0, 0, 0]);
        assert_eq!(of(256), [96, 84, 12]);
        assert_eq!(of(1024), [448, 392, 56]);
        assert_eq!(of(20_000), [9488, 8464, 1024]);

        assert_eq!(DEFAULTS.files_per_directory(Some(1024)), 224);
        assert_eq!(DEFAULTS.files_per_directory(Some(0)), FILES_MIN);
    }

    #[test]
    fn the_setting_only_lowers_the_share_of_files_and_connections_get_the_difference() {
        let with = |max_files| {
            let settings = Settings {
                max_files: Some(max_files),
                ..DEFAULTS
            };
            let shares = settings.shares(Some(1024));
            [shares.files, shares.clients + shares.brokers]
        };
        assert_eq!(with(96), [96, 800]);
        assert_eq!(with(5000), [448, 448]);
    }
}
