//! Compressed payloads that no codec writes must be accepted and rejected like in Kafka, and
//! nothing may be accepted that Kafka's consumers cannot read. The payloads are written by hand, so
//! that their bytes do not depend on a codec's version. Each is produced to a topic that keeps the
//! codec, produced to a topic with another codec, and read by a consumer. Kafka's own classes
//! provided the expected results (`golden/Verdicts.java`), as in `verdicts.rs`.
use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use milena_batch::*;
use milena_samples::batches::NOW;
use milena_samples::payloads::*;
use milena_types::*;

const LIMIT: usize = 1 << 20;

/// Another codec than `codec`, for recompression.
fn other_codec(codec: Compression) -> Compression {
    if codec == Compression::Gzip {
        Compression::Zstd
    } else {
        Compression::Gzip
    }
}

/// Milena's results: produced without and with recompression, and read.
fn actual(codec: Compression, bytes: &Bytes) -> [Result<(), BatchError>; 3] {
    let rules = ProduceRules {
        max_decompressed_bytes: LIMIT,
        ..ProduceRules::defaults(NOW)
    };
    let produce =
        |stored_as| validate_produce(bytes.clone(), &ProduceRules { stored_as, ..rules }).map(drop);

    let read = || {
        let batch = Batch::parse(bytes.clone())?;
        let mut records = batch.records(&Limits {
            max_decompressed_bytes: LIMIT,
        })?;
        records.try_for_each(|record| record.map(drop))
    };

    [
        produce(None),
        produce(Some(StoredAs::codec(other_codec(codec)))),
        read(),
    ]
}

/// Payloads that Kafka accepts and Milena rejects, with Milena's error (see docs/reference/deviations.toml).
const STRICTER: &[(&str, &str)] = &[
    (
        "lz4/empty-block-then-data",
        "an empty block is followed by others",
    ),
    (
        "lz4/empty-block-then-nothing",
        "it is truncated and has no end mark",
    ),
    ("gzip/a-header-after", "incomplete deflate stream"),
    ("zstd/skippable-cut", "incomplete frame"),
    ("zstd/magic-after", "incomplete frame"),
    ("zstd/a-header-after", "incomplete frame"),
];

/// Payloads that Kafka accepts and Milena can read, but other clients cannot: librdkafka fails,
/// hangs or loses the second part, or the codecs of Go or Python fail (see docs/reference/deviations.toml).
/// With Milena's error when such a payload is produced.
const JAVA_ONLY: &[(&str, &str)] = &[
    ("lz4/bytes-after-the-end", "bytes follow its frame"),
    ("lz4/zeroes-after-the-end", "bytes follow its frame"),
    ("lz4/the-frame-again", "bytes follow its frame"),
    (
        "lz4/content-checksum-wrong",
        "the checksum of its content is wrong",
    ),
    ("lz4/content-size-wrong", "the size of its content is wrong"),
    ("gzip/reserved-flags", "its header has reserved flags"),
    ("gzip/two-members", "it has more than one member"),
    ("gzip/empty-member-after", "it has more than one member"),
    ("gzip/empty-member-first", "it has more than one member"),
    ("gzip/zeroes-after", "bytes follow its member"),
    ("gzip/garbage-after", "bytes follow its member"),
    ("gzip/a-byte-after", "bytes follow its member"),
    (
        "gzip/reserved-flags-in-the-second",
        "it has more than one member",
    ),
    ("snappy/joined", "it is more than one stream"),
    ("snappy/joined-with-version-2", "it is more than one stream"),
    ("snappy/a-byte-after", "bytes follow its last chunk"),
    ("snappy/three-bytes-after", "bytes follow its last chunk"),
    ("snappy/a-header-after", "it is more than one stream"),
    (
        "snappy/what-begins-like-a-header-after",
        "bytes follow its last chunk",
    ),
    ("zstd/two-frames", "it is more than one frame"),
    ("zstd/empty-frame-between", "it is more than one frame"),
    ("zstd/skippable-first", "it is more than one frame"),
    ("zstd/skippable-between", "it is more than one frame"),
    ("zstd/skippable-last", "it is more than one frame"),
];

/// The checksum of the cases that Kafka judged, and its error codes.
fn expected() -> (u32, BTreeMap<&'static str, Vec<ErrorCode>>) {
    let code = |text: &str| {
        let (code, _) = text.split_once(':').unwrap_or((text, ""));
        ErrorCode::from_wire(code.parse().unwrap()).unwrap()
    };
    let mut lines = include_str!("golden/payload-verdicts.txt").lines();
    let checksum = u32::from_str_radix(lines.next().unwrap(), 16).unwrap();
    let row = |row: &'static str| {
        let (name, codes) = row.split_once(' ').unwrap();
        (name, codes.split(' ').map(code).collect())
    };
    (checksum, lines.map(row).collect())
}

/// Why Milena's results for a payload are wrong, if they are.
fn fault(
    name: &str,
    expected: &[ErrorCode],
    actual: &[Result<(), BatchError>; 3],
) -> Option<&'static str> {
    let [stays, anew, read] = expected else {
        return Some("Kafka has not judged it three times");
    };

    let stricter = STRICTER.iter().find(|(stricter, _)| *stricter == name);
    if let Some((_, reason)) = stricter {
        let says_so = |actual: &Result<(), BatchError>| {
            actual
                .as_ref()
                .is_err_and(|error| error.to_string().ends_with(reason))
        };
        let holds = [stays, anew, read] == [&ErrorCode::None; 3] && actual.iter().all(says_so);
        return (!holds).then_some("it is not such a deviation");
    }

    if let Some((_, reason)) = JAVA_ONLY.iter().find(|(alone, _)| *alone == name) {
        let says_so = |actual: &Result<(), BatchError>| matches!(actual, Err(BatchError::OddPayload { reason: said, .. }) if said == reason);
        let is_taken = [stays, anew, read] == [&ErrorCode::None; 3];
        let holds = is_taken && actual[..2].iter().all(says_so) && actual[2].is_ok();
        return (!holds).then_some("it is not a payload that only Java reads");
    }

    if *read != ErrorCode::None && (actual[0].is_ok() || actual[1].is_ok()) {
        return Some("Kafka's consumers cannot read it");
    }

    // Kafka's readers fail in the middle of the batch, which its validation may not notice.
    let expected = if *stays == ErrorCode::None && *read != ErrorCode::None {
        [anew, anew, read]
    } else {
        [stays, anew, read]
    };

    for (expected, actual) in expected.into_iter().zip(actual) {
        let is_same = match (expected, actual) {
            (ErrorCode::None, actual) => actual.is_ok(),
            (ErrorCode::UnknownServerError, Err(BatchError::Decompress { .. })) => true,
            (code, Err(error)) => *code == error.code(),
            (_, Ok(())) => false,
        };
        if !is_same {
            return Some("the results differ");
        }
    }

    None
}

#[test]
fn hand_written_payloads_are_judged_as_in_kafka() {
    let (checksum, expected) = expected();
    let mut left = String::new();
    let mut wrong = Vec::new();
    let mut taken = 0;
    let mut refused = 0;

    let payloads = [
        lz4_payloads(),
        gzip_payloads(),
        snappy_payloads(),
        zstd_payloads(),
    ]
    .concat();

    for (name, codec, count, payload) in &payloads {
        let bytes = batch(*codec, *count, payload);
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        for (version, target) in [(9, -1), (9, other_codec(*codec).id().into()), (-1, -1i16)] {
            left += &format!("{name} {version} false false 1048588 {LIMIT} {target} {hex}\n");
        }

        let expected = expected.get(name).map_or(&[][..], |row| row);
        let actual = actual(*codec, &bytes);
        if let Some(fault) = fault(name, expected, &actual) {
            wrong.push(format!(
                "{name}: {fault}: Kafka {expected:?}, Milena {actual:?}"
            ));
        }

        if actual[0].is_ok() {
            taken += 1
        } else {
            refused += 1
        }
    }

    std::fs::write(
        Path::new(env!("CARGO_TARGET_TMPDIR")).join("payload-cases.txt"),
        &left,
    )
    .unwrap();
    assert_eq!(
        crc32c(left.as_bytes()),
        checksum,
        "Kafka has not judged these cases: see golden/Verdicts.java"
    );

    assert!(
        wrong.is_empty(),
        "{} of {}:\n{}",
        wrong.len(),
        payloads.len(),
        wrong.join("\n")
    );

    assert!(
        taken > 15 && refused > 50,
        "{taken} taken, {refused} refused: a vacuous test"
    );
}

#[test]
fn records_that_only_java_reads_are_rejected_but_readable() {
    for codec in Compression::ALL {
        let bytes = |record: &[u8]| {
            let mut payload = Vec::new();
            compress(codec, record, &mut payload);
            batch(codec, 1, &payload)
        };

        for (what, record) in odd_records() {
            let [stays, anew, read] = actual(codec, &bytes(&record));
            for produced in [stays, anew] {
                let error = produced.expect_err(what);
                assert!(
                    matches!(error, BatchError::Record { index: 0, .. }),
                    "{codec}, {what}: {error}"
                );
                assert_eq!(error.code(), ErrorCode::InvalidRecord);
            }

            assert_eq!(read, Ok(()), "{codec}, {what}");
        }

        assert_eq!(
            actual(codec, &bytes(&wide_record())),
            [Ok(()), Ok(()), Ok(())],
            "{codec}"
        );
    }
}
