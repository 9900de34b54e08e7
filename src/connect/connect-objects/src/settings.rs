//! The configuration of the sink, read and checked.

use milena_connect_api::{Config, Problem};
use milena_zone::Zone;

use crate::backlog::Rotation;
use crate::format::Format;
use crate::keys::{self, invalid, is, limit, text};
use crate::names::Names;
use crate::partitioner::Partitioner;

/// All but the bucket.
pub struct Settings {
    pub format: Format,
    pub names: Names,
    pub partitioner: Partitioner,
    pub rotation: Rotation,
    pub skips_tombstones: bool,
    pub buffer_bytes_max: usize,
}

impl Settings {
    /// `config` has its defaults, and its values have the types of their keys.
    pub fn read(config: &Config) -> Result<Settings, Problem> {
        let zone = match text(config, "timezone") {
            "" => Zone::utc(),
            id => Zone::parse(id)
                .ok_or_else(|| invalid(config, "timezone", "No time zone has this name"))?,
        };
        let format = Format::read(config)?;
        let names = Names::read(config, format.extension())?;
        let partitioner = Partitioner::read(config, &zone)?;
        let rotation = Rotation::read(config, &partitioner, zone);

        Ok(Settings {
            format,
            names,
            partitioner,
            rotation,
            skips_tombstones: is(config, "behavior.on.null.values", "ignore"),
            buffer_bytes_max: limit(config, "buffer.max.bytes"),
        })
    }
}

/// What is wrong with `config` beyond the types of its values.
pub fn check(config: &Config) -> Vec<Problem> {
    let mut problems = keys::unsupported(config);
    problems.extend(crate::bucket::location(config).err());
    problems.extend(Settings::read(config).err());
    problems
}
