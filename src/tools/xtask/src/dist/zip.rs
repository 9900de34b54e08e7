//! Writes a tree as a zip archive: the part of that format which a wheel needs.

use std::io::Write;

use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc};

use super::tree::Tree;

/// Version 2.0 of the format, which brought compression with deflate.
const VERSION: u16 = 20;
/// Without this mark, readers ignore the modes of the files.
const MADE_ON_UNIX: u16 = 3 << 8;
const NAME_IS_UTF8: u16 = 1 << 11;
const DEFLATE: u16 = 8;
const MIDNIGHT: u16 = 0;
/// 1 January 1980, the earliest date. Installers do not keep the times of files.
const DATE: u16 = (1 << 5) | 1;
const REGULAR_FILE: u32 = 0o100_000;

/// The files of `tree`, each behind a header, and then the directory that lists them.
pub fn zip(tree: &Tree) -> Vec<u8> {
    let mut archive = Vec::new();
    let mut directory = Vec::new();
    for (path, mode, bytes) in tree.files() {
        let compressed = deflate(bytes);
        let description = describe(path, bytes, &compressed);

        directory.extend(b"PK\x01\x02");
        directory.extend((MADE_ON_UNIX | VERSION).to_le_bytes());
        directory.extend(&description);
        // No comment, the first disk, and no internal attributes.
        directory.extend([0; 6]);
        directory.extend(((REGULAR_FILE | mode) << 16).to_le_bytes());
        directory.extend(four_bytes(archive.len()));
        directory.extend(path.as_bytes());

        archive.extend(b"PK\x03\x04");
        archive.extend(description);
        archive.extend(path.as_bytes());
        archive.extend(compressed);
    }

    // The end record counts the files on this disk, and those on all disks.
    let count = two_bytes(tree.files().count());
    let mut end = b"PK\x05\x06\0\0\0\0".to_vec();
    end.extend(count.repeat(2));
    end.extend(four_bytes(directory.len()));
    end.extend(four_bytes(archive.len()));
    // No comment.
    end.extend(two_bytes(0));

    [archive, directory, end].concat()
}

/// The fields that a file's header shares with its entry in the directory.
fn describe(path: &str, bytes: &[u8], compressed: &[u8]) -> Vec<u8> {
    let mut checksum = Crc::new();
    checksum.update(bytes);

    let mut fields = Vec::new();
    for field in [VERSION, NAME_IS_UTF8, DEFLATE, MIDNIGHT, DATE] {
        fields.extend(field.to_le_bytes());
    }
    fields.extend(checksum.sum().to_le_bytes());
    fields.extend(four_bytes(compressed.len()));
    fields.extend(four_bytes(bytes.len()));
    fields.extend(two_bytes(path.len()));
    // No extra fields.
    fields.extend(two_bytes(0));
    fields
}

fn deflate(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).expect("memory can be written");
    encoder.finish().expect("memory can be written")
}

fn two_bytes(number: usize) -> [u8; 2] {
    let number = u16::try_from(number).expect("a wheel has few files, with short names");
    number.to_le_bytes()
}

fn four_bytes(size: usize) -> [u8; 4] {
    let size = u32::try_from(size).expect("the programs are smaller than 4 GiB");
    size.to_le_bytes()
}
