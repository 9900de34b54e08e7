//! Checks the memory that malicious batches can use. Rejecting 32 kB that expand to 1 GiB must take
//! at most 1 MiB, plus the window that the codec needs (2 MiB at zstd's default level), which every
//! reader has to hold, Kafka too. The worst cases of the other codecs are a filled zstd window of
//! 128 MiB, an LZ4 block of 4 MiB, and a raw snappy stream that expands to 22 times its size.
//!
//! The memory of zstd is allocated by C code, which no Rust allocator can count. So this uses the
//! kernel's peak value for the process, and this is a program of its own with only one test,
//! because others would change that value.
#![cfg(target_os = "linux")]
#![allow(
    clippy::disallowed_methods,
    reason = "a test asks the kernel about its own memory"
)]

use std::io::Write;

use bytes::Bytes;
use milena_batch::*;
use milena_samples::batches::{NOW, batch_of};

const MIB: usize = 1024 * 1024;
/// The window size at zstd's default level.
const WINDOW: usize = 2 * MIB;

fn batch_around(codec: Compression, payload: &[u8]) -> Bytes {
    batch_of(payload, 1, |header| {
        header.attributes = Attributes(i16::from(codec.id()))
    })
}

fn varint(value: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut value = value << 1;
    while value >= 0x80 {
        bytes.push(value as u8 | 0x80);
        value >>= 7;
    }

    bytes.push(value as u8);
    bytes
}

/// A valid record with `mebibytes` MiB of zeroes as its value, compressed with a window of
/// 2^`window_log`.
fn bomb(mebibytes: usize, window_log: u32) -> Bytes {
    let len = mebibytes * MIB;
    let mut payload = Vec::new();
    let mut encoder = zstd::stream::write::Encoder::new(&mut payload, 3).unwrap();
    encoder.window_log(window_log).unwrap();

    // attributes, timestamp delta, offset delta, null key and value length; the number of headers
    // follows the value
    let head = [&[0, 0, 0, 1][..], &varint(len)].concat();
    encoder.write_all(&varint(head.len() + len + 1)).unwrap();
    encoder.write_all(&head).unwrap();
    let zeroes = vec![0; MIB];
    for _ in 0..mebibytes {
        encoder.write_all(&zeroes).unwrap();
    }

    encoder.write_all(&[0]).unwrap();
    encoder.finish().unwrap();
    batch_around(Compression::Zstd, &payload)
}

/// The record of `bomb`, uncompressed.
fn plain(mebibytes: usize) -> Vec<u8> {
    let len = mebibytes * MIB;
    let head = [&[0, 0, 0, 1][..], &varint(len)].concat();
    [&varint(head.len() + len + 1)[..], &head, &vec![0; len + 1]].concat()
}

/// `bomb` in gzip.
fn gzip(mebibytes: usize) -> Bytes {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    encoder.write_all(&plain(mebibytes)).unwrap();
    batch_around(Compression::Gzip, &encoder.finish().unwrap())
}

/// `bomb` in LZ4 blocks of 4 MiB, the largest size.
fn lz4(mebibytes: usize) -> Bytes {
    use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

    let info = FrameInfo::new()
        .block_size(BlockSize::Max4MB)
        .block_mode(BlockMode::Independent);
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(&plain(mebibytes)).unwrap();
    batch_around(Compression::Lz4, &encoder.finish().unwrap())
}

/// `bomb` in raw snappy, as librdkafka sends it.
fn raw_snappy(mebibytes: usize) -> Bytes {
    batch_around(
        Compression::Snappy,
        &snap::raw::Encoder::new()
            .compress_vec(&plain(mebibytes))
            .unwrap(),
    )
}

fn status(field: &str) -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with(field)).unwrap();
    line.split_whitespace()
        .nth(1)
        .unwrap()
        .parse::<usize>()
        .unwrap()
        * 1024
}

/// The peak memory of the process while `work` ran, minus the memory before.
fn peak_memory<T>(work: impl FnOnce() -> T) -> (T, usize) {
    std::fs::write("/proc/self/clear_refs", "5").unwrap();
    let before = status("VmRSS:");
    let result = work();
    let peak = status("VmHWM:").saturating_sub(before);
    (result, peak)
}

/// Makes malloc return freed memory to the kernel at once, so that earlier work does not change the
/// result. This needs environment variables, so the test runs again in a new process. Returns false
/// if that has happened.
fn is_exact(test: &str) -> bool {
    const EXACT: [(&str, &str); 2] = [
        ("MALLOC_MMAP_THRESHOLD_", "16384"),
        ("MALLOC_TRIM_THRESHOLD_", "0"),
    ];

    if std::env::var_os(EXACT[0].0).is_some() {
        return true;
    }

    let mut again = std::process::Command::new(std::env::current_exe().unwrap());
    let status = again
        .args(["--exact", test, "--nocapture"])
        .envs(EXACT)
        .status()
        .unwrap();
    assert!(status.success(), "{status}");
    false
}

/// Fills the largest possible window.
fn check_that_a_filled_window_is_freed() {
    // the memory is needed until the batch is validated, and must be freed then
    let filled = bomb(250, 27);
    assert!(filled.len() < 10 * 1024, "{} bytes", filled.len());
    let mut validator = Validator::new();
    let before = status("VmRSS:");
    let (verdict, peak) =
        peak_memory(|| validator.validate(filled.clone(), &ProduceRules::defaults(NOW)));
    assert_eq!(verdict.map(|batches| batches.len()), Ok(1));
    assert!(
        peak > 128 * MIB - MIB && peak <= 128 * MIB + MIB,
        "held {peak} bytes"
    );
    let kept = status("VmRSS:").saturating_sub(before);
    assert!(kept <= MIB, "a validator keeps {kept} bytes of a window");

    // The window is filled again when the batch is recompressed. That fails here, because snappy
    // compresses zeroes badly.
    let stored_as = Some(StoredAs::codec(Compression::Snappy));
    let rules = ProduceRules {
        stored_as,
        max_message_bytes: 8 * MIB,
        ..ProduceRules::defaults(NOW)
    };
    let error = validator.validate(filled, &rules).unwrap_err();
    assert!(matches!(error, BatchError::TooLarge { .. }), "{error}");

    let kept = status("VmRSS:").saturating_sub(before);
    assert!(
        kept <= MIB,
        "a validator keeps {kept} bytes of a window after a failure"
    );
    drop(validator);
}

/// The worst cases of the other codecs.
fn check_the_worst_case_of_other_codecs() {
    // the default maximum batch size of a topic, 1 MiB
    let rules = ProduceRules::defaults(NOW);
    let worst = [
        ("gzip", gzip(200), MIB),
        ("lz4", lz4(200), 4 * MIB + MIB),
        ("raw snappy", raw_snappy(21), 21 * MIB + MIB),
    ];

    for (codec, batch, held_max) in worst {
        assert!(
            batch.len() <= rules.max_message_bytes,
            "{codec}: {} bytes",
            batch.len()
        );
        assert!(
            Validator::new().validate(batch.clone(), &rules).is_ok(),
            "{codec}: the first run also loads its code"
        );

        let (verdict, peak) = peak_memory(|| Validator::new().validate(batch, &rules));
        assert_eq!(verdict.map(|batches| batches.len()), Ok(1), "{codec}");
        assert!(peak <= held_max, "{codec}: held {peak} bytes");
    }
}

#[test]
fn rejecting_a_decompression_bomb_takes_little_memory() {
    if !is_exact("rejecting_a_decompression_bomb_takes_little_memory") {
        return;
    }
    // pages of zstd's code count once they were executed, and this validator keeps its memory
    let mut earlier = Validator::new();
    assert!(
        earlier
            .validate(bomb(1, 18), &ProduceRules::defaults(NOW))
            .is_ok()
    );

    // A window of 256 KiB needs buffers of half a mebibyte, and the kernel's page count is not
    // exact.
    let narrow = bomb(1023, 18);
    assert!(narrow.len() < 34 * 1024, "{} bytes", narrow.len());
    let rules = ProduceRules {
        max_decompressed_bytes: 256 * MIB,
        ..ProduceRules::defaults(NOW)
    };
    let (verdict, peak) = peak_memory(|| Validator::new().validate(narrow, &rules));
    assert_eq!(verdict, Err(BatchError::DecompressedTooLarge(256 * MIB)));
    assert!(peak <= MIB, "held {peak} bytes");

    // payloads of zstd's default level need a window of 2 MiB
    let batch = bomb(1023, 21);
    assert!(batch.len() < 34 * 1024, "{} bytes", batch.len());
    for limit in [64 * 1024, MIB, 256 * MIB] {
        let rules = ProduceRules {
            max_decompressed_bytes: limit,
            ..ProduceRules::defaults(NOW)
        };
        let (verdict, peak) = peak_memory(|| Validator::new().validate(batch.clone(), &rules));
        assert_eq!(verdict, Err(BatchError::DecompressedTooLarge(limit)));
        assert!(
            peak <= WINDOW + MIB,
            "held {peak} bytes at a limit of {limit}"
        );
    }
    // a batch within the limit is accepted, and needs little more than the window
    let fits = bomb(255, 21);
    let (verdict, peak) =
        peak_memory(|| Validator::new().validate(fits, &ProduceRules::defaults(NOW)));
    assert_eq!(verdict.map(|batches| batches.len()), Ok(1));
    assert!(peak <= WINDOW + MIB, "held {peak} bytes");

    let whole = Batch::parse(batch).unwrap();
    let limits = Limits {
        max_decompressed_bytes: MIB,
    };
    let (records, peak) = peak_memory(|| whole.records(&limits).map(|_| ()));
    assert_eq!(records, Err(BatchError::DecompressedTooLarge(MIB)));
    assert!(peak < 8 * MIB, "held {peak} bytes");

    // the largest window that Kafka accepts, but hardly used
    let rules = ProduceRules {
        max_decompressed_bytes: MIB,
        ..ProduceRules::defaults(NOW)
    };
    let wide = bomb(200, 27);
    let (verdict, peak) = peak_memory(|| Validator::new().validate(wide, &rules));
    assert_eq!(verdict, Err(BatchError::DecompressedTooLarge(MIB)));
    assert!(
        peak < 8 * MIB,
        "held {peak} bytes for a claimed window of 128 MiB"
    );

    check_that_a_filled_window_is_freed();
    check_the_worst_case_of_other_codecs();

    let wider = bomb(300, 28);
    drop(earlier);
    let error = Validator::new()
        .validate(wider, &ProduceRules::defaults(NOW))
        .unwrap_err();
    assert!(matches!(error, BatchError::Decompress { .. }), "{error}");
}
