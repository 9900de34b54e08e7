//! What Aiven's S3 sink does differently: its keys, the names of its objects, and their content.

pub mod keys;
mod output;
mod template;

use milena_connect_api::{Config, Problem};
use milena_connect_parquet as parquet;

use self::keys::{COMPRESSION, TYPE};
pub use self::output::Output;
pub use self::template::Template;
use crate::format::{Compression, Format, Lines, avro};
use crate::keys::{invalid, text};

/// The format, and the compression around it. For the text formats, [`Output`] makes the lines.
pub fn format(config: &Config) -> Result<(Format, Compression), Problem> {
    let compression = keys::compression(config);
    let format = match text(config, TYPE).to_ascii_lowercase().as_str() {
        "json" => Format::Bytes(Lines::new("[\n", ",\n", "\n]")),
        "avro" => Format::Avro(avro::Codec::read(config)),
        "parquet" => {
            let codec = match compression {
                Compression::None => parquet::Codec::None,
                Compression::Gzip(_) => parquet::Codec::Gzip,
                Compression::Snappy => parquet::Codec::Snappy,
                Compression::Zstd => {
                    return Err(invalid(
                        config,
                        COMPRESSION,
                        "Parquet has none, gzip and snappy",
                    ));
                }
            };
            return Ok((Format::Parquet(codec), Compression::None));
        }
        _ => Format::Bytes(Lines::new("", "\n", "")),
    };
    Ok((format, compression))
}
