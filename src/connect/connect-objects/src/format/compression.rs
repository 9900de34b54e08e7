//! The compression of whole objects.

use std::io::Write;

use flate2::write::GzEncoder;
use milena_connect_api::{Config, Problem};

use crate::keys::{invalid, is, text};

#[derive(Clone, Copy)]
pub enum Compression {
    None,
    Gzip(flate2::Compression),
    /// With the frames of snappy-java, as in Kafka's batches.
    Snappy,
    Zstd,
}

impl Compression {
    /// From Confluent's keys.
    pub fn read(config: &Config) -> Result<Compression, Problem> {
        const LEVEL: &str = "s3.compression.level";

        let level = match text(config, LEVEL).parse() {
            Ok(level @ 0..=9) => flate2::Compression::new(level),
            Ok(_) => return Err(invalid(config, LEVEL, "Value must be at most 9")),
            Err(_) => flate2::Compression::default(),
        };
        if is(config, "s3.compression.type", "gzip") {
            return Ok(Compression::Gzip(level));
        }
        Ok(Compression::None)
    }

    pub fn extension(self) -> &'static str {
        match self {
            Compression::None => "",
            Compression::Gzip(_) => ".gz",
            Compression::Snappy => ".snappy",
            Compression::Zstd => ".zst",
        }
    }

    pub fn apply(self, plain: Vec<u8>) -> std::io::Result<Vec<u8>> {
        let codec = match self {
            Compression::None => return Ok(plain),
            Compression::Gzip(level) => {
                let mut encoder = GzEncoder::new(Vec::new(), level);
                encoder.write_all(&plain)?;
                return encoder.finish();
            }
            Compression::Snappy => milena_batch::Compression::Snappy,
            Compression::Zstd => milena_batch::Compression::Zstd,
        };

        let mut compressed = Vec::new();
        milena_batch::compress(codec, &plain, &mut compressed);
        Ok(compressed)
    }
}
