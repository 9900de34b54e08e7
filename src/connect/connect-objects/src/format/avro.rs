//! Avro's object container files: a header with the schema, and blocks of records.

use std::io::{Result, Write};

use flate2::Compression;
use flate2::write::DeflateEncoder;
use milena_connect_api::Config;
use milena_schema::avro::{put_bytes, put_long};
use sha2::{Digest, Sha256};

use crate::keys::text;

const MAGIC: &[u8] = b"Obj\x01";
/// A block ends when it has this size before compression, as in Avro's Java library.
const BLOCK_BYTES: usize = 64_000;

/// The value of `avro.codec`.
#[derive(Clone, Copy)]
pub enum Codec {
    Null,
    Deflate,
    Snappy,
}

impl Codec {
    pub fn read(config: &Config) -> Codec {
        match text(config, "avro.codec").to_ascii_lowercase().as_str() {
            "deflate" => Codec::Deflate,
            "snappy" => Codec::Snappy,
            _ => Codec::Null,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Codec::Null => "null",
            Codec::Deflate => "deflate",
            Codec::Snappy => "snappy",
        }
    }

    fn compress(self, block: Vec<u8>) -> Result<Vec<u8>> {
        match self {
            Codec::Null => Ok(block),
            Codec::Deflate => {
                let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
                encoder.write_all(&block)?;
                encoder.finish()
            }
            Codec::Snappy => {
                let mut compressed = snap::raw::Encoder::new().compress_vec(&block)?;
                compressed.extend(crc32fast::hash(&block).to_be_bytes());
                Ok(compressed)
            }
        }
    }
}

/// A file with `rows`, which are encoded with `schema`.
pub fn render<'a>(
    schema: &str,
    codec: Codec,
    rows: impl Iterator<Item = &'a [u8]> + Clone,
) -> Result<Vec<u8>> {
    let marker = sync_marker(rows.clone());

    let mut file = MAGIC.to_vec();
    let metadata = [("avro.schema", schema), ("avro.codec", codec.name())];
    put_long(metadata.len() as i64, &mut file);
    for (key, value) in metadata {
        put_bytes(key.as_bytes(), &mut file);
        put_bytes(value.as_bytes(), &mut file);
    }
    put_long(0, &mut file);
    file.extend(&marker);

    let mut rows = rows.peekable();
    while rows.peek().is_some() {
        let mut block = Vec::new();
        let mut count = 0;
        while let Some(row) = rows.next_if(|_| block.len() < BLOCK_BYTES) {
            block.extend_from_slice(row);
            count += 1;
        }

        put_long(count, &mut file);
        put_bytes(&codec.compress(block)?, &mut file);
        file.extend(&marker);
    }
    Ok(file)
}

/// The 16 bytes by which a reader finds blocks in the middle of a file. They must not be in the
/// records, which may be Avro files themselves. They are a digest of the records and not random,
/// so that a repeated write gives the same object.
fn sync_marker<'a>(rows: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    let mut digest = Sha256::new();
    for row in rows {
        digest.update(row);
    }
    digest.finalize()[..16].to_vec()
}
