//! The configuration of the sink, read and checked.

use milena_connect_api::{Config, Problem};

use crate::aiven::{self, Output, Template};
use crate::backlog::Rotation;
use crate::bucket::{self, BucketKeys};
use crate::format::{Compression, Format};
use crate::keys::{self, is, limit, text};
use crate::names::Names;
use crate::partitioner::Partitioner;

/// Whose keys a class has.
#[derive(Clone, Copy)]
pub enum Flavor {
    Confluent,
    Aiven,
}

/// All but the bucket.
pub struct Settings {
    pub format: Format,
    pub compression: Compression,
    pub layout: Layout,
    pub rotation: Rotation,
    pub buffer_bytes_max: usize,
}

/// Which object a record goes to, and which of its parts.
pub enum Layout {
    Confluent {
        names: Names,
        partitioner: Partitioner,
        skips_tombstones: bool,
    },
    Aiven {
        template: Template,
        output: Output,
    },
}

impl Flavor {
    /// What is wrong with `config` beyond the types of its values.
    pub fn check(self, config: &Config) -> Vec<Problem> {
        let config = &self.complete(config);
        let unsupported = match self {
            Flavor::Confluent => keys::UNSUPPORTED,
            Flavor::Aiven => aiven::keys::UNSUPPORTED,
        };

        let mut problems = keys::unsupported(config, unsupported);
        problems.extend(bucket::location(self.bucket_keys(), config).err());
        problems.extend(self.settings(config).err());
        problems
    }

    /// `config` with the values that follow from other keys.
    pub fn complete(self, config: &Config) -> Config {
        match self {
            Flavor::Confluent => config.clone(),
            Flavor::Aiven => aiven::keys::complete(config),
        }
    }

    pub fn bucket_keys(self) -> &'static BucketKeys {
        match self {
            Flavor::Confluent => &bucket::CONFLUENT,
            Flavor::Aiven => &bucket::AIVEN,
        }
    }

    /// `config` is complete, and its values have the types of their keys.
    pub fn settings(self, config: &Config) -> Result<Settings, Problem> {
        match self {
            Flavor::Confluent => of_confluent(config),
            Flavor::Aiven => of_aiven(config),
        }
    }
}

fn of_confluent(config: &Config) -> Result<Settings, Problem> {
    let zone = keys::zone(config, "timezone")?;
    let compression = Compression::read(config)?;
    let (format, extension) = Format::read(config)?;
    let names = Names::read(config, format!("{extension}{}", compression.extension()))?;
    let partitioner = Partitioner::read(config, &zone)?;

    // The worker skips a refused tombstone too, after it has become a dead letter.
    let reports_tombstones = config.flag("report.null.values.to.dlq")
        && is(config, "errors.tolerance", "all")
        && !text(config, "errors.deadletterqueue.topic.name").is_empty();
    let skips_tombstones = is(config, "behavior.on.null.values", "ignore") && !reports_tombstones;

    Ok(Settings {
        format,
        compression,
        rotation: Rotation::read(config, &partitioner, zone),
        layout: Layout::Confluent {
            names,
            partitioner,
            skips_tombstones,
        },
        buffer_bytes_max: limit(config, "buffer.max.bytes"),
    })
}

fn of_aiven(config: &Config) -> Result<Settings, Problem> {
    let (format, compression) = aiven::format(config)?;
    let template = Template::read(config)?;
    let output = Output::read(config)?;

    Ok(Settings {
        format,
        compression,
        rotation: Rotation::of_aiven(config, template.uses_wall_clock()),
        layout: Layout::Aiven { template, output },
        buffer_bytes_max: limit(config, "buffer.max.bytes"),
    })
}
