//! Lowers the default memory budgets to fit the limit of this process's control group, which a
//! container or systemd's `MemoryMax` sets. A budget that the operator has set stays.

#![allow(
    clippy::disallowed_methods,
    reason = "the command line reads its input before any node runs"
)]

use std::path::Path;

use milena_config::{Origin, Setting};

const LOGGER: &str = "milena::input::memory";

const REQUEST_SIZE: &str = "socket.request.max.bytes";
/// The only budget that is not set in bytes.
const PRODUCER_ENTRIES: &str = "milena.producer.state.max.entries";
const PRODUCER_ENTRY_BYTES: u64 = 300;

const MIB: u64 = 1 << 20;
/// No budget falls below this: it must hold several batches of the default size.
const BUDGET_MIN: u64 = 4 * MIB;

/// Up to this limit, the freed memory that an allocator keeps for later can be too much.
const TIGHT_LIMIT: u64 = 384 * MIB;

/// A setting whose default is at most a fraction of the limit.
pub struct Budget {
    key: &'static str,
    default: u64,
    divisor: u64,
    /// Other settings, each with the bytes of this budget that one unit of its value needs.
    must_hold: &'static [(&'static str, u64)],
}

/// The budgets of a node. Together they leave a part of the limit for partitions and connections.
pub const NODE: &[Budget] = &[
    Budget {
        key: REQUEST_SIZE,
        default: 100 * MIB,
        divisor: 4,
        must_hold: &[("message.max.bytes", 2)],
    },
    Budget {
        key: "queued.max.request.bytes",
        default: 256 * MIB,
        divisor: 4,
        must_hold: &[(REQUEST_SIZE, 1), ("message.max.bytes", 2)],
    },
    Budget {
        key: PRODUCER_ENTRIES,
        default: 2_000_000 * PRODUCER_ENTRY_BYTES,
        divisor: 4,
        must_hold: &[],
    },
    Budget {
        key: "log.cleaner.dedupe.buffer.size",
        default: 128 * MIB,
        divisor: 8,
        must_hold: &[("log.cleaner.threads", 2 * MIB)],
    },
    Budget {
        key: "milena.remote.storage.cache.bytes",
        default: 32 * MIB,
        divisor: 16,
        must_hold: &[],
    },
];

/// The budgets of a SQL server, which may share its limit with a node.
pub const SQL: &[Budget] = &[
    Budget {
        key: "milena.sql.query.max.memory.bytes",
        default: 256 * MIB,
        divisor: 8,
        must_hold: &[],
    },
    Budget {
        key: "milena.sql.table.cache.bytes",
        default: 256 * MIB,
        divisor: 8,
        must_hold: &[],
    },
    Budget {
        key: "ksql.streams.memory.max.bytes",
        default: 128 * MIB,
        divisor: 16,
        must_hold: &[],
    },
];

/// Adds those of `budgets` to `settings` whose defaults are too large for this process.
pub fn fit_to_limit(budgets: &[Budget], settings: &mut Vec<Setting>) {
    let Some(limit) = own_limit() else {
        return;
    };

    for setting in lowered(budgets, settings, limit) {
        let Setting { key, value, .. } = &setting;
        let message = format!("the memory limit of {limit} bytes lowers {key} to {value}");
        if key == REQUEST_SIZE {
            // The other budgets only make work wait. This one refuses requests that Kafka takes.
            tracing::warn!(target: LOGGER, "{message}; set it if clients send larger requests");
        } else {
            tracing::info!(target: LOGGER, "{message}");
        }

        // Later settings win, also under another spelling of the key.
        settings.insert(0, setting);
    }
}

/// Whether this process has so little memory that it must give back at once what it frees.
pub fn is_tight() -> bool {
    own_limit().is_some_and(|limit| limit <= TIGHT_LIMIT)
}

fn own_limit() -> Option<u64> {
    limit(|path| std::fs::read_to_string(path).ok())
}

fn lowered(budgets: &[Budget], settings: &[Setting], limit: u64) -> Vec<Setting> {
    let find = |key: &str| settings.iter().rfind(|setting| setting.key == key);

    let mut lowered = Vec::new();
    for budget in budgets {
        let mut bytes = (limit / budget.divisor).max(BUDGET_MIN);
        for (key, unit) in budget.must_hold {
            let value = find(key).and_then(|setting| setting.value.trim().parse::<u64>().ok());
            bytes = bytes.max(value.unwrap_or(0).saturating_mul(*unit));
        }

        if bytes < budget.default && find(budget.key).is_none() {
            let value = match budget.key {
                PRODUCER_ENTRIES => bytes / PRODUCER_ENTRY_BYTES,
                _ => bytes,
            };
            lowered.push(Setting {
                key: budget.key.to_owned(),
                value: value.to_string(),
                origin: Origin::Default,
            });
        }
    }
    lowered
}

/// The lowest memory limit of this process's control group and its ancestors; see cgroups(7).
fn limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let mut limits = Vec::new();
    for line in read(Path::new("/proc/self/cgroup"))?.lines() {
        let (_, rest) = line.split_once(':')?;
        let (controllers, group) = rest.split_once(':')?;
        let (root, files) = if controllers.is_empty() {
            // Above `memory.high` the kernel slows a process down until it is of no use.
            ("/sys/fs/cgroup", ["memory.max", "memory.high"])
        } else if controllers.split(',').any(|name| name == "memory") {
            (
                "/sys/fs/cgroup/memory",
                ["memory.limit_in_bytes", "memory.stat"],
            )
        } else {
            continue;
        };

        // A container may have its own group mounted as the root, which is the last ancestor.
        for ancestor in Path::new(group.trim_start_matches('/')).ancestors() {
            for file in files {
                let text = read(&Path::new(root).join(ancestor).join(file));
                limits.extend(text.as_deref().and_then(parse_limit));
            }
        }
    }
    limits.into_iter().min()
}

/// The number in a file, or the line of `memory.stat` with the limit of ancestors that a container
/// cannot see, such as its task on Amazon ECS.
fn parse_limit(text: &str) -> Option<u64> {
    let inherited = text
        .lines()
        .find_map(|line| line.strip_prefix("hierarchical_memory_limit "));
    inherited.unwrap_or(text).trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use milena_config::{ServerConfig, parse_set};

    use super::*;

    fn limit_in(groups: &str, files: &[(&str, &str)]) -> Option<u64> {
        limit(|path| {
            let Ok(relative) = path.strip_prefix("/sys/fs/cgroup") else {
                return Some(groups.to_owned());
            };
            let (_, text) = files.iter().find(|(name, _)| Path::new(name) == relative)?;
            Some(format!("{text}\n"))
        })
    }

    fn node(limit: u64, given: &[&str]) -> ServerConfig {
        let given: Vec<Setting> = given.iter().map(|text| parse_set(text).unwrap()).collect();
        let settings = [lowered(NODE, &given, limit), given].concat();
        ServerConfig::new(settings).unwrap().0
    }

    #[test]
    fn the_lowest_limit_of_a_group_and_its_ancestors_counts() {
        assert_eq!(limit_in("0::/", &[("memory.max", "7")]), Some(7));
        assert_eq!(limit_in("0::/", &[("memory.max", "max")]), None);

        let nested = [("a/b/memory.max", "9"), ("a/memory.max", "5")];
        assert_eq!(limit_in("0::/a/b", &nested), Some(5));

        let version_1 = [("memory/memory.limit_in_bytes", "3")];
        assert_eq!(limit_in("4:memory:/docker/x\n0::/", &version_1), Some(3));

        let of_task = [
            version_1[0],
            ("memory/memory.stat", "rss 1\nhierarchical_memory_limit 2"),
        ];
        assert_eq!(limit_in("4:memory:/ecs/task/x", &of_task), Some(2));

        let throttled = [("memory.max", "7"), ("memory.high", "6")];
        assert_eq!(limit_in("0::/", &throttled), Some(6));
    }

    #[test]
    fn a_small_limit_lowers_the_defaults_and_a_large_one_does_not() {
        let small = node(128 * MIB, &[]);
        assert_eq!(small.queued_max_request_bytes, 32 << 20);
        assert_eq!(small.socket_request_max_bytes, 32 << 20);
        assert_eq!(small.producer_entries_max, 111_848);

        assert!(lowered(NODE, &[], 4096 * MIB).is_empty());
    }

    #[test]
    fn what_the_operator_has_set_stays_valid() {
        for (given, queued) in [
            ("queued.max.request.bytes=200000000", 200_000_000),
            ("socket.request.max.bytes=104857600", 104_857_600),
            ("message.max.bytes=40000000", 80_000_000),
            ("log.cleaner.threads=16", 16 << 20),
        ] {
            assert_eq!(node(64 * MIB, &[given]).queued_max_request_bytes, queued);
        }
    }
}
